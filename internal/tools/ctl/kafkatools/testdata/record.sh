#!/usr/bin/env bash
# Runs the commands of kafka.txt with Kafka's own tools against an empty node, and prints the new file.
#   record.sh DIRECTORY_OF_KAFKA_JARS HOST:PORT
libs=$1 B=$2
tool() { java -XX:TieredStopAtLevel=1 -XX:+UseSerialGC -cp "$libs/*" "org.apache.kafka.tools.$1" "${@:2}"; }
kafka-topics() { tool TopicCommand "$@"; }
kafka-console-producer() { tool ConsoleProducer "$@"; }
kafka-console-consumer() { tool consumer.ConsoleConsumer "$@"; }
kafka-consumer-groups() { tool consumer.group.ConsumerGroupCommand "$@"; }
kafka-broker-api-versions() { tool BrokerApiVersionsCommand "$@"; }
sed -n 's/^\$ //p' "$(dirname "$0")/kafka.txt" | while read -r line; do
  printf '$ %s\n' "$line"
  eval "$line" </dev/null | sed -E "s/$B/\$B/; /^[0-9:.]+ \[main\] ERROR /,\$d" # without the log
  echo "exit ${PIPESTATUS[0]}"
done
