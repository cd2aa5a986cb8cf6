#!/usr/bin/env bash
# Applications that keep their state in compacted topics, on three nodes that are killed one after the other (kills.sh):
#   Kafka Connect, distributed: lines of a file go to a topic and from there to another file, also while the worker is killed and restarted;
#   MirrorMaker 2, in the same worker: copies a topic and a group's offsets from a Kafka cluster;
#   Kafka Streams: counts exactly once although an instance is killed, and restores its counts from the changelog after its local state is gone.
# CHRONIK_BOOTSTRAP is the nodes, CHRONIK_LIBS the directory of the jars, PORT the first of three free ports.
set -euo pipefail
. ./killed.sh
trap 'touch "$work/stop"; kill -9 $(jobs -p) 2>/dev/null || true; end_processes "$work"/*.pid; rm -rf "$work"' EXIT
total=1500 # records that Streams counts
kafka=127.0.0.1:$((PORT + 1))
rest=http://127.0.0.1:$PORT
java=(java -Xmx256m -Xshare:auto -XX:TieredStopAtLevel=1 -Dlog4j2.configurationFile="$CHRONIK_LIBS/log4j2.properties" -cp "$CHRONIK_LIBS/*")

# until_ok COMMAND...: repeats it until it succeeds, for at least three minutes: on a busy machine, Java starts slowly.
until_ok() {
  for _ in $(seq 600); do
    ! "$@" >/dev/null 2>&1 || return 0
    sleep 0.3
  done
  return 1
}

# start NAME CLASS ARGUMENT...: a Java program in the background.
start() {
  local name=$1; shift
  "${java[@]}" "$@" >>"$work/$name.out" 2>>"$work/$name.err" &
  echo $! >"$work/$name.pid"
  disown
}

worker() {
  cat >"$work/worker.properties" <<P
bootstrap.servers=$CHRONIK_BOOTSTRAP
group.id=connect
listeners=$rest
key.converter=org.apache.kafka.connect.storage.StringConverter
value.converter=org.apache.kafka.connect.storage.StringConverter
config.storage.topic=connect-configs
offset.storage.topic=connect-offsets
offset.storage.partitions=3
status.storage.topic=connect-status
status.storage.partitions=1
offset.flush.interval.ms=500
scheduled.rebalance.max.delay.ms=0
session.timeout.ms=6000
heartbeat.interval.ms=1000
plugin.discovery=service_load
P
  start worker org.apache.kafka.connect.cli.ConnectDistributed "$work/worker.properties"
}

connector() { # NAME JSON
  until_ok curl -sf -X PUT -H 'Content-Type: application/json' --data "$2" "$rest/connectors/$1/config"
}

# orders FROM TO: records in the old cluster, which the group "billing" reads.
orders() {
  seq "$1" "$2" | "$bin/chronikctl" -q -b "$kafka" produce orders >/dev/null
  "$bin/chronikctl" -q -b "$kafka" consume orders -g billing -n $(($2 - $1 + 1)) >/dev/null
}

# old_cluster: a node of Kafka, with a topic "orders".
old_cluster() {
  ./kafka.sh "$work" $((PORT + 1)) $((PORT + 2)) >"$work/kafka.out" 2>"$work/kafka.err" &
  echo $! >"$work/kafka.pid"
  disown
  until_ok "$bin/chronikctl" -b "$kafka" topic create orders
  orders 1 400
}

count() { # TOTAL
  "${java[@]}" java/CountApp.java "$CHRONIK_BOOTSTRAP" words "$work/state" "$1" 2>>"$work/count.err"
}

# killed_count: an instance that is killed as soon as it has committed counts. It would never reach its total.
killed_count() {
  start count java/CountApp.java "$CHRONIK_BOOTSTRAP" words "$work/state" -1
  until_ok counting
  kill -9 "$(cat "$work/count.pid")"
}

counting() { "$bin/chronikctl" group describe counter -o json | grep '"committed": *[1-9]'; }

words() { # N: key:number, one each few milliseconds
  for n in $(seq "$1"); do echo "$((n % 12)):$n"; sleep 0.01; done | "$bin/chronikctl" -q produce words -f '%k:%v\n' >>"$work/words.out" 2>>"$work/words.err"
}

