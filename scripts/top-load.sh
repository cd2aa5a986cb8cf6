#!/usr/bin/env bash
# Measures chronik-top beside a node with 10,000 partitions and 500 consumer groups that each lag in 10 partitions: the node's throughput with
# and without it, then its processor time, frames and memory during 2,000 metadata changes per second. Takes about two and a half minutes.
#   scripts/top-load.sh [SECONDS [PAIRS]]     SECONDS of metadata changes (30), PAIRS of throughput runs (6)
# SCREEN chooses the screen (overview), and TOP another binary.
set -euo pipefail
cd "$(dirname "$0")/.."
make --no-print-directory build >/dev/null
work=$(mktemp -d)
trap 'kill $(jobs -p) 2>/dev/null; wait; rm -rf "$work"' EXIT
bin/chronik-server start --data-dir "$work/data" --kafka 127.0.0.1:0 --wal 127.0.0.1:0 --raft 127.0.0.1:0 --http off >"$work/log" 2>&1 &
until grep -qs msg=ready "$work/log"; do
  kill -0 $! 2>/dev/null || { cat "$work/log" >&2; exit 1; }
  sleep 0.1
done
addr=$(sed -nE 's/.*msg=ready kafka=([^ ]+) .*/\1/p' "$work/log")
export CHRONIK_BOOTSTRAP=$addr
seq -f 'load-%g' 1000 | xargs -n 250 bin/chronikctl -q topic create -p 10 >/dev/null
bin/chronik-bench -q --topic load-1 --keyed --messages 1000 --message-size 100 >/dev/null
seq -f 'group-%g' 500 | xargs -P 4 -I{} bin/chronikctl -q group seek {} load-1 --to start --yes >/dev/null
python3 scripts/top-load.py "${1:-30}" "${2:-6}"
