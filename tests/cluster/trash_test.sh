#!/usr/bin/env bash
# A deleted topic comes back with its records and the positions of its groups, although producers have created it again meanwhile, a disk was
# replaced, or the controller was killed.
set -uo pipefail
cd "$(dirname "$0")"
. ./tap.sh
python
export CHRONIK_KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS=0
# The topic that producers create again gets as many partitions as the deleted one. With fewer, a consumer of kafka-python once continued
# with only one partition after the topic was restored. The cause is not known; the group had no rebalance after that.
export CHRONIK_KAFKA_NUM_PARTITIONS=3

# trashed TOPIC: how many deleted topics of that name can be restored.
trashed() { ctl topic list --trash "$1" -o name | wc -l; }
exists() { ctl topic list "$1" -o name | grep -q .; }
committed() { [ "$(wc -l <"$WORK/done")" -gt 50 ]; } # the first 50 records are, when the next ones are processed
id() { ctl topic describe "$1" -o json | python3 -c 'import json, sys; print(json.load(sys.stdin)["items"][0]["id"])'; }

ok 'three nodes' ./start.sh
ok 'a topic' gives 'created' ctl topic create orders -p 3 -c retention.ms=86400000
ok '5,000 records' records produce "$CHRONIK_BOOTSTRAP" orders 5000 "$WORK/acked"
first=$(id orders)
records work "$CHRONIK_BOOTSTRAP" orders billing 14 "$WORK/done" "$WORK/acked" >"$WORK/work" 2>&1 &
worker=$!
records insist "$CHRONIK_BOOTSTRAP" orders 5 >"$WORK/insist" 2>&1 &
producer=$!
background+=($worker $producer)
within 20 committed >/dev/null

# Saturday of the operator's week: somebody deletes orders.
settled=$(wc -l <"$WORK/done")
ok 'orders is deleted, and says how to get it back' gives 'until .*chronikctl .*topic restore orders' ctl topic delete orders --yes
ok 'producers create it again' within 10 exists orders
ok 'the trash shows both' gives 'orders .*yes, by' ctl topic list --trash
sleep 1
ok 'restoring is refused while another topic has the name' gives 'restore orders --replace' exits 1 ctl topic restore orders --yes
second=$(id orders)
ok 'restored in its place' gives 'restored orders' ctl topic restore orders --replace --yes
ok 'it has its id and settings' test "$(id orders) $(ctl topic describe orders -o json | grep -c 86400000)" = "$first 1"
ok 'and all records' records check "$CHRONIK_BOOTSTRAP" orders "$WORK/acked"
ok 'the other one comes back under another name' gives 'restored orders-0914' ctl topic restore "$second" --as orders-0914 --yes
ok 'the history has its former name, too' gives 'topic orders restored as orders-0914' ctl metadata history topic/orders
ok 'producers have continued' wait $producer
sed 's/^/# /' "$WORK/insist"

# the same while a node loses its disk.
ok 'another topic' gives 'created' ctl topic create payments -p 3
ok '5,000 records' records produce "$CHRONIK_BOOTSTRAP" payments 5000 "$WORK/paid"
records work "$CHRONIK_BOOTSTRAP" payments audit 3 "$WORK/audited"
ok 'deleted' gives 'deleted' ctl topic delete payments --yes
lost=$(follower)
killed "$lost" >/dev/null
rm -rf "${DATA:?}/$lost"
env WAIT=0 ./start.sh "$lost" >/dev/null
sleep 0.5
ok 'another disk takes the place of one' within 20 ctl cluster replace-disk "${lost#node}" --yes --wait
ok 'restored' gives 'restored payments' ctl topic restore payments --yes
records work "$CHRONIK_BOOTSTRAP" payments audit 10 "$WORK/audited" "$WORK/paid" &
auditor=$!
background+=($auditor)
ok 'with all records' records check "$CHRONIK_BOOTSTRAP" payments "$WORK/paid"
ok 'on all nodes' within 10 replicas_equal 5000 payments

# all or nothing: the controller dies while it deletes or restores 50 topics.
ok '50 topics' gives created ctl topic create $(seq -f 'many%g' 50)
all_or_none() { # FOUND: of the 50 topics, this many are there
  [ "$1" = 50 ] || [ "$1" = 0 ] || { echo "$1 of 50"; return 1; }
  [ "$(($1 + $(trashed 'many*')))" = 50 ] || { echo "$1 topics, and in the trash $(trashed 'many*')"; return 1; }
  echo "$1 of 50 are there"
}
old=$(controller)
ctl topic delete $(seq -f 'many%g' 50) --yes >/dev/null 2>&1 &
deleting=$!
dead "$old"
wait $deleting
ok 'the controller dies during a deletion' ./start.sh "$old"
ok 'all topics are deleted or none' all_or_none "$(ctl topic list 'many*' -o name | wc -l)"
ctl topic create swap >/dev/null
ctl topic delete swap --yes >/dev/null
ctl topic create swap >/dev/null
old=$(controller)
ctl topic restore swap --replace --yes >/dev/null 2>&1 &
restoring=$!
dead "$old"
wait $restoring
ok 'the controller dies during a replacement' ./start.sh "$old"
ok 'one topic has the name, one is in the trash' test "$(ctl topic list swap -o name | wc -l) $(trashed swap)" = '1 1'
ok 'the trash is emptied' gives 'deleted permanently' ctl topic delete --trash --all --yes
ok 'the history says so' gives 'topic swap deleted permanently' ctl metadata history topic/swap
ok 'and stays empty' gives 'the trash is empty' ctl topic list --trash

ok 'the group has worked to the end' wait $worker
sed 's/^/# /' "$WORK/work"
# Between the deletion and the restoration it may process what it has fetched before, and cannot commit that.
ok 'it has continued where it was' records worked "$WORK/acked" "$WORK/done" 400 "$settled"
wait $auditor
ok 'so has the other group' records worked "$WORK/paid" "$WORK/audited" 150
ok 'the nodes stop' ./stop.sh
ok 'their metadata is equal' sound
finish
