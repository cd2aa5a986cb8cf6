#!/usr/bin/env bash
# The previous release and this one run in the same cluster, under load: node by node it is upgraded, one node goes back and forth, and then the
# upgrade is finalized. PREVIOUS_RELEASE names another commit.
set -uo pipefail
cd "$(dirname "$0")"
release=${PREVIOUS_RELEASE:-06a010c3}
PREVIOUS=$(../../scripts/release-binaries.sh "$release")/chronik-server || { echo "Bail out! release $release cannot be built"; exit 1; }
. ./tap.sh
python

old() { SERVER=$PREVIOUS ./start.sh "$@"; }
# restart NODE COMMAND...: when the cluster can spare the node, it stops, and the command starts it.
restart() {
  local node=$1; shift
  ctl cluster status --can-stop "${node#node}" --wait --interval 200ms && ./stop.sh "$node" && "$@" "$node"
}

ok 'three nodes of the previous release' old
# There is something to finalize unless the previous release already has the latest metadata.version.
raises=true
! gives 'already finalized' ctl cluster upgrade --finalize --dry-run >/dev/null || raises=false
refusal='supports metadata.version ([0-9]+ at most|0 to [0-9]+)'
[ "$release" != 4b1480e ] || refusal+='|does not support this request' # it has no UpdateFeatures
ok 'a topic' gives 'created' ctl topic create up -p 3
"$PYTHON" ./records.py stream "$CHRONIK_BOOTSTRAP" up 600 "$WORK/acked" >"$WORK/stream" 2>&1 &
loader=$!
background+=($loader)
last=$(controller)
mapfile -t order < <(ctl cluster upgrade --plan -o name | sed 's,/,,')
ok 'the controller comes last' test "${order[*]: -1}" = "$last" -a ${#order[@]} = 3

ok "${order[0]} is upgraded" restart "${order[0]}" ./start.sh
ok 'both releases know new topics' gives 'created' ctl topic create mixed -p 6
! $raises || ok 'the upgrade cannot be finalized yet' gives "$refusal" exits 1 ctl cluster upgrade --finalize --yes
ok "${order[0]} goes back" restart "${order[0]}" old
ok 'and forth' restart "${order[0]}" ./start.sh
for node in "${order[@]:1}"; do
  ok "$node is upgraded" restart "$node" ./start.sh
done
ok 'healthy' healthy
if $raises; then
  ok 'all nodes run this release' gives 'until you finalize' ctl cluster upgrade --plan
  ok 'finalized' gives 'finalized metadata.version' ctl cluster upgrade --finalize --yes
  ok 'the previous release cannot come back' restart node2 env TIMEOUT=3 WAIT=0 SERVER="$PREVIOUS" ./start.sh
  ok 'it stops and says why' within 10 grep -qE 'unknown event|metadata.version [0-9]+' "$DATA/node2.log"
  ./stop.sh node2 >/dev/null
  ok 'this one can' ./start.sh node2
else
  ok 'nothing is left to finalize' gives 'already finalized' ctl cluster upgrade --finalize --yes
  ok 'so the previous release can come back' restart node2 old
fi

kill $loader
ok 'no producer gave up' wait $loader
sed 's/^/# /' "$WORK/stream"
ok 'every acknowledged record is there, none twice' records check "$CHRONIK_BOOTSTRAP" up "$WORK/acked"
ok "strict: each replica's own log is equal" within 10 replicas_equal "$(wc -l <"$WORK/acked")" up
finish
