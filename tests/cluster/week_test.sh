#!/usr/bin/env bash
# A week of an operator, typed on a terminal: each day begins with a healthy cluster and ends with one.
set -uo pipefail
cd "$(dirname "$0")"
. ./tap.sh

# types ANSWER... -- COMMAND...: on a terminal, where commands ask.
types() { PATH=$BIN:$PATH python3 ./typed.py "$@"; }
running_operation() { ctl operation list -o name | head -n 1 | sed 's,operation/,,'; }
day() { echo "# $1"; }

day Monday
ok 'three machines' ./start.sh
ok 'the cluster is healthy' gives 'HEALTHY   cluster .*tolerates' ctl cluster status
ok 'topics' gives 'created' ctl topic create clicks -p 12
ok 'records' bash -c 'seq 1 20000 | "$0" produce clicks' "$BIN/chronikctl"

day 'Tuesday: a fourth node'
(cd ../.. && sleep 1.5 && exec "$BIN/chronik-server" start --config tests/cluster/node4.toml --data-dir "$DATA/node4" >"$DATA/node4.out" 2>"$DATA/node4.log") &
background+=($!)
ok 'it is admitted when it runs' types y -- chronikctl cluster add-node 4 --kafka 127.0.0.1:9095 --wal 127.0.0.1:9294 --raft 127.0.0.1:5004
cp "$WORK/out" "$WORK/tuesday"
ok 'the command has waited for it' gives 'Node 4 does not answer at 127.0.0.1:9294' cat "$WORK/tuesday"
ok 'and said how to start it' gives 'chronik-server start --config .* waiting, safe to cancel with Ctrl-C' cat "$WORK/tuesday"
ok 'it says what it has found' gives 'node 4 found: empty disk .*, version .*, clock .* ms off, reached by the controller and by 2 other nodes' cat "$WORK/tuesday"
ok 'the plan' gives 'plan: node 4 joins as an observer.*replicas move to it' cat "$WORK/tuesday"
ok 'the operation' gives 'chronikctl .*operation watch [0-9]+' cat "$WORK/tuesday"
ok 'no warning' not grep -q advertises "$WORK/tuesday"
id=$(running_operation)
ok 'its progress' gives "operation $id .rebalance." ctl operation show "$id"
ok 'its end' gives 'done' ctl operation watch "$id"
ok 'healthy' healthy

day 'Wednesday: node 2 loses its disk'
killed node2 >/dev/null
rm -rf "$DATA/node2"
env WAIT=0 ./start.sh node2 >/dev/null
ok 'the status says so' within 15 gives 'DEGRADED' exits 10 ctl cluster status
ok 'and why' within 5 gives 'node 2 runs on an empty directory' ctl cluster status
ok 'and what to do' gives 'is the disk of node 2 mounted. If the old disk is lost: chronikctl .*cluster replace-disk 2' ctl cluster status
ok 'one command' types y -- chronikctl cluster replace-disk 2
cp "$WORK/out" "$WORK/wednesday"
ok 'the old disk is refused permanently' gives 'disk .* of node 2 will never be accepted again with its data. Disk .* takes its place' cat "$WORK/wednesday"
ok 'nothing is lost' gives 'only copy on the lost disk: none' cat "$WORK/wednesday"
ok 'the repair' gives 'done' ctl operation watch "$(running_operation)"
ok 'healthy' within 20 healthy

day 'Thursday: an upgrade'
ok 'the order of the restarts, the controller last' gives "order: [0-9, ]+$(status controller) .$(status controller) is the controller" ctl cluster upgrade --plan
node=$(follower)
ok 'the cluster can spare a node' gives 'can stop' ctl cluster status --can-stop "${node#node}" --wait
ok 'it is restarted' bash -c "./stop.sh $node && ./start.sh $node"
ok 'the others wait until it has caught up' gives 'can stop' ctl cluster status --can-stop "$(status controller)" --wait
ok 'a new cluster has nothing to finalize' gives 'is already finalized' ctl cluster upgrade --finalize
ok 'healthy' healthy

day 'Friday: a script sets retention.ms to 1 hour on 50 topics'
ok '50 topics' gives 'created' bash -c '"$0" topic create $(seq -f a-%g 25) $(seq -f b-%g 25) -p 1 -c retention.ms=604800000' "$BIN/chronikctl"
ok 'the script runs' ctl -X client.id=deploy config set 'a-*' retention.ms=3600000 --yes
ok 'somebody changes another topic' ctl -X client.id=anna config set clicks max.message.bytes=4194304 --yes
ok 'the script goes on' ctl -X client.id=deploy config set 'b-*' retention.ms=3600000 --yes
ok 'who did what' gives '^[0-9]+\.\.[0-9]+ .* deploy from 127.0.0.1 +retention.ms 604800000 -> 3600000 on 50 topics' \
  ctl metadata tail --from @-10m --type ConfigChanged --summary
range=$(grep ' deploy from ' "$WORK/given" | cut -d' ' -f1)
ok 'one command' types y -- chronikctl cluster rollback --undo "$range" --by deploy --reason 'wrong retention'
cp "$WORK/out" "$WORK/friday"
ok 'the plan' gives '^50 steps, all safe' cat "$WORK/friday"
ok 'what it does' gives 'retention.ms  3600000 -> 604800000   a-1, a-10, a-11 and 47 more' cat "$WORK/friday"
ok 'what it does not touch' gives 'not touched: max.message.bytes of clicks .by anna from 127.0.0.1' cat "$WORK/friday"
ok 'it is undone, and how to undo that' gives 'undone in one step, offset ([0-9]+)\. .*chronikctl .*cluster rollback --undo \1' cat "$WORK/friday"
ok 'the 50 topics have a week again' test "$(ctl -q metadata show 'config/topic/[ab]-*' | grep -c '"retention.ms":"604800000"')" = 50
ok 'healthy' healthy

day 'Saturday: somebody deletes orders'
ctl topic create orders -p 3 >/dev/null
seq 1 5000 | ctl produce orders
ok 'it is deleted' gives 'until .*: chronikctl .*topic restore orders' types y -- chronikctl topic delete orders
ok 'a producer creates it again' bash -c 'seq 1 812 | "$0" produce orders --create' "$BIN/chronikctl"
ok 'the trash has the old one' gives '^orders +[^ ]+ .* ago .*yes, by' ctl topic list --trash
ok 'another topic has the name' gives 'another topic is called orders now; nothing has changed' exits 1 ctl topic restore orders
ok 'one way' gives 'chronikctl .*topic restore orders --replace' exits 1 ctl topic restore orders
ok 'another way' gives 'chronikctl .*topic restore orders --as orders-old' exits 1 ctl topic restore orders
ok 'the first one' types y -- chronikctl topic restore orders --replace
cp "$WORK/out" "$WORK/saturday"
ok 'says what comes back' gives 'orders .*: 3 partitions, .*groups continue where they were' cat "$WORK/saturday"
ok 'and what goes' gives 'the present orders .*812 records.* goes to the trash for 24 hours' cat "$WORK/saturday"
ok 'all records are back' test "$(ctl consume orders -o :end | wc -l)" = 5000
other=$(ctl topic list --trash orders -o name)
ok 'the others are kept, to copy by hand' types y -- chronikctl topic restore "${other#topic/}" --as orders-0914
ok 'all of them' test "$(ctl consume orders-0914 -o :end | wc -l)" = 812
ctl topic delete orders-0914 --yes >/dev/null
ok 'the trash is emptied after the name of the cluster is typed' gives 'deleted permanently' types "$(status clusterId)" -- chronikctl topic delete --trash --all

day 'Sunday: node 3 leaves'
ok 'a declined question changes nothing' gives 'nothing was changed' exits 6 types n -- chronikctl cluster remove-node 3
ok 'the plan, and the way back' types y -- chronikctl cluster remove-node 3
cp "$WORK/out" "$WORK/sunday"
ok 'replicas move' gives 'plan: [0-9]+ replicas? moves?' cat "$WORK/sunday"
ok 'to undo it' gives 'undo: .*chronikctl .*operation cancel' cat "$WORK/sunday"
ok 'it has left' gives 'node 3 has left. You may stop it' ctl operation watch "$(running_operation)"
ok 'it stops' ./stop.sh node3
ok 'healthy' within 10 healthy
ok 'two nodes are too few for three replicas' gives 'node 4 cannot leave: .* add a node, or lower the replication factor' exits 1 types -- chronikctl cluster remove-node 4
ok 'every record is there' test "$(ctl consume clicks -o :end | wc -l)" = 20000
finish
