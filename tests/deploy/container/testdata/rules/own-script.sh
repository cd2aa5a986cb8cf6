#!/bin/bash
export KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://kafka:9092
exec /etc/confluent/docker/run
