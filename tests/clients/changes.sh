#!/usr/bin/env bash
# Three nodes become five and three again with topicctl and Kafka's tools, while a producer writes. CHRONIK_BOOTSTRAP is the nodes, PORT their
# first port, CHRONIK_LIBS the directory of the jars, and TOPICCTL the binary.
set -euo pipefail
. ./killed.sh
java=(java -Xshare:auto -XX:TieredStopAtLevel=1 -Dlog4j2.configurationFile="$CHRONIK_LIBS/log4j2.properties" -cp "$CHRONIK_LIBS/*")

ctl() { timeout 120 "$bin/chronikctl" -q "$@"; }

# tool CLASS ARGUMENT...: one of Kafka's tools.
tool() { "${java[@]}" "org.apache.kafka.tools.$1" --bootstrap-server "$CHRONIK_BOOTSTRAP" "${@:2}" 2>>"$work/tool.err"; }

# topicctl COMMAND ARGUMENT...: prints its exit code. It waits without a limit for what it has requested.
topicctl() {
  timeout 120 "$TOPICCTL" "$@" --cluster-config "$work/cluster.yaml" --sleep-loop-duration 200ms --no-spinner >>"$work/topicctl.err" 2>&1 && echo 0 || echo $?
}

# declare_topic PARTITIONS RETENTION_MINUTES: topicctl's description of the topic.
declare_topic() {
  cat >"$work/topics/moving.yaml" <<END
meta: {name: moving, cluster: test, environment: test, region: local}
spec:
  partitions: $1
  replicationFactor: 3
  retentionMinutes: $2
  placement: {strategy: any}
  settings: {max.message.bytes: 2000000}
END
}

# partitions TOPIC EXPRESSION: the distinct values of a Python expression, for each partition p.
partitions() {
  ctl partition list "$1" -o json | python3 -c "import json, sys; print(*sorted({x for p in json.load(sys.stdin)['items'] for x in $2}))"
}

holders() { partitions "$1" 'p["replicas"]'; }

settings_of() { tool ConfigCommand --describe "$@" | grep -oE '^  [a-z.]+=[^ ]*' | sort | xargs; }

voters() { tool MetadataQuorumCommand describe --replication | awk '$NF == "Leader" || $NF == "Follower" { print $1 }' | sort | xargs; }

# eventually WANT COMMAND...: prints what the command prints, as soon as that is WANT or after 30 s.
eventually() {
  local want=$1 got until=$((SECONDS + 30)); shift
  until got=$("$@") && [ "$got" = "$want" ] || [ $SECONDS -gt $until ]; do sleep 0.2; done
  echo "$got"
}

mkdir "$work/topics"
cat >"$work/cluster.yaml" <<END
meta: {name: test, environment: test, region: local}
spec:
  bootstrapAddrs: ["${CHRONIK_BOOTSTRAP%%,*}"]
END
declare_topic 6 600
check "topicctl apply creates a topic" 0 "$(topicctl apply "$work/topics/moving.yaml" --skip-confirm)"
numbers | tee "$work/written" | "$bin/chronikctl" -q produce moving -f '%k:%v\n' >/dev/null 2>"$work/produce.err" &
producer=$!
ctl consume moving -g movers -n 1 >/dev/null # creates __consumer_offsets
declare_topic 10 1200
check "and changes it" 0 "$(topicctl apply "$work/topics/moving.yaml" --skip-confirm)"
check "it has the partitions" "$(seq -s ' ' 0 9)" "$(partitions moving '[p["partition"]]')"

for n in 4 5; do
  BASE_PORT=$PORT launch "$n"
  file=$CHRONIK_NODES/node$n/add-controller/controller.properties
  eventually "$file" ls "$file" >/dev/null 2>&1
  check "kafka-metadata-quorum add-controller admits node $n" 1 "$(tool MetadataQuorumCommand --command-config "$file" add-controller | grep -c "^Added controller $n ")"
done
check "five nodes vote" "1 2 3 4 5" "$(eventually "1 2 3 4 5" voters)"
whole

check "topicctl rebalance" 0 "$(topicctl rebalance --path-prefix "$work/topics")"
check "all nodes have replicas" "1 2 3 4 5" "$(holders moving)"
check "preferred replicas lead" True "$(partitions moving '[p["leader"] == p["replicas"][0]]')"
check "topicctl apply --to-remove" 0 "$(topicctl apply "$work/topics/moving.yaml" --rebalance --to-remove 5 --skip-confirm)"
check "node 5 has no replicas" "1 2 3 4" "$(holders moving)"
check "the topic has its settings, and no throttles" "max.message.bytes=2000000 retention.ms=72000000" "$(settings_of --topic moving)"

echo '{"version": 1, "topics": [{"topic": "moving"}, {"topic": "__consumer_offsets"}]}' >"$work/move.json"
tool reassign.ReassignPartitionsCommand --generate --topics-to-move-json-file "$work/move.json" --broker-list 2,3,4 | grep '^{' | tail -n 1 >"$work/plan.json"
check "kafka-reassign-partitions --throttle, also of an internal topic" 1 \
  "$(tool reassign.ReassignPartitionsCommand --execute --reassignment-json-file "$work/plan.json" --throttle 50000000 | grep -c '^Successfully started')"
for topic in moving __consumer_offsets; do check "$topic has moved" "2 3 4" "$(eventually "2 3 4" holders "$topic")"; done
check "--verify removes the throttles" 1 \
  "$(tool reassign.ReassignPartitionsCommand --verify --reassignment-json-file "$work/plan.json" | grep -c '^Clearing topic-level throttles')"
check "none is left" 0 "$(settings_of --topic __consumer_offsets | grep -c throttled || true)"
tool LeaderElectionCommand --election-type preferred --all-topic-partitions >/dev/null
check "kafka-leader-election" True "$(partitions moving '[p["leader"] == p["replicas"][0]]')"
level=$(tool FeatureCommand describe | sed -n 's/^Feature: *metadata.version.*FinalizedVersionLevel: *UNKNOWN \([0-9]*\).*/\1/p')
check "kafka-features" 1 "$(tool FeatureCommand upgrade --feature "metadata.version=$level" | grep -c "was upgraded to $level")"

ctl cluster remove-node 5 --yes --wait >/dev/null
check "three nodes vote, and one observes" 3 "$(voters | wc -w)"
voter=$(voters | cut -d ' ' -f 1)
disk=$(tool MetadataQuorumCommand describe --replication | awk -v id="$voter" '$1 == id { print $2 }')
check "kafka-metadata-quorum remove-controller" 1 "$(tool MetadataQuorumCommand remove-controller -i "$voter" -d "$disk" | grep -c '^Removed KRaft controller')"
others=$(seq 4 | grep -vx "$voter" | xargs)
check "the observer takes its place" "$others" "$(eventually "$others" voters)"
ctl cluster remove-node 4 --yes --wait >/dev/null
gone 4
gone 5

touch "$work/stop"
ends "$producer" "the producer had no error"
check "every record is there once" "$(sort "$work/written")" "$(ctl consume moving -o :end -f '%k:%v\n' | sort)"
echo "1..$number"
