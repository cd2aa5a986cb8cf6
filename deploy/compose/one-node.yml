# One node for development, without TLS and users: docker compose -f deploy/compose/one-node.yml up --wait
# Clients on this machine connect to 127.0.0.1:9092, other services of this file to chronik:19092.
name: chronik-one

services:
  chronik:
    build: ../..
    restart: unless-stopped
    read_only: true
    cap_drop: [ALL]
    ports:
      - 127.0.0.1:9092:9092
    volumes:
      - data:/var/lib/kafka/data
    environment:
      CHRONIK_KAFKA_LISTENERS: HOST://0.0.0.0:9092,SERVICES://0.0.0.0:19092
      CHRONIK_KAFKA_ADVERTISED_LISTENERS: HOST://127.0.0.1:9092,SERVICES://chronik:19092
      CHRONIK_KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: HOST:PLAINTEXT,SERVICES:PLAINTEXT
      CHRONIK_INSECURE: kafka

volumes:
  data:
