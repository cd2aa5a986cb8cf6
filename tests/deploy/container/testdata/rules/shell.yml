# Health checks and an init service that need a shell and the names of Kafka's tools.
services:
  kafka:
    image: confluentinc/cp-kafka:7.5.0
    user: root
    command: sh -c "echo starting && /etc/confluent/docker/run"
    environment:
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://kafka:9092
    healthcheck:
      test: >-
        nc -z localhost 9092 && ! nc -z localhost 9 && timeout 60 bash -c '</dev/tcp/kafka/9092' &&
        /opt/kafka/bin/kafka-topics.sh --bootstrap-server localhost:9092 --list && kafka-broker-api-versions --bootstrap-server kafka:9092
    labels:
      topic: '"orders" with 3 partitions'
  init:
    image: confluentinc/cp-kafka:7.5.0
    entrypoint: [/bin/bash, -c]
    command:
      - cub kafka-ready -b kafka:9092 1 60 && kafka-topics --bootstrap-server kafka:9092 --create --if-not-exists --topic orders --partitions 3 --replication-factor 1
