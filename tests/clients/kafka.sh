#!/usr/bin/env bash
# Becomes a Kafka cluster of one node on the loopback address: kafka.sh DIR PORT CONTROLLER_PORT. CHRONIK_LIBS is the directory of the jars.
set -euo pipefail
dir=$1 address=127.0.0.1:$2 controller=127.0.0.1:$3
java=(java -Xmx512m -Xshare:auto -XX:TieredStopAtLevel=1 -XX:+UseSerialGC -Dlog4j2.configurationFile="$CHRONIK_LIBS/log4j2.properties" -cp "$CHRONIK_LIBS/*")
cat >"$dir/kafka.properties" <<P
process.roles=broker,controller
node.id=1
controller.quorum.voters=1@$controller
listeners=PLAINTEXT://$address,CONTROLLER://$controller
controller.listener.names=CONTROLLER
listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT
log.dirs=$dir/kafka
log.cleaner.dedupe.buffer.size=16777216
offsets.topic.replication.factor=1
offsets.topic.num.partitions=1
transaction.state.log.replication.factor=1
transaction.state.log.min.isr=1
transaction.state.log.num.partitions=1
group.initial.rebalance.delay.ms=0
P
id=$(head -c 16 /dev/urandom | base64 | tr '+/' 'ab' | cut -c 1-22)
"${java[@]}" kafka.tools.StorageTool format -t "$id" -c "$dir/kafka.properties"
exec "${java[@]}" kafka.Kafka "$dir/kafka.properties"
