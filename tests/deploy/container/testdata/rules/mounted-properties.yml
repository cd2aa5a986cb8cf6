# Settings from a file that is mounted where another image reads it.
services:
  kafka:
    image: bitnami/kafka:3.7
    volumes: ["./server.properties:/opt/bitnami/kafka/config/server.properties"]
    labels:
      advertises: PLAINTEXT://kafka:9095
      topic: '"topic-0" with 2 partitions'
