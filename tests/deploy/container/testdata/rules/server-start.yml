# Settings from the file and the flags of kafka-server-start.
services:
  kafka:
    image: apache/kafka:4.1.0
    command: kafka-server-start.sh /config/broker.properties --override num.partitions=5
    volumes: ["./server.properties:/config/broker.properties"]
    labels:
      advertises: PLAINTEXT://kafka:9095
      topic: '"topic-0" with 5 partitions'
