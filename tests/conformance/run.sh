#!/usr/bin/env bash
# Compares a fresh Chronik with the answers recorded from Apache Kafka 4.3.1, case by case.
#   tests/conformance/run.sh [1|3] [-run REGEXP] [-v]      one node (default), or a cluster of three
# Environment: SERVER and PROBE name binaries to use instead of building them. Of three nodes: PORT is the first of nine ports (default
# 29500), and KEEP=1 leaves the logs of a run that fails.
set -euo pipefail
cd "$(dirname "$0")/../.."
nodes=1
case "${1:-}" in 1|3) nodes=$1; shift ;; esac
if [ -z "${SERVER:-}" ]; then make --no-print-directory build >/dev/null; fi
if [ -z "${PROBE:-}" ]; then go build -o bin/kafka-probe ./tests/conformance; fi
server=${SERVER:-bin/chronik-server} probe=${PROBE:-bin/kafka-probe} port=${PORT:-29500}
work=$(mktemp -d)
SERVER=$(realpath "$server")
export DATA=$work SERVER
end() {
  local status=$?
  tests/cluster/stop.sh >/dev/null || status=1
  if [ "$status" -ne 0 ] && [ "${KEEP:-}" = 1 ]; then echo "logs are in $work" >&2; else rm -rf "$work"; fi
  exit "$status"
}
trap end EXIT

# The settings that the goldens assume (README.md).
settings_of_three() {
  sed -n '/^\[kafka\]/,$p' tests/conformance/node.toml | sed 's/RACK1/RACK{id}/'
  echo '"replica.selector.class" = "org.apache.kafka.common.replica.RackAwareReplicaSelector"'
}

if [ "$nodes" = 3 ]; then
  BASE_PORT=$port SETTINGS=$(settings_of_three) tests/cluster/start.sh >/dev/null
else
  cp tests/conformance/node.toml "$work/node1.toml"
  CHRONIK_HTTP=off tests/cluster/start.sh node1 >/dev/null
fi
mapfile -t addrs < <(sed -n 's/.*msg=ready kafka=\([^ ]*\).*/\1/p' "$work"/node?.out)
golden=probe-1node.txt allow=tests/conformance/allow-1node.txt
[ "$nodes" = 1 ] || { golden=probe-3nodes.txt; allow+=,tests/conformance/allow-3nodes.txt; }
"$probe" -addrs "$(IFS=,; echo "${addrs[*]}")" -check "tests/conformance/golden/$golden" -allow "$allow" "$@"
