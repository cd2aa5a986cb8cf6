#!/usr/bin/env bash
# The seed's line of chronik-bench: three nodes, three partitions, three replicas, acks=all, 128 records outstanding. Everything is read back
# (--verify), and each replica's own log is compared: lost, duplicated, reordered, corrupt or differing records fail the test whatever the
# speed. The speed is printed; with CHRONIK_STRICT_FIGURES=1 it must be above MSGS.
set -uo pipefail
cd "$(dirname "$0")"
. ./tap.sh
MSGS=${MSGS:-50000}
DURATION=${DURATION:-30s}

# figure EXPRESSION: of the report r.
figure() { python3 -c 'import json, sys
r = json.load(open(sys.argv[1]))
r = r.get("data", r)
print(eval(sys.argv[2]))' "$WORK/bench" "$1"; }
bench() {
  "$BIN/chronik-bench" --bootstrap-servers 127.0.0.1:9092,127.0.0.1:9093,127.0.0.1:9094 --topic perf --mode produce --concurrency 128 --message-size 1024 \
    --duration "$DURATION" --acks all --partitions 3 --replication-factor 3 --create-topic --verify -o json >"$WORK/bench" || { cat "$WORK/bench"; return 1; }
  [ "$(figure 'r["load"]["replicas"]')" = 3 ] && [ "$(figure 'r["load"]["partitions"]')" = 3 ] && [ "$(figure 'r["load"]["acks"]')" = all ] || { cat "$WORK/bench"; return 1; }
}
whole() { [ "$(figure 'r["integrity"]["verified"] and r["integrity"]["read"] >= r["result"]["records"] > 0 and not any(r["integrity"][k] for k in ("lost", "duplicated", "reordered", "corrupt"))')" = True ] || { figure 'r["integrity"]'; return 1; }; }

ok 'three empty directories become a cluster' ./start.sh
ok "the line runs for $DURATION" bench
speed=$(figure 'round(r["result"]["recordsPerSecond"])')
echo "# $speed msg/s, $(figure '"p50 %.2f ms, p99 %.2f ms, max %.1f ms, machine %.2f of %d cores, client %.2f" % (r["latency"]["p50Ms"], r["latency"]["p99Ms"], r["latency"]["maxMs"], r["usage"]["machineCores"], r["usage"]["cores"], r["usage"]["clientCores"])')"
ok 'every acknowledged record was read back, once, in order' whole
ok 'healthy: nobody fell out of the ISR permanently' healthy
ok "strict: each replica's own log is equal" replicas_equal "$(figure 'r["result"]["records"] // 4')" perf
if [ -n "${CHRONIK_STRICT_FIGURES:-}" ]; then
  ok "more than $MSGS msg/s" test "$speed" -gt "$MSGS"
else
  count=$((count + 1))
  echo "ok $count - more than $MSGS msg/s # SKIP $speed msg/s here; CHRONIK_STRICT_FIGURES=1 asks for it"
fi
dead "${NODES[@]}"; ./stop.sh >/dev/null 2>&1
ok "strict: read from the disks: all three are equal" replicas_equal "$(figure 'r["result"]["records"] // 4')" perf $(dirs)
finish
