#!/usr/bin/env bash
# Fuzzes everything that is parsed before authentication, with 10^8 executions on one core: scripts/fuzz-login.sh [TARGET...].
# PERCENT=10 runs a tenth of them. Needs GNU time.
#
# Go's fuzzer scans all coverage counters after each execution, and `go test -fuzz` puts counters into every dependency. This script
# instruments only the packages that parse a target's input. Panics and allocations are still detected in all packages.
#
# A call by the fuzzer still costs more than most parsers. So each target first builds its corpus with single inputs, and then checks BATCH
# inputs per call: see internal/testkit/variants. BATCH=1 gives every input its own coverage feedback, and takes several times as long.
set -euo pipefail
cd "$(dirname "$0")/.."

batch=${BATCH:-100}
# Package, target, and millions of single and of batched executions.
plan="
server/kafkaserver FuzzBeforeLogin  2  6
security/authn     FuzzMessages     2 12
security/authn     FuzzToken        2  3
cluster/peer       FuzzReadGreeting 2  8
cluster/membership FuzzHandshake    1  9
server/kafkaserver FuzzRequest      2 31
server/kafkaserver FuzzHeader       1 14
server/kafkaserver FuzzFrame        1  4
"

# parsers lists what is instrumented besides the package itself.
parsers() {
  case ${1##*/} in
    kafkaserver) echo ./internal/server/wire ./internal/security/authn github.com/twmb/franz-go/pkg/kmsg/internal/kbin ;;
    authn) echo github.com/coreos/go-oidc/v3/oidc github.com/go-jose/go-jose/v4{,/json} ;;
    peer) echo encoding/json ./internal/uuid ;;
  esac
}

for target; do
  grep -qF " $target " <<<"$plan" || { echo "unknown target $target" >&2; exit 2; }
done
tmp=$(mktemp -d)
trap 'rm -rf "$tmp"' EXIT
corpus=$(go env GOCACHE)/fuzz/$(go list -m)/internal # shared with `go test -fuzz`
row() { printf '%-18s %11s %13s %12s %13s\n' "$@"; }

# fuzz MILLIONS BATCH FLAG... runs the current target, and adds to calls and executions.
fuzz() {
  local want=$((($1 * 10000 * ${PERCENT:-100} + $2 - 1) / $2)) got
  # Each call has its own goroutine. With one processor, starting it wakes no other thread.
  (cd "internal/$package" && CHRONIK_FUZZ_BATCH=$2 GOMAXPROCS=1 command time -a -o "$tmp/$target" -f '%U %S %M' \
    "$tmp/${package##*/}.test" -test.run '^$' -test.fuzz "^$target\$" -test.fuzztime "${want}x" "${@:3}") >"$tmp/log" 2>&1 ||
    { tail -n 100 "$tmp/log"; echo "to reproduce, set CHRONIK_FUZZ_BATCH=$2" >&2; exit 1; }
  # The fuzzer also succeeds if it is interrupted or has no coverage counters.
  got=$(sed -nE 's/.*execs: ([0-9]+).*new interesting.*/\1/p' "$tmp/log" | tail -n 1)
  ((got >= want)) || { tail "$tmp/log"; echo "$target did not complete $want calls with coverage" >&2; exit 1; }
  calls=$((calls + got)) executions=$((executions + got * $2))
}

row target executions 'fuzzer calls' 'CPU seconds' 'peak RSS MiB'
total=0
while read -r package target single batched; do
  [[ $target && ($# == 0 || " $* " == *" $target "*) ]] || continue
  flags=()
  for p in "./internal/$package" $(parsers "$package"); do flags+=("-gcflags=$p=-d=libfuzzer"); done
  [[ -e $tmp/${package##*/}.test ]] || CGO_ENABLED=0 go test -c -vet=off -o "$tmp/${package##*/}.test" "${flags[@]}" "./internal/$package"

  calls=0 executions=0
  mkdir -p "$corpus/$package/$target" "$tmp/corpus"
  fuzz "$single" 1 -test.fuzzminimizetime 200x -test.fuzzcachedir "$corpus/$package"
  cp -R "$corpus/$package/$target" "$tmp/corpus" # what batches add is not worth keeping
  fuzz "$batched" "$batch" -test.fuzzminimizetime 0x -test.fuzzcachedir "$tmp/corpus"

  read -r seconds mib <<<"$(awk '{s += $1 + $2; if ($3 > m) m = $3} END {printf "%.1f %d", s, m / 1024}' "$tmp/$target")"
  row "$target" "$executions" "$calls" "$seconds" "$mib"
  total=$((total + executions))
done <<<"$plan"
printf '%-18s %11s\n' total "$total"
