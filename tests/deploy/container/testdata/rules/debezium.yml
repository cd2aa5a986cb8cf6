# Debezium's spellings. Without an address, the container's host name is advertised.
services:
  zookeeper:
    image: quay.io/debezium/zookeeper:2.7
  kafka:
    image: quay.io/debezium/kafka:2.7
    hostname: broker
    environment:
      BROKER_ID: 5
      ZOOKEEPER_CONNECT: zookeeper:2181
    labels:
      advertises: PLAINTEXT://broker:9092
      logs: node=5
