#!/usr/bin/env bash
# Measures the metadata path of three real nodes on this machine: topics created one by one and 64-way, until every broker shows them
# with leaders, and settings changed 64-way; then 10,000 topics, and how long a node needs to serve again after kill -9.
#   scripts/metadata-bench.sh [NAME=HOST:PORT ...]     clusters beside which Chronik is measured, in turn, such as kafka=127.0.0.1:19192
# BASE=19000 chooses the ports (BASE+1..3 kafka, +4..6 wal, +7..9 raft), ROUNDS, EACH (seconds of one measurement) and WARM
# (seconds for a JVM before the first round) how long, TOPICS how many topics, WORK=dir where the data lies, BIN=dir which binaries.
set -euo pipefail
cd "$(dirname "$0")/.."
[ -n "${BIN:-}" ] || make --no-print-directory build >/dev/null
bin=${BIN:-bin} base=${BASE:-19000} topics=${TOPICS:-10000}
work=$(mktemp -d -p "${WORK:-${TMPDIR:-/tmp}}")
SERVER=$(realpath "$bin/chronik-server")
export DATA=$work SERVER
. tests/cluster/nodes.sh
trap 'SIGNAL=KILL tests/cluster/stop.sh >/dev/null; rm -rf "$work"' EXIT
ready() { # waits until node $1 serves, and prints the milliseconds that it says it took
  for _ in $(seq 3000); do
    if line=$(grep 'msg=ready' "$work/node$1.out"); then
      sed -E 's/.* ms=([0-9]+).*/\1/' <<<"$line"
      return
    fi
    running "node$1" || { tail "$work/node$1.log" >&2; exit 1; }
    sleep 0.01
  done
  exit 1
}
addr=$(bootstrap $((base + 1)))
BASE_PORT=$((base + 1)) SETTINGS=$'replication_factor = 1\nmin_insync_replicas = 1' tests/cluster/start.sh >/dev/null
"$bin/chronikctl" -b "$addr" cluster status || true
bench/side-by-side.py --bin "$bin" --only 'create topic|config|setting changes' --replication-factor 1 --rounds "${ROUNDS:-3}" --seconds "${EACH:-5}" --warmup 2 --warm "${WARM:-0}" "chronik=$addr" "$@"
"$bin/chronik-bench" -q -b "$addr" --mode metadata --ops create --partitions 3 --replication-factor 1 --concurrency 64 --messages "$topics" \
  --duration 10m --warmup 0s --keep-topic -o json >"$work/create.json"
python3 - "$work/create.json" <<'P'
import json, sys
d = json.load(open(sys.argv[1]))
print("{:,} topics of 3 partitions: {:,.0f}/s, {} failed".format(d["result"]["records"], d["result"]["recordsPerSecond"], d["result"]["failed"]))
P
for n in 1 2 3; do
  for round in 1 2 3; do
    SIGNAL=KILL tests/cluster/stop.sh "node$n" >/dev/null
    begin=$(date +%s%N)
    WAIT=0 tests/cluster/start.sh "node$n"
    own=$(ready "$n")
    wall=$((($(date +%s%N) - begin) / 1000000))
    cpu=$(awk -v hz="$(getconf CLK_TCK)" '{print int(($14 + $15) * 1000 / hz)}' "/proc/$(cat "$work/node$n.pid")/stat")
    echo "node $n after kill -9, try $round: ready in $own ms by its own clock, $wall ms from the start of the process, $cpu ms of CPU"
  done
done
