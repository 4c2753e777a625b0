# Run `make` to list the targets. Each target installs its own prerequisites with .ci/setup.

# A tag v1.0.0 is the version 1.0.0.
VERSION := $(patsubst v%,%,$(shell git -c safe.directory='*' describe --tags --always --dirty 2>/dev/null || echo unknown))

# .cache/go has the version of Go that .ci/setup pins, unless that is the machine's own.
export PATH := $(CURDIR)/.cache/go/bin:$(PATH):/usr/local/go/bin
export GOTOOLCHAIN := local

# Tests that build programs use the same flags, so that each package is compiled only once.
export CGO_ENABLED := 0
export GOFLAGS := -trimpath -buildvcs=false
BUILD := go build -ldflags "-s -w -X main.version=$(VERSION)"
# The timeout only catches tests that hang. `make lint` runs go vet, and linking is faster without symbols.
TEST := go test -timeout 1h -vet=off -ldflags=-s

.DEFAULT_GOAL := help
.PHONY: help build install package release keep repository lint demo chaos fuzz bench setup clean
.PHONY: test in-real-time in-virtual-time test-unit test-race test-pure test-importer test-e2e
.PHONY: test-world test-scenarios test-schedules
.PHONY: test-long long-world long-e2e long-race long-arm long-searches long-bare test-release overlay simulator search replay

help: ## list the targets
	@awk -F ':.*## ' '/^[a-z0-9-]+:.*## / {printf "  make %-12s %s\n", $$1, $$2}' $(MAKEFILE_LIST)

build: ## build bin/vipd and bin/vipctl, static
	@.ci/setup build
	$(BUILD) -o bin/ ./cmd/vipd ./cmd/vipctl

# Packages use PREFIX=/usr. The unit and sysusers files go to systemd's directories regardless of PREFIX.
PREFIX ?= /usr/local
install: build ## install programs, unit, manual pages and completions below DESTDIR, in PREFIX (/usr/local)
	packaging/install "$(DESTDIR)" "$(PREFIX)"

package: build ## build the .deb and the .rpm in bin/
	@.ci/setup package
	rm -f bin/*.deb bin/*.rpm
	packaging/build "$(VERSION)" "$$(go env GOARCH)" bin bin

# 32-bit programs run on every Raspberry Pi.
ARCHS := amd64 arm64 arm
release: build ## build bin/release: packages, archives and an image of VERSION (1.0.0) for all architectures
	@.ci/setup release
	@[ "$(SKIP_VULNCHECK)" = 1 ] || .ci/vulncheck || \
		{ echo "release: the vulnerability check did not pass; SKIP_VULNCHECK=1 overrides it" >&2; exit 1; }
	for arch in $(ARCHS); do GOARCH=$$arch GOARM=6 $(BUILD) -o bin/linux-$$arch/ ./cmd/vipd ./cmd/vipctl || exit 1; done
	packaging/release "$(VERSION)" $(ARCHS)

FROZEN = $(sort $(dir $(shell git -c safe.directory='*' grep --untracked -l 'func Test.*OfFormerReleases' -- '*_test.go')))
keep: ## add the missing fixtures of formats and names, which later versions are tested against; replaces none
	@.ci/setup build
	VIPD_KEEP=1 $(TEST) -count=1 -run 'OfFormerReleases$$' $(FROZEN:%=./%)
	@git -c safe.directory='*' status --short --untracked-files -- '*/testdata/released/*'

# The URL at which the package repository is served. vipd has no public repository yet.
URL := http://localhost:8000
REPOSITORY := bin/repository
repository: ## add bin/release to the apt and dnf repositories in REPOSITORY (bin/repository), signed with KEY
	@.ci/setup repository
	@packaging/repository "$(REPOSITORY)" "$(URL)" $(KEY)

# The end-to-end tests run alone. Even work at idle priority can fail them, because some hypervisors pause a virtual machine
# that keeps all its CPUs busy.
test: ## run all but the long tests; those that need root are skipped without it, unless CI=true
	@$(MAKE) --no-print-directory test-unit
	@$(MAKE) --no-print-directory test-e2e

# Two lanes run in parallel. The tests in virtual time get the CPU time that those in real time leave.
test-unit: ## test the packages, with the race detector, and clusters in virtual time
	@.ci/setup test
	@$(MAKE) --no-print-directory -j4 --output-sync=target in-real-time in-virtual-time

in-real-time:
	@$(MAKE) --no-print-directory test-race
	@$(MAKE) --no-print-directory test-importer

in-virtual-time:
	@chrt --idle 0 $(MAKE) --no-print-directory test-world test-pure

# These packages are pure functions and searches, or run on one thread in virtual time. The race detector makes them
# ten times slower, so only test-long uses it on them.
WORLD := cluster/internal/world
PURE := cluster/core/promise cluster/core/link cluster/control/placement cluster/core/state cluster/spec cluster/migrate
IMPORTER := cmd/vipctl/importer
PACKAGES = $(shell PATH="$(PATH)" go list ./...)
UNIT = $(filter-out vipd/e2e vipd/e2e/%,$(PACKAGES))

# The race detector needs cgo, and by default makes every test binary sleep for a second at exit.
RACE := CGO_ENABLED=1 GORACE=atexit_sleep_ms=100 $(TEST) -race

test-race:
	$(RACE) -p 3 -parallel 8 -skip '^TestLong' $(filter-out $(addprefix vipd/,$(WORLD) $(PURE) $(IMPORTER)),$(UNIT))

test-pure:
	$(TEST) -p 2 -parallel 8 -skip '^TestLong' $(PURE:%=./%)

# One of these tests runs keepalived with hundreds of instances, which can stall a CPU for seconds. No test in real time may
# run beside it.
test-importer:
	$(TEST) -parallel 8 ./$(IMPORTER)

# With the overlay, a seed determines a whole simulated run.
OVERLAY := -overlay .cache/overlay/overlay.json
overlay:
	@.ci/setup build
	@$(WORLD)/overlay/generate .cache/overlay

# The simulator's tests run as a program of their own, because `go test` would hide their progress and statistics.
SIMULATE := cd $(WORLD) && "$(CURDIR)/.cache/world.test" -world.exact -test.timeout 1h
simulator: overlay
	$(TEST) $(OVERLAY) -c -o .cache/world.test ./$(WORLD)

SEARCH := ^Test(RandomFaults|InterruptedCommands|AdversaryWithRandomFaults|PredictionsComeTrue|StatusMatchesReality|PairsOfEvents|ChaosThenFreeze)$$

# The simulator uses one thread, so its two halves run in parallel.
test-world: test-scenarios test-schedules

test-scenarios: simulator
	$(SIMULATE) -test.skip '^TestLong|^TestEveryday|$(SEARCH)'

test-schedules: simulator
	$(SIMULATE) -test.run '^TestEveryday|$(SEARCH)'

# Scenarios mostly wait, so several run in parallel. Real-time priority keeps the daemons and probes on schedule.
# Each probe needs a fifth of a core, so more scenarios would starve keepalived and the kernel on a 2-core machine.
E2E := VIPD_BIN=$(CURDIR)/bin $(TEST) -count=1

# These tests run alone, because they need a task of ordinary priority to be on time, and the real-time processes of
# parallel scenarios can starve such a task for 200 ms. The first three time planned moves of an IPv6 address, which Linux
# finishes adding in a worker. In the last, vipd's helper process must remove an address before the successor adds it.
RUN_ALONE := ^Test(Planned|Checks|Together|FlushedFirewall)$$

SLOWEST_FIRST := . systemd vrrp kernel clouds web routed bonds chaos demo lab ...

test-e2e: package ## test whole clusters in network namespaces and virtual machines
	@.ci/setup test
	@.ci/build-former $(notdir $(wildcard e2e/testdata/upgrade/*)) >/dev/null
	$(E2E) -run '$(RUN_ALONE)' -parallel 1 ./e2e
	$(E2E) -skip '^TestLong|$(RUN_ALONE)' -p 4 -parallel 3 $(SLOWEST_FIRST:%=./e2e/%)

test-release: ## test installation, upgrade, downgrade and removal on systemd hosts (needs root; part of test-long)
	@.ci/setup long
	$(E2E) -run TestLongRelease -v ./e2e/systemd

# Tests named TestLong... are too slow for `make test`. Each part is a target of its own, and all run even if one fails.
test-long: ## run the slow tests: large clusters, exhaustive searches, the guides, a bare Debian (needs root; hours)
	@$(MAKE) --no-print-directory -j1 --keep-going long-world long-e2e long-race long-arm long-searches long-bare

long-world: simulator
	$(SIMULATE) -test.run '^TestLong'

# The packages run one at a time, because a test of the fence can stall a CPU for longer than vipd's watchdog allows.
long-e2e: package
	@.ci/setup long
	$(E2E) -run '^TestLong' -p 1 -timeout 3h $(filter-out vipd/$(WORLD) vipd/cluster/core/promise,$(PACKAGES))

long-race: overlay
	@.ci/setup test
	$(RACE) $(OVERLAY) -timeout 3h -skip '^TestLong' ./$(WORLD) -world.exact
	$(RACE) -skip '^TestLong' $(PURE:%=./%) ./$(IMPORTER)

long-arm:
	@.ci/setup long
	GOARCH=arm GOARM=6 $(TEST) -exec qemu-arm-static ./$(WORLD) -run 'IsolatedHolder|FormerReleases'

long-searches:
	@.ci/setup test
	$(TEST) ./$(IMPORTER) -run Grammar -grammar.for=5m
	$(TEST) -timeout 3h -run . ./cluster/core/promise -clusters 2000

# This follows the README on a bare Debian.
long-bare:
	@.ci/setup test
	.ci/bare demo test

lint: ## check format, layout and common mistakes
	@.ci/setup build
	.ci/lint

demo: ## show a failover on a cluster in network namespaces; KEEP=1 leaves it running (needs root)
	@[ "$$(id -u)" = 0 ] || { echo "make demo creates network namespaces; run it as root" >&2; exit 1; }
	@.ci/setup demo
	@$(MAKE) --no-print-directory build
	$(BUILD) -o bin/demo ./e2e/demo
	@VIPD_BIN=$(CURDIR)/bin $(if $(KEEP),KEEP=$(KEEP)) bin/demo

# Open-ended searches for bugs. FOR and FUZZTIME are Go durations.
FOR ?= 10m
SEED ?= 0
FUZZTIME ?= 30s

search: simulator ## play new random seeds in the simulator for FOR (10m) in each search, starting from SEED if set
	$(SIMULATE) -test.timeout 0 -test.run '$(SEARCH)' -world.for=$(FOR) -world.seed=$(SEED)

replay: simulator ## repeat the simulated scenario RUN with SEED, and print its journal; a failure prints this command
	export WORLD_LOG=$${WORLD_LOG:-1}; $(SIMULATE) -test.v -test.run '$(RUN)' -world.seed=$(SEED)

chaos: ## try to cause split brain with random faults on real daemons, for FOR (10m); SEED repeats the faults; needs root
	@[ "$$(id -u)" = 0 ] || { echo "make chaos creates network namespaces; run it as root" >&2; exit 1; }
	@.ci/setup demo
	@$(MAKE) --no-print-directory build
	$(BUILD) -o bin/chaos ./e2e/chaos
	VIPD_BIN=$(CURDIR)/bin bin/chaos -for $(FOR) -seed $(SEED)

fuzz: ## run every fuzz target for FUZZTIME (30s) each
	@.ci/setup build
	.ci/fuzz $(FUZZTIME)

# The hosts' files must be on a disk, or writes and memory pressure cannot be measured. On Debian 13, /tmp is in memory.
BENCH := TMPDIR=/var/tmp VIPD_BIN=$(CURDIR)/bin bin/bench

# PRODUCTS and FAULTS select single cells, by the names in docs/measurements.md. The page is then left alone.
bench: ## measure vipd beside keepalived and Pacemaker, and write docs/measurements.md (needs root; about half an hour)
	@[ "$$(id -u)" = 0 ] || { echo "make bench creates network namespaces: run it as root" >&2; exit 1; }
	@.ci/setup bench
	@$(MAKE) --no-print-directory build
	$(BUILD) -o bin/bench ./e2e/bench
	$(BENCH) run $(if $(RESUME),-resume) -products "$(PRODUCTS)" -faults "$(FAULTS)"

setup: ## install the prerequisites of all targets
	@.ci/setup long

clean: ## remove build output, but keep the downloads in .cache
	rm -rf bin
