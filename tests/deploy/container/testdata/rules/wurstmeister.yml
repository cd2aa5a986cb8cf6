# A host name in place of listeners, topics from a variable, and a ZooKeeper that never answers.
services:
  kafka:
    image: wurstmeister/kafka
    ports: ["9092:9092"]
    environment:
      KAFKA_ADVERTISED_HOST_NAME: localhost
      KAFKA_ZOOKEEPER_CONNECT: zookeeper:2181
      KAFKA_CREATE_TOPICS: orders:4:1:compact
    labels:
      advertises: PLAINTEXT://localhost:9092
      topic: '"orders" with 4 partitions'
