# What the modules of Testcontainers do: edit the hooks, and export variables that the health check does not get.
services:
  kafka:
    image: confluentinc/confluent-local:7.5.0
    entrypoint: [sh, -c]
    command:
      - |
        export KAFKA_ADVERTISED_LISTENERS=OUTER://localhost:32771,INNER://kafka:9092 CHRONIK_HTTP=127.0.0.1:7000
        sleep 0.1 && hostname -i | cut -d' ' -f1 && sed -i /ZOOKEEPER/d /etc/confluent/docker/configure || exit
        echo 'kafka-storage format -t "$$(kafka-storage random-uuid)" -c /etc/kafka/kafka.properties' >>/etc/confluent/docker/configure
        zookeeper-server-start zookeeper.properties &
        exec /etc/confluent/docker/run
    ports: ["32771:9093"]
    environment:
      KAFKA_LISTENERS: OUTER://0.0.0.0:9093,INNER://0.0.0.0:9092
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: OUTER:PLAINTEXT,INNER:PLAINTEXT
      KAFKA_INTER_BROKER_LISTENER_NAME: INNER
    labels:
      advertises: OUTER://localhost:32771,INNER://kafka:9092
      logs: Transitioning from RECOVERY to RUNNING
