# Each service is refused, and its log names the cause.
services:
  two-spellings:
    image: bitnami/kafka:3.7
    environment: {KAFKA_CFG_NUM_PARTITIONS: 2, KAFKA_NUM_PARTITIONS: 3}
    labels: {refused: KAFKA_CFG_NUM_PARTITIONS}
  two-volumes:
    image: bitnami/kafka:3.7
    volumes: ["first:/bitnami/kafka", "second:/tmp/kafka-logs"]
    labels: {refused: /tmp/kafka-logs}
  scram:
    image: confluentinc/cp-kafka:7.5.0
    command:
      - bash
      - -c
      - echo 'kafka-storage format -t x -c y --add-scram "SCRAM-SHA-512=[name=a,password=b]"' >>/etc/confluent/docker/ensure && /etc/confluent/docker/run
    labels: {refused: add-scram}
volumes:
  first:
  second:
