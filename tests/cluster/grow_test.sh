#!/usr/bin/env bash
# Three nodes become five and three again, one node is drained and another one gets an empty disk, all under load: producers with acks=all
# and acks=1 and a consumer group. No client gets an error, nothing acknowledged is lost or there twice, and producers hardly wait longer.
# STRICT=1 requires that their p99 at most doubles; see waits.py.
set -uo pipefail
cd "$(dirname "$0")"
. ./tap.sh
python

# bench FLAGS...: to be run in the background.
bench() { exec "$BIN/chronik-bench" --rate "${RATE:-300}" --warmup 1s --verify -o json "$@"; }
# producers PHASE DURATION: starts two producers, whose process IDs are in all and one.
producers() {
  bench --topic grow-all --acks all --duration "$2" >"$WORK/all-$1.json" 2>"$WORK/all" &
  all=$!
  bench --topic grow-one --acks 1 --duration "$2" >"$WORK/one-$1.json" 2>"$WORK/one" &
  one=$!
  background+=("$all" "$one")
}
# joins ID KAFKA WAL RAFT: starts the node and admits it.
joins() {
  (cd ../.. && exec "$BIN/chronik-server" start --config "tests/cluster/node$1.toml" --data-dir "$DATA/node$1" >"$DATA/node$1.out" 2>"$DATA/node$1.log") &
  background+=($!)
  ok "node $1 joins" gives '.rebalance. runs' ctl cluster add-node "$1" --kafka "localhost:$2" --wal "localhost:$3" --raft "localhost:$4" --config node1.toml
}
# replicas PERCENT NODE: the node has at least that part of all replicas.
replicas() { ctl partition list -o json | python3 -c 'import json, sys
all = [r for p in json.load(sys.stdin)["items"] for r in p["replicas"]]
has = 100 * all.count(int(sys.argv[2])) / len(all)
print(f"{has:.0f} % of {len(all)} replicas")
sys.exit(has < int(sys.argv[1]))' "$@"; }
# ended: the operations have come to their end.
ended() { for id in $(ctl operation list -o name | sed 's,operation/,,'); do ctl operation watch "$id" || return 1; done; }
# all_read: the group has read every record of both topics.
all_read() {
  ctl consume grow-all grow-one -o :end -f '%t %p %o\n' | sort >"$WORK/there"
  sort -u "$WORK"/member? >"$WORK/read"
  [ -s "$WORK/there" ] && [ "$(comm -23 "$WORK/there" "$WORK/read" | wc -l)" = 0 ] && echo "$(wc -l <"$WORK/there") records"
}

ok 'three empty directories become a cluster' ./start.sh
ok 'topics' gives 'created' ctl topic create grow large grow-all grow-one -p 6
"$BIN/chronik-bench" --topic large --async --messages 60000 >/dev/null 2>&1 # something to copy
"$PYTHON" ./records.py stream "$CHRONIK_BOOTSTRAP" grow 900 "$WORK/acked" >"$WORK/stream" 2>&1 &
loader=$!
members=()
for n in 1 2; do
  "$BIN/chronikctl" consume grow-all grow-one -g growers -f '%t %p %o\n' >"$WORK/member$n" 2>"$WORK/member$n.err" &
  members+=($!)
done
background+=("$loader" "${members[@]}")
ok 'a node that is not started is waited for, and nothing changes' gives 'does not answer' exits 3 ctl cluster add-node 4 --kafka localhost:9095 --wal localhost:9294 --raft localhost:5004 --patience 1s
ok 'three nodes cannot become two' gives 'cannot leave.*add a node' exits 1 ctl cluster remove-node 3 --yes
producers before 30s # about as long as the change: the p99 of a shorter time varies more
ok 'acks=all before the change' wait "$all"
ok 'acks=1 before the change' wait "$one"

producers during 5m
sleep 1.5 # their warm-up
joins 4 9095 9294 5004
joins 5 9096 9295 5005
ok 'both get replicas' ended
ok 'their share of them' within 10 replicas 15 4
ok 'node 3 leaves' gives 'done' ctl cluster remove-node 3 --yes --wait
ok 'and node 5' gives 'done' ctl cluster remove-node 5 --yes --wait
ok 'it has no replicas' not replicas 1 5
ok 'healthy, and node 4 votes' gives '4 .*voter' ctl status
ok 'node 3 may stop' ./stop.sh node3

kill "$all" "$one" # they then read everything back
ok 'acks=all: no error, nothing lost, nothing twice' exits 130 wait "$all"
ok 'acks=1: no error, nothing lost, nothing twice' exits 130 wait "$one"
for acks in all one; do
  ok "$acks: producers hardly wait longer than before" python3 ./waits.py "$WORK/$acks-before.json" "$WORK/$acks-during.json"
done
ok 'the group has read everything' within 15 all_read
kill "${members[@]}"
for n in 0 1; do ok "member $((n + 1)) had no error" exits 130 wait "${members[n]}"; done

ok 'node 2 is drained' gives 'drained until its next start' ctl cluster drain 2 --yes --wait
ok 'it leads nothing' not gives '^[a-z]+,[0-9]+,2,' ctl partition list grow -o csv
ok 'node 2 loses its disk' killed node2
rm -rf "$DATA/node2"
env WAIT=0 ./start.sh node2 >/dev/null
ok 'another disk takes its place' within 20 ctl cluster replace-disk 2 --yes --wait
ok 'healthy' within 20 healthy

kill $loader
ok 'no producer gave up' wait $loader
sed 's/^/# /' "$WORK/stream"
ok 'every acknowledged record is there, none twice' records check "$CHRONIK_BOOTSTRAP" grow "$WORK/acked"
ok "strict: each replica's own log is equal" replicas_equal "$(wc -l <"$WORK/acked")" grow
finish