copied() { [ "$(sort -u "$work/in")" = "$(sort -u "$work/out")" ]; }
mirrored() { [ "$("$bin/chronikctl" -q consume old.orders -o :end | sort -un | wc -l)" = 500 ]; }

# synced: the group is at the end of the copy. That is beyond 500 if the worker was killed before it had stored its position, and copied records again.
synced() {
  local end
  end=$("$bin/chronikctl" -q consume old.orders -o :end | wc -l) || return
  "$bin/chronikctl" group describe billing -o json | grep "\"committed\": *$end," >/dev/null
}

"$bin/chronikctl" -q topic create words -p 2 >/dev/null
worker
old_cluster
: >"$work/in"
connector source '{"connector.class": "FileStreamSource", "file": "'"$work/in"'", "topic": "lines"}'
connector sink '{"connector.class": "FileStreamSink", "file": "'"$work/out"'", "topics": "lines"}'
mirror='"source.cluster.alias": "old", "target.cluster.alias": "new", "source.cluster.bootstrap.servers": "'$kafka'", "target.cluster.bootstrap.servers": "'$CHRONIK_BOOTSTRAP'",
  "key.converter": "org.apache.kafka.connect.converters.ByteArrayConverter", "value.converter": "org.apache.kafka.connect.converters.ByteArrayConverter",
  "offset-syncs.topic.replication.factor": 1, "checkpoints.topic.replication.factor": 3, "replication.factor": 3'
connector mirror '{"connector.class": "org.apache.kafka.connect.mirror.MirrorSourceConnector", "topics": "orders", "offset.lag.max": 0, '"$mirror"'}'
connector checkpoints '{"connector.class": "org.apache.kafka.connect.mirror.MirrorCheckpointConnector", "groups": "billing", "emit.checkpoints.interval.seconds": 1,
  "sync.group.offsets.enabled": true, "sync.group.offsets.interval.seconds": 1, '"$mirror"'}'
echo "# Connect, MirrorMaker and the cluster that it copies run ($SECONDS s)"

numbers >>"$work/in" &
writer=$!
(words $((total / 5 * 4)); until_ok counting; words $((total / 5))) & # both are multiples of the 12 keys
producer=$!
(killed_count; count "$total" >"$work/first") &
counter=$!
(sleep 8; kill -9 "$(cat "$work/worker.pid")"; worker) &
restart=$!
./kills.sh words connect
wait "$restart"
orders 401 500
touch "$work/stop"
wait "$writer"
ends "$producer" "the producer ends well"
ends "$counter" "Kafka Streams ends well"
echo "# nodes, the worker and an instance of Streams were killed ($SECONDS s)"
expected() { for k in $(seq 0 11); do echo "$k $(seq "$1" | awk -v k="$k" '$1 % 12 == k' | wc -l)"; done | sort; }
check "Streams has counted each record once" "$(expected "$total")" "$(grep -v restored "$work/first" | sort)"
check "Connect has copied each line of the file" yes "$(until_ok copied && echo yes)"
check "MirrorMaker has copied each record" yes "$(until_ok mirrored && echo yes)"
until_ok synced || { curl -s "$rest/connectors?expand=status"; "$bin/chronikctl" group describe billing; } >"$work/synced.err" 2>&1 || true
check "and the offsets of the group" yes "$(synced && echo yes)"

rm -rf "$work/state"
words 12
count $((total + 12)) >"$work/second"
restored=$(awk '/^restored/ { print $2 }' "$work/second")
check "Streams restores its counts after its local state is gone" "$(expected "$total" | awk '{ print $1, $2 + 1 }')" "$(grep -v restored "$work/second" | sort)"
check "from a changelog that was compacted" yes "$([ "$restored" -gt 0 ] && [ "$restored" -lt $((total / 2)) ] && echo yes || echo "$restored records")"
check "all replicas are equal" 0 "$("$bin/chronikctl" -q partition verify >"$work/verify.err"; echo $?)"
echo "1..$number"
