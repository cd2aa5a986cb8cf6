#!/usr/bin/env bash
# A majority of the voters is lost permanently: one node continues alone, the lost disks stay refused, and the cluster becomes three again.
set -uo pipefail
cd "$(dirname "$0")"
. ./tap.sh

count_of() { [ "$(ctl consume "$1" -o :end 2>/dev/null | wc -l)" = "$2" ]; }

ok 'three nodes' ./start.sh
ok 'topics' gives 'created' ctl topic create orders -p 6
seq 1 300 | ctl produce orders >/dev/null 2>&1
ok 'one replica, on each node' gives 'created' ctl topic create single -p 3 -r 1
ok 'healthy' healthy
name=$(sed -n 's/^cluster.id=//p' "$DATA/node1/meta.properties")

ok 'a running node is not touched' gives 'is running as process' exits 1 ctl unsafe-recover --dir "$DATA/node1" --accept-data-loss "$name"
killed >/dev/null
mkdir "$WORK/lost"
mv "$DATA/node2" "$WORK/lost/node2" # a disk that turns up later
rm -rf "$DATA/node3"

ok 'the plan says what is lost' gives 'in-sync replicas are all lost: 2 .single-' ctl unsafe-recover --dir "$DATA/node1" --dry-run
ok 'and who is barred' gives 'bars nodes 2 .disk .* and 3 .disk' ctl unsafe-recover --dir "$DATA/node1" --dry-run
ok '--yes does not confirm it' gives "accept-data-loss $name" exits 2 ctl unsafe-recover --dir "$DATA/node1" --yes
ok 'another name does not either' exits 2 ctl unsafe-recover --dir "$DATA/node1" --accept-data-loss other
ok 'nothing has changed' gives 'waits for 2 of 3 voters' env TIMEOUT=3 ./start.sh node1
killed node1 >/dev/null
ok 'node 1 becomes the only voter' gives 'node 1 is the only voter' ctl unsafe-recover --dir "$DATA/node1" --accept-data-loss "$name"
ok 'again' gives 'node 1 is the only voter' ctl unsafe-recover --dir "$DATA/node1" --accept-data-loss "$name"
ok 'it serves' ./start.sh node1
export CHRONIK_BOOTSTRAP=127.0.0.1:9092
ok 'the log records it' gives 'unsafe-recover' ctl operation list

# the lost disk of node 2 turns up, and is refused
mv "$WORK/lost/node2" "$DATA/node2"
env WAIT=0 ./start.sh node2 >/dev/null
ok 'an old voter is refused permanently' within 15 grep -q 'removed from the cluster, closing to clients' "$DATA/node2.log"
ok 'and takes no clients' within 5 gives 'closed the connection|refused' ctl status -b 127.0.0.1:9093 --timeout 2s

env WAIT=0 ./start.sh node3 >/dev/null
for node in 2 3; do
  ok "node $node gets a new disk" within 15 ctl cluster replace-disk "$node" --accept-data-loss "$name" --wait
done
ok 'all records are there' within 10 count_of orders 300
ok 'three voters again' within 20 gives '3 .*voter' ctl status
ok 'partitions that were lost begin again' healthy
ok 'produce' bash -c 'seq 301 400 | "$0" produce orders' "$BIN/chronikctl"
ok 'the controller may fail' killed node1
export CHRONIK_BOOTSTRAP=127.0.0.1:9093,127.0.0.1:9094
ok 'nothing is lost' within 15 count_of orders 400

# one disk is lost, and the operator does not wait for a majority: the node that has more continues, and the other one stays
ok 'three nodes again' ./start.sh node1
killed >/dev/null
rm -rf "$DATA/node3"
offset() { ctl unsafe-recover --dir "$DATA/$1" --dry-run -o json 2>/dev/null | python3 -c 'import json, sys
v = json.load(sys.stdin)
print(v.get("data", v)["offset"])'; }
best=node1 other=node2
[ "$(offset node1)" -ge "$(offset node2)" ] || { best=node2 other=node1; }
ok "$best continues, $other stays" gives 'is the only voter' ctl unsafe-recover --dir "$DATA/$best" --keep "${other#node}" --accept-data-loss "$name"
ok 'both serve' ./start.sh node1 node2
export CHRONIK_BOOTSTRAP=127.0.0.1:9092,127.0.0.1:9093
ok 'with all records' within 15 count_of orders 400
ok 'and take new ones' bash -c 'seq 401 500 | "$0" produce orders' "$BIN/chronikctl"
env WAIT=0 ./start.sh node3 >/dev/null
ok 'node 3 gets a new disk' within 15 ctl cluster replace-disk 3 --accept-data-loss "$name" --wait
ok 'three voters' within 20 gives '3 .*voter' ctl status
ok 'all records are there' within 15 count_of orders 500
finish
