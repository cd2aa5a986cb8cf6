# Chronik: build, run and test. `make` lists the targets.
GO       ?= go
BIN      := bin
VERSION  ?= $(shell git describe --tags --match 'v[0-9]*' --always --abbrev=8 --dirty 2>/dev/null || echo dev)
LDFLAGS  := -w -X github.com/chronik-io/chronik/internal/version.Version=$(VERSION)
BINARIES := chronik-server chronikctl chronik-bench chronik-top
# tests/promises builds earlier releases from git, so it has a target of its own.
PACKAGES  = $(filter-out %/tests/promises,$(shell $(GO) list ./tests/... ./internal/cluster/replica ./internal/server/... ./...))
# The race detector checks every internal package but these, which compute a lot and start no goroutine in a node or tool.
NO_RACE  := %/sim %/txnsim %/consumersim %/sharesim %/mirrorsim %/storesim %/repairsim %/flowsim %/lint %/mutation %/schemagen %/core %/placement
RACE_IN  ?= ./internal/...
RACE      = $(filter-out $(NO_RACE),$(shell $(GO) list $(RACE_IN)))
# The tests that build seeded mistakes into a package; internal/testkit/mutation refuses other names.
SCORECARDS := Scorecard|SeededBugs
SKIPPED   = $(SCORECARDS)$(if $(SKIP),|^($(SKIP))$$)
PREFIX   ?= /usr/local
# Only some shells expand the tilde of PREFIX=~/.local.
DESTINATION = $(DESTDIR)$(if $(filter ~/%,$(firstword $(PREFIX))),$(PREFIX:~/%=$(HOME)/%),$(PREFIX))
TESTFLAGS ?=
GOTEST    = CHRONIK_TEST_TOOLS='$(abspath $(BIN))/test' $(GO) test -count=1 -timeout 20m $(TESTFLAGS)
FUZZTIME ?= 20s
SEEDS    ?= 20000
TXN_SEEDS ?= 1000
ROUNDS   ?= 200
KILLS    ?= 50
FAULTS   ?= 100

# All targets but race compile with the same settings, so that they share Go's build cache. Each other set would compile everything again.
# Compiling is most of a first `make test`. Debug information and the compiler's garbage collection are a third of it, and `make lint` runs vet.
# With -trimpath, clones share the cache too.
export CGO_ENABLED := 0
export GOFLAGS := -trimpath -vet=off -gcflags=all=-dwarf=false '-toolexec=env GOGC=400 GOMEMLIMIT=1GiB' $(shell $(GO) env GOFLAGS)

.DEFAULT_GOAL := help
.PHONY: help build install uninstall dist run test test-all soak scorecards promises goflags test-programs test-tools race lint fuzz fuzz-login vulnerabilities test-clients test-clients-cluster test-clients-store test-cluster test-mirrors test-store conformance conformance-cluster sim sim-consumers sim-shares sim-mirrors sim-store sim-transactions nemesis failover moves gap torture damage bench bench-compare completions manual screens

help: ## list the targets
	@grep -hE '^[a-z-]+:.*## ' $(MAKEFILE_LIST) | awk -F':.*## ' '{printf "  %-20s %s\n", $$1, $$2}'

build: ## the four static binaries in bin/
	@mkdir -p $(BIN)
	$(GO) build -ldflags '$(LDFLAGS)' -o $(BIN)/ $(BINARIES:%=./cmd/%)

# Under sudo it does not build, which would leave files of root in the checkout.
install: $(if $(SUDO_USER),,build) ## programs, manual pages and completions into PREFIX=/usr/local, below DESTDIR if that is set
	@scripts/install.sh install '$(BIN)' '$(DESTINATION)'

uninstall: ## delete what install copied; it keeps data and configuration
	@scripts/install.sh uninstall '$(BIN)' '$(DESTINATION)'

dist: ## archives, deb and rpm packages and checksums in dist/, for all or PLATFORMS='linux/amd64 darwin/arm64'
	scripts/dist.sh '$(VERSION)' $(PLATFORMS)

run: build ## one broker on 127.0.0.1:9092, data in ./chronik-data
	$(BIN)/chronik-server start

# Most tests wait more than they compute, so several packages run at once, the slowest first.
test: test-tools ## the tests, with few rounds of faults
	@$(GOTEST) -short -p 6 $(PACKAGES)

test-all: test-tools ## the same with more rounds, fresh seeds and the examples of the help texts
	@$(GOTEST) -skip '$(SKIPPED)' $(PACKAGES)

soak: ## the long checks, all or PARTS='torture clients'; see CONTRIBUTING.md
	scripts/soak.sh $(PARTS)

scorecards: ## the tests must find every seeded mistake; CHRONIK_SLOW_BUGS=1 adds those that need many seeds
	GOGC=400 $(GOTEST) -timeout 60m -run '$(SCORECARDS)' $(sort $(dir $(shell grep -rlw --include='*_test.go' -e mutation.Run -e mutation.RunOwn ./internal)))

promises: test-tools ## the data and the interfaces of the last release still work
	$(GOTEST) ./tests/promises

goflags:
	@echo "$$GOFLAGS"

test-programs:
	scripts/need.sh curl fish gcc groff kcat tmux zsh

test-tools:
	$(GO) build -ldflags -w -o $(BIN)/test/ ./cmd/...

# By default the detector maps its memory anew for every large allocation, which doubles the time of tests with buffers.
race: test-tools ## the internal packages under the race detector
	@CGO_ENABLED=1 GORACE="clear_shadow_mmap_threshold=268435456 $$GORACE" $(GOTEST) -race -p 3 -skip '$(SKIPPED)' $(RACE)

lint: ## gofmt, go vet, staticcheck; ShellCheck, Ruff and mypy for new scripts; the tests of bench/
	@test -z "$$(gofmt -l $$(git ls-files '*.go'))" || { gofmt -l $$(git ls-files '*.go'); echo 'run gofmt -w on these'; exit 1; }
	$(GO) vet -tags deploy,kafka,seaweed ./...
	GOGC=400 GOMEMLIMIT=4GiB $(GO) run honnef.co/go/tools/cmd/staticcheck@v0.8.2 -tags deploy,kafka,seaweed ./...
	scripts/lint-scripts.sh
	python3 -B -m unittest discover -q -s bench

vulnerabilities: ## known ones in the code that is used; asks vuln.go.dev, or else a dated snapshot of it
	scripts/vulnerabilities.sh

fuzz: ## every fuzz target for FUZZTIME each
	scripts/fuzz.sh $(FUZZTIME)

fuzz-login: ## 10^8 inputs for what is parsed before authentication: PERCENT=n, BATCH=n, TARGETS=...
	scripts/fuzz-login.sh $(TARGETS)

test-clients: build ## real client libraries against a real node
	tests/clients/run.sh

test-clients-cluster: build ## the same on three nodes, also while each of them is killed
	tests/clients/run.sh 3

test-clients-store: build ## real clients against restores and tiered topics; needs Java 17
	tests/clients/run.sh store

test-cluster: build ## shell scripts against real processes, TAP output
	tests/cluster/run.sh

test-mirrors: test-tools ## mirrors from Apache Kafka, with kills on both sides; needs Java 17
	$(GOTEST) -tags kafka -parallel 2 -run '^TestKafka' ./tests/mirror

test-store: test-tools ## the store against SeaweedFS, which it installs from conda-forge
	weed=$$(scripts/need-conda.sh weed seaweedfs=4.18) && export PATH="$$weed:$$PATH" && $(GOTEST) -tags seaweed -p 1 -run '^TestSeaweed' ./internal/remote/objstore/... ./tests/store

conformance: ## every answer compared with those recorded from Apache Kafka
	tests/conformance/run.sh

conformance-cluster: ## the same with a cluster of three, as Kafka's was
	tests/conformance/run.sh 3

sim: sim-consumers sim-shares sim-mirrors sim-store sim-transactions ## the simulators: SEEDS=n
	CHRONIK_SEEDS=$(SEEDS) $(GO) test ./internal/testkit/sim ./internal/testkit/sim/repairsim ./internal/testkit/sim/flowsim -count=1 -timeout 0 -v -run 'TestSeeds|TestPlaneSeeds|TestEndToEndSeeds'

sim-consumers: ## the simulator of consumer groups alone: SEEDS=n
	CHRONIK_SEEDS=$(SEEDS) GOGC=800 $(GO) test ./internal/testkit/sim/consumersim -count=1 -timeout 0 -v -run 'TestSeeds'

sim-shares: ## the simulators of share partitions and share groups alone: SEEDS=n
	CHRONIK_SEEDS=$(SEEDS) GOGC=800 $(GO) test ./internal/testkit/sim/sharesim ./internal/coordinator/group/share -count=1 -timeout 0 -v -run 'TestSeeds'

sim-mirrors: ## the simulator of mirrors alone: SEEDS=n
	CHRONIK_SEEDS=$(SEEDS) GOGC=800 $(GO) test ./internal/testkit/sim/mirrorsim -count=1 -timeout 0 -v -run 'TestSeeds'

sim-store: ## the simulator of tiered storage and backups alone: SEEDS=n
	CHRONIK_SEEDS=$(SEEDS) GOGC=800 $(GO) test ./internal/testkit/sim/storesim -count=1 -timeout 0 -v -run 'TestSeeds'

sim-transactions: ## the simulator of transactions alone: TXN_SEEDS=n
	CHRONIK_SEEDS=$(TXN_SEEDS) GOGC=800 $(GO) test ./internal/testkit/sim/txnsim -count=1 -timeout 0 -v -run 'TestSeeds'

nemesis: ## three processes killed and stopped under metadata changes: ROUNDS=n, CHRONIK_SEED=n
	CHRONIK_NEMESIS_ROUNDS=$(ROUNDS) $(GO) test ./tests/nemesis -count=1 -timeout 0 -v -run 'TestMetadataUnderFaults'

failover: ## time without an acknowledged change when the controller is killed: KILLS=n
	CHRONIK_NEMESIS_KILLS=$(KILLS) $(GO) test ./tests/nemesis -count=1 -timeout 0 -v -run 'TestFailover'

moves: ## coordinators of groups and leaders of idempotent producers' partitions killed: KILLS=n in each part
	CHRONIK_FAILOVER_KILLS=$(KILLS) $(GO) test ./tests/failover -count=1 -timeout 0 -v

torture: ## three processes, their network and disks damaged under checked load: FAULTS=n or DURATION=10m, SEED=n
	$(if $(DURATION),CHRONIK_TORTURE_TIME=$(DURATION),CHRONIK_TORTURE_FAULTS=$(FAULTS)) $(if $(SEED),CHRONIK_SEED=$(SEED)) \
	    $(GO) test ./tests/torture -count=1 -timeout 0 -v -run 'TestTorture'

damage: ## bits flipped in segments and the WAL, the remedy that status names, and a restart: FAULTS=n, SEED=n, KINDS=regexp
	CHRONIK_TORTURE_FAULTS=$(FAULTS) CHRONIK_TORTURE_KINDS='$(KINDS)' $(if $(SEED),CHRONIK_SEED=$(SEED)) \
	    $(GO) test ./tests/torture -count=1 -timeout 0 -v -run '^TestDamageStaysInItsPartition$$'

gap: ## time without an ack at acks=all when a broker is killed, stopped or shut down: KILLS=n, KINDS=kill-broker,..., CALM=seconds before each
	CHRONIK_GAP_KILLS=$(KILLS) CHRONIK_GAP_FAULTS=$(KINDS) CHRONIK_GAP_CALM=$(CALM) $(GO) test ./tests/nemesis -count=1 -timeout 0 -v -run 'TestGap'

bench: build ## the micro-benchmarks of the storage and metadata packages, and the start of chroniktest
	$(GO) test -run '^$$' -bench . -benchtime 1s ./internal/storage/wal ./internal/storage/partition ./internal/meta/metalog ./internal/meta/metadata ./chroniktest

bench-compare: ## Chronik beside Apache Kafka, three nodes each, into docs/reference/performance.md: ARGS='--rounds 3'
	bench/run.sh $(ARGS)

completions: build ## regenerate completions/
	scripts/completions.sh

screens: build ## draw the screens of chronik-top in docs/screens from a recording
	scripts/screens.sh

manual: ## write man/ and docs/reference/commands.md from the help texts
	$(GO) test ./man ./cmd/chronik-server -run TestManual -update
