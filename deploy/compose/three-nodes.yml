# Three nodes for development, without TLS and users: docker compose -f deploy/compose/three-nodes.yml up --wait
# Clients on this machine connect to 127.0.0.1:19092, other services of this file to chronik-1:9092.
name: chronik-three

x-node: &node
  build: ../..
  restart: unless-stopped
  read_only: true
  cap_drop: [ALL]

x-settings: &settings
  CHRONIK_PEERS: 1@chronik-1,2@chronik-2,3@chronik-3
  CHRONIK_BIND_WAL: 0.0.0.0:9291
  CHRONIK_BIND_RAFT: 0.0.0.0:5001
  CHRONIK_KAFKA_LISTENERS: SERVICES://0.0.0.0:9092,HOST://0.0.0.0:19092
  CHRONIK_KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: SERVICES:PLAINTEXT,HOST:PLAINTEXT
  CHRONIK_INSECURE: kafka,wal,raft

services:
  chronik-1:
    <<: *node
    ports:
      - 127.0.0.1:19092:19092
    volumes:
      - data-1:/var/lib/kafka/data
    environment:
      <<: *settings
      CHRONIK_NODE_ID: 1
      CHRONIK_KAFKA_ADVERTISED_LISTENERS: SERVICES://chronik-1:9092,HOST://127.0.0.1:19092
  chronik-2:
    <<: *node
    ports:
      - 127.0.0.1:29092:19092
    volumes:
      - data-2:/var/lib/kafka/data
    environment:
      <<: *settings
      CHRONIK_NODE_ID: 2
      CHRONIK_KAFKA_ADVERTISED_LISTENERS: SERVICES://chronik-2:9092,HOST://127.0.0.1:29092
  chronik-3:
    <<: *node
    ports:
      - 127.0.0.1:39092:19092
    volumes:
      - data-3:/var/lib/kafka/data
    environment:
      <<: *settings
      CHRONIK_NODE_ID: 3
      CHRONIK_KAFKA_ADVERTISED_LISTENERS: SERVICES://chronik-3:9092,HOST://127.0.0.1:39092

volumes:
  data-1:
  data-2:
  data-3:
