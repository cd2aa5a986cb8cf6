#!/usr/bin/env bash
# chronikctl decodes what Confluent's serializers wrote, with the schemas of Apicurio Registry, which keeps them in memory.
# Usage: registry.sh JAR PYTHON. CHRONIK_BOOTSTRAP is the nodes.
set -euo pipefail
log=$(mktemp)
java -XX:TieredStopAtLevel=1 -XX:+UseSerialGC -Dquarkus.http.host=127.0.0.1 -Dquarkus.http.port=0 -jar "$1" >"$log" 2>&1 &
registry=$!
trap 'kill -9 "$registry"; rm -f "$log"' EXIT
for _ in $(seq 600); do
  url=$(sed -n 's|.*Listening on: \(http://[0-9.:]*\).*|\1|p' "$log")
  [ -z "$url" ] || break
  kill -0 "$registry" || break
  sleep 0.5
done
[ -n "$url" ] || { cat "$log"; echo 'the registry did not start'; exit 1; } >&2
"$2" -B python/registry_samples.py check "$url/apis/ccompat/v6" ../../bin/chronikctl
