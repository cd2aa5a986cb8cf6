# KAFKA_CFG_ variables, and data that follows the volume.
services:
  kafka:
    image: bitnami/kafka:3.7
    volumes: ["data:/bitnami/kafka"]
    environment:
      KAFKA_CFG_NODE_ID: 0
      KAFKA_CFG_PROCESS_ROLES: controller,broker
      KAFKA_CFG_CONTROLLER_QUORUM_VOTERS: 0@kafka:9093
      KAFKA_CFG_CONTROLLER_LISTENER_NAMES: CONTROLLER
      KAFKA_CFG_LISTENERS: PLAINTEXT://:9092,CONTROLLER://:9093
      KAFKA_CFG_ADVERTISED_LISTENERS: PLAINTEXT://kafka:9092
    labels:
      advertises: PLAINTEXT://kafka:9092
      keeps: data
volumes:
  data:
