#!/usr/bin/env bash
# Kafka's own tools with consumer groups (KIP-848) and share groups (KIP-932), as a user types them. CHRONIK_BOOTSTRAP is the server,
# CHRONIK_LIBS the directory of the jars.
set -Eeuo pipefail
. ./killed.sh
trap '[ "$BASH_SUBSHELL" != 0 ] || { echo "not ok - line $LINENO"; cat "$work/tool.err"; }' ERR
jvm=(java -Xshare:auto -XX:TieredStopAtLevel=1 -XX:+UseSerialGC -Dlog4j2.configurationFile="$CHRONIK_LIBS/log4j2.properties" -cp "$CHRONIK_LIBS/*")
t=org.apache.kafka.tools
b=(--bootstrap-server "$CHRONIK_BOOTSTRAP")
topic=kinds-$RANDOM$RANDOM
group=$topic-consumer
queue=$topic-share

# tool CLASS ARGUMENT...: prints its output with single spaces.
tool() { "${jvm[@]}" "$1" "${b[@]}" "${@:2}" 2>"$work/tool.err" | tr -s ' \t' ' ' | sed 's/ $//'; }
consumer_groups() { tool $t.consumer.group.ConsumerGroupCommand --timeout 60000 "$@"; }
share_groups() { tool $t.consumer.group.ShareGroupCommand --timeout 60000 "$@"; }
config_command=$t.ConfigCommand
[ ! -f "$CHRONIK_LIBS/kafka-tools-4.3.1.jar" ] || config_command=kafka.admin.ConfigCommand # it has moved in 4.4
configs() { tool "$config_command" --entity-type groups --entity-name "$queue" "$@"; }

# total COLUMN: the sum of the column with that heading, over the rows of the topic.
total() { awk -v name="$1" -v t="$topic" '$1 == "GROUP" { for (i = 1; i <= NF; i++) if ($i == name) c = i } $2 == t { n += $c; rows++ } END { print rows ? n : "no rows" }'; }

# formatted TOPIC FORMATTER: the topic's records, as far as the formatter knows them.
formatted() { tool $t.consumer.ConsoleConsumer --topic "$1" --from-beginning --timeout-ms 8000 --formatter "$t.consumer.$2"; }

check "kafka-features shows both features" $'group.version 1\nshare.version 1' \
  "$(tool $t.FeatureCommand describe | awk '$2 ~ /^(group|share)\.version$/ { print $2, $8 }')"
configs --alter --add-config share.auto.offset.reset=earliest,share.delivery.count.limit=3 >/dev/null
check "kafka-configs sets and shows the settings of a group" $'share.auto.offset.reset=earliest\nshare.delivery.count.limit=3' \
  "$(configs --describe | awk '/sensitive=/ { print $1 }' | sort)"
check "kafka-configs is refused a bad value" 1 \
  "$(configs --alter --add-config share.isolation.level=none >/dev/null || grep -c -m 1 InvalidConfigurationException "$work/tool.err")"
configs --alter --delete-config share.delivery.count.limit >/dev/null
check "kafka-configs --all shows the default again" share.delivery.count.limit=5 "$(configs --describe --all | awk '$1 ~ /^share.delivery.count.limit=/ { print $1 }')"

tool $t.TopicCommand --create --topic "$topic" --partitions 3 >/dev/null
seq 100 | sed 's/.*/&:&/' | tool $t.ConsoleProducer --topic "$topic" --reader-property parse.key=true --reader-property key.separator=: >/dev/null
# It commits only when it ends. Otherwise the readers of __consumer_offsets would never reach their timeout.
"${jvm[@]}" $t.consumer.ConsoleConsumer "${b[@]}" --topic "$topic" --group "$group" --from-beginning --command-property group.protocol=consumer \
  --command-property auto.commit.interval.ms=3600000 >"$work/consumed" 2>"$work/consumed.err" &
consumer=$!
"${jvm[@]}" $t.consumer.ConsoleShareConsumer "${b[@]}" --topic "$topic" --group "$queue" >"$work/shared" 2>"$work/shared.err" &
sharer=$!
for _ in $(seq 450); do [ "$(cat "$work/consumed" "$work/shared" | wc -l)" -lt 200 ] || break; sleep 0.2; done
check "the console consumer reads with the consumer protocol" "$(seq 100)" "$(sort -n "$work/consumed")"
check "the console share consumer reads" "$(seq 100)" "$(sort -n "$work/shared")"

check "kafka-groups --list shows the types" "$group Consumer consumer"$'\n'"$queue Share share" "$(tool $t.GroupsCommand --list | grep "^$topic" | sort)"
check "kafka-consumer-groups --list leaves out share groups" "$group Consumer Stable" "$(consumer_groups --list --type --state | grep "^$topic")"
check "kafka-consumer-groups --state" 1 "$(consumer_groups --describe --group "$group" --state --verbose | grep -cE "^$group .* uniform Stable ([0-9]+) \1 1$")"
check "kafka-consumer-groups --members" 1 "$(consumer_groups --describe --group "$group" --members --verbose | grep -cE " 3 ([0-9]+) $topic:0,1,2 \1 $topic:0,1,2$")"
check "kafka-share-groups --list" "$queue Stable" "$(share_groups --list --state | grep "^$topic")"
check "kafka-share-groups --state" 1 "$(share_groups --describe --group "$queue" --state --verbose | grep -cE "^$queue .* Stable ([0-9]+) \1 1$")"
check "kafka-share-groups --members" 1 "$(share_groups --describe --group "$queue" --members | grep -cE " 3 $topic:0,1,2$")"
check "kafka-share-groups cannot delete a group with members" 1 "$({ share_groups --delete --group "$queue" || true; } | cat - "$work/tool.err" | grep -ciE -m 1 'not ?empty')"

formatted __consumer_offsets ShareGroupMessageFormatter >"$work/members" || true # it ends by its timeout
check "the formatter of share groups reads all six types of records" "$(seq 10 15)" \
  "$(grep -o "{\"type\":[0-9]*,\"data\":{\"groupId\":\"$queue\"" "$work/members" | cut -d : -f 2 | cut -d , -f 1 | sort -nu)"
formatted __share_group_state group.share.ShareGroupStateMessageFormatter >"$work/state" || true
check "the formatter of __share_group_state reads each partition" "$(seq 0 2)" \
  "$(grep -o "\"groupId\":\"$queue\",\"topicId\":\"[^\"]*\",\"partition\":[0-9]*" "$work/state" | sed 's/.*://' | sort -nu)"
# Kafka has no formatter for the records of consumer groups. kafka-dump-log decodes them with the classes that this program uses.
check "Kafka's classes decode the records of a consumer group" "ConsumerGroup{CurrentMemberAssignment,MemberMetadata,Metadata,TargetAssignmentMember,TargetAssignmentMetadata}" \
  "ConsumerGroup{$("${jvm[@]}" java/GroupRecords.java "$CHRONIK_BOOTSTRAP" 2>"$work/tool.err" | sed -n "s/^ConsumerGroup\(.*\)Key(groupId='$group'.*/\1/p" | LC_ALL=C sort -u | paste -sd ,)}"

kill "$consumer" "$sharer"
wait "$consumer" "$sharer" || true
check "kafka-consumer-groups --describe shows the offsets" 100 "$(consumer_groups --describe --group "$group" | total CURRENT-OFFSET)"
consumer_groups --reset-offsets --to-earliest --topic "$topic" --group "$group" --execute >/dev/null
check "kafka-consumer-groups --reset-offsets" 100 "$(consumer_groups --describe --group "$group" | total LAG)"
check "kafka-share-groups --describe shows the start offsets" 100 "$(share_groups --describe --group "$queue" | total START-OFFSET)"
share_groups --reset-offsets --to-earliest --topic "$topic" --group "$queue" --execute >/dev/null
check "kafka-share-groups --reset-offsets" 100 "$(share_groups --describe --group "$queue" | total LAG)"
check "the console share consumer reads again, and rejects" "$(seq 100)" \
  "$(tool $t.consumer.ConsoleShareConsumer --topic "$topic" --group "$queue" --reject --max-messages 100 --timeout-ms 60000 | sort -n)"
check "rejected records leave no lag" 0 "$(share_groups --describe --group "$queue" | total LAG)"
share_groups --delete-offsets --group "$queue" --topic "$topic" >/dev/null
check "kafka-share-groups --delete-offsets" "no rows" "$(share_groups --describe --group "$queue" | total LAG)"
share_groups --delete --group "$queue" >/dev/null
consumer_groups --delete --group "$group" >/dev/null
tool $t.GroupsCommand --list >"$work/groups"
check "both tools delete their groups" "" "$(grep "^$topic" "$work/groups" || true)"
echo "1..$number"
