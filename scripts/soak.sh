#!/usr/bin/env bash
# The checks that are too long for the gate, with fresh seeds: scripts/soak.sh [PART...]. CONTRIBUTING.md describes the parts.
# It needs what .ci/run needs, and Java 17.
set -euo pipefail
cd "$(dirname "$0")/.."
. scripts/steps.sh

# The parts that only compute run at the lowest priority, beside those that mostly wait. Parts with limits on speed have the machine to themselves.
computing=(sim scorecards fuzz platforms)
waiting=(vulnerabilities crash nemesis torture damage disks conformance releases clients clients-killed frameworks changes mirrors store store-clients migration packages container chart prometheus race)
alone=(counts floods scale hosts zones tests cluster)

step_vulnerabilities() { make vulnerabilities; }
step_scorecards() { CHRONIK_SLOW_BUGS=1 make scorecards TESTFLAGS=-v; }
step_fuzz() { make fuzz FUZZTIME="${FUZZTIME:-10s}"; }

step_platforms() {
  CGO_ENABLED=0 GOOS=darwin GOARCH=arm64 go build ./cmd/... ./chroniktest &&
    CGO_ENABLED=0 GOOS=windows GOARCH=amd64 go build ./cmd/chronikctl ./cmd/chronik-bench ./cmd/chronik-top
}

step_sim() {
  export CHRONIK_FROM=$((RANDOM * 32768 + RANDOM))
  echo "seeds from CHRONIK_FROM=$CHRONIK_FROM"
  make sim TXN_SEEDS="${TXN_SEEDS:-500}"
}

step_crash() { CHRONIK_KILL_TIME=60s go test -count=1 -v -timeout 10m -run '^TestKillNineLosesNothing$' ./tests/crash; }
step_nemesis() { make nemesis ROUNDS="${ROUNDS:-18}"; }
step_torture() { make torture DURATION="${DURATION:-60s}"; }
step_damage() { make damage FAULTS="${FAULTS:-100}" KINDS=; }
step_floods() { go test -tags deploy -count=1 -v -timeout 40m ./tests/floods; }
step_disks() { scripts/need.sh mkfs.ext4=e2fsprogs mkfs.btrfs=btrfs-progs strace && go test -count=1 -v -timeout 30m ./tests/disks; }
step_hosts() { scripts/need.sh strace && CHRONIK_SPEED=1 go test -count=1 -v -timeout 15m -parallel 4 ./tests/hosts; }
step_zones() { CHRONIK_SPEED=1 go test -count=1 -v -timeout 30m -parallel 3 -run '^TestZones' ./tests/zones; }
step_counts() { bench/counts.py; }
step_conformance() { make conformance; }
step_clients() { tests/clients/run.sh python java transactions groups console sasl registry; }
step_clients_killed() { KILLS=only tests/clients/run.sh 3 go python transactions groups apps; }
step_frameworks() { tests/clients/run.sh 3 frameworks; }
step_changes() { tests/clients/run.sh 3 changes; }
step_migration() { tests/clients/run.sh 3 migration; }
step_mirrors() { make test-mirrors; }
step_store() { make test-store; }
step_store_clients() { make test-clients-store; }
step_packages() { tests/deploy/packages/run.sh; }
step_container() { tests/deploy/container/run.sh; }
step_chart() { tests/deploy/chart/run.sh; }
step_prometheus() { tests/deploy/prometheus/run.sh; }
step_race() { make race && go test -count=1 -v -timeout 20m -run '^TestOutsideModule$' ./chroniktest; }

step_scale() {
  local packages failed=0
  mapfile -t packages < <(grep -rl --include='*_test.go' '^func TestScale' internal | sed 's|^|./|; s|/[^/]*$||' | sort -u)
  CHRONIK_SCALE=10 go test -count=1 -timeout 30m -run '^TestScale' "${packages[@]}" || failed=1
  CHRONIK_SCALE_PARTITIONS="${PARTITIONS:-1000}" go test -count=1 -v -timeout 90m ./tests/scale || failed=1
  return "$failed"
}

step_releases() {
  CHRONIK_RELEASES=all make promises
  PREVIOUS_RELEASE=4b1480e tests/cluster/upgrade_test.sh
  PREVIOUS_RELEASE=7ea4ee4f tests/cluster/upgrade_test.sh
  PREVIOUS_RELEASE=9e56dad2 tests/cluster/upgrade_test.sh
  PREVIOUS_RELEASE=06dc712b tests/cluster/upgrade_test.sh
}

# Without the tests that are parts of their own.
step_tests() {
  CHRONIK_SPEED=1 make test-all SKIP='TestOutsideModule|TestKillNineLosesNothing|TestMetadataUnderFaults|TestTorture.*|TestDamageStaysInItsPartition|TestHosts.*|TestZones.*|TestDisks.*|TestSeeds|TestPlaneSeeds|TestEndToEndSeeds'
}

step_cluster() {
  local script scripts=()
  for script in tests/cluster/*_test.sh; do
    [ "${script##*/}" = upgrade_test.sh ] || scripts+=("${script##*/}")
  done
  LIMIT_MS=15000 tests/cluster/run.sh "${scripts[@]}"
}

select_steps "${computing[*]} ${waiting[*]} ${alone[*]}" "$@"
make test-programs build test-tools
export CHRONIK_TEST_TOOLS=$PWD/bin/test
run_beside "${computing[*]}" "${waiting[*]}"
run_steps "${alone[@]}"
report
