# zkctl: `make help` lists the targets.
SHELL    := /bin/bash
COMMIT   ?= $(shell git rev-parse --short=12 HEAD 2>/dev/null)
# The number is in the source. A build between releases also names its commit.
NUMBER   := $(shell sed -n 's/^var version = "\(.*\)"$$/\1/p' cmd/zkctl/main.go)
VERSION  ?= $(NUMBER)$(addprefix +,$(if $(filter %-dev,$(NUMBER)),$(shell git describe --always --exclude='*' --dirty=.dirty --abbrev=12 2>/dev/null)))
SOURCE_DATE_EPOCH ?= $(shell git log -1 --format=%ct 2>/dev/null || date +%s)
DATE     ?= $(shell date -u -d @$(SOURCE_DATE_EPOCH) +'%Y-%m-%d %H:%M UTC')
LDFLAGS  := -s -w -X 'main.version=$(VERSION)' -X 'main.commit=$(COMMIT)' -X 'main.date=$(DATE)'
# The name default.pgo would make each test of cmd/zkctl compile all packages again. PGO=off builds without it.
PGO      ?= cmd/zkctl/server.pgo
SYSTEMS  ?= linux darwin
ARCHS    ?= amd64 arm64
DIST     ?= dist

export CGO_ENABLED ?= 0
# The program, the linters and the tests then use the same compiled packages. All are linked without debug information.
export GOFLAGS := -trimpath -gcflags=all=-dwarf=false $(GOFLAGS)
# Compilers and linters are faster with less garbage collection. Tests run without it.
FAST := GOGC=400
TESTFLAGS := -exec 'env -u GOGC' -vet=off -count=1

# The commands of the suites, and the defaults of DURATION, SEEDS and the like, are in tools/runner/suites.go.
# $(call runner,COMMAND,TARGETS) makes the targets after the runner has hashed the source.
runner = bin/test/runner $(1) -prepare 'make --no-print-directory $(2)' $(if $(SEED),-seed '$(SEED)') \
  $(if $(RECORD),-record='$(RECORD)') $(if $(PKGS),-packages '$(PKGS)')
# Suites with all their cases test the program as it is released. The tiers save the time to compile it twice.
RELEASED := test-binary TEST_PGO=$(PGO)
ALL_DEPS := test-deps ZKCTL_TEST_TIER=all

.PHONY: help build package demo check test test-deps race lint bench golden cover clean

help: ## list the targets
	@awk -F':.*## ' '/^[a-z0-9-]+:.*## /{printf "  %-17s %s\n", $$1, $$2}' $(MAKEFILE_LIST)

build: ## bin/zkctl, static and stamped with its version
	$(FAST) go build -trimpath -pgo=$(PGO) -ldflags "$(LDFLAGS)" -o bin/zkctl ./cmd/zkctl

package: ## dist/: archives for each of SYSTEMS and ARCHS, deb, rpm and container image for Linux; one commit gives the same bytes anywhere
	@$(FAST) VERSION='$(VERSION)' PGO='$(PGO)' LDFLAGS="$(LDFLAGS)" SOURCE_DATE_EPOCH='$(SOURCE_DATE_EPOCH)' SYSTEMS='$(SYSTEMS)' ARCHS='$(ARCHS)' DIST='$(DIST)' tools/package.sh

.PHONY: cross
cross: ## check that zkctl builds for macOS, for each of ARCHS
	for arch in $(ARCHS); do GOOS=darwin GOARCH=$$arch $(FAST) go build -gcflags="all=-N -l -dwarf=false" -ldflags="-s -w" -o /dev/null ./cmd/zkctl || exit; done

demo: build ## a three-server ensemble on this machine
	bin/zkctl install -i inventory/local.yaml --yes

# The tests of these packages start servers or try every crash point. The tiers run them.
SLOW := /pkg/(install|install/transport|server|server/(pipeline|quorum|storage))$$

check: lint ## lint and the quick tests; run it before each commit
	go test -short -vet=off -p 4 $$(go list ./cmd/zkctl/internal/... ./pkg/... ./internal/... ./inventory/... ./templates/... ./test/layout ./test/manual | grep -Ev '$(SLOW)')

test: runner ## the tests that need only Go: no root, and nothing is installed
	@echo "More tests, as root on Debian: make verify (what a change concerns), make qualify (everything; hours)."
	@$(call runner,test,test-binary)

.PHONY: test-integration test-sample verify qualify test-status test-all test-binary runner
test-integration: runner ## what make test leaves out: hosts, Apache's servers, other clients, Kerberos, the browser (root on Debian)
	@$(call runner,integration,test-deps test-binary)

test-sample: runner ## cases that test-integration has left out, for MINUTES (4) or up to CASES; the commit or SEED chooses them from SUITES (root on Debian)
	@$(call runner,sample,test-deps test-binary) $(if $(MINUTES),-minutes '$(MINUTES)') $(if $(CASES),-cases '$(CASES)') $(SUITES)

verify: runner ## lint, and the suites that the change since BASE concerns; 15 minutes (root on Debian)
	@$(call runner,verify,test-deps test-binary) $(if $(BASE),-base '$(BASE)')

qualify: runner ## all suites, or SUITES, with every case; continues after an interruption; 15 hours or more on two cores (root on Debian)
	@$(call runner,qualify,$(ALL_DEPS) $(RELEASED)) $(SUITES)

test-status: runner ## for each suite: passed, flaky, failed, stale or never run
	@bin/test/runner status

test-all: runner ## like qualify, but from the beginning and without recording (root on Debian)
	@$(call runner,run,$(ALL_DEPS) $(RELEASED)) -name all $(SUITES)

runner: bin/test/runner
bin/test/runner: tools/runner $(wildcard tools/runner/*.go)
	@CGO_ENABLED=0 $(FAST) go build -buildvcs=false -ldflags '-s -w' -o bin/test/ ./tools/runner

# All packages test the same program, which is linked once.
test-binary:
	CGO_ENABLED=0 $(FAST) go build $(if $(TEST_PGO),-pgo=$(TEST_PGO)) -ldflags '-s -w' -o bin/test/ ./cmd/zkctl

test-deps: ## install the Debian packages that the integration tier needs (root)
	@bash test/deps.sh

.PHONY: test-jars
test-jars: test-deps ## download the Java programs of the integration tier now, and not during its tests
	ZKCTL_TEST_TIER=integration $(FAST) go test $(TESTFLAGS) -p 1 -timeout 30m -run '^TestJars$$' $$(grep -rl --include='*_test.go' '^func TestJars(' ./test | xargs dirname)

.PHONY: race-packages race-servers
race: runner ## the packages, and servers under kills, under the race detector (root on Debian)
	@$(call runner,run,test-deps test-binary) -name race race-packages race-servers

race-packages race-servers: runner
	@$(call runner,run,test-deps test-binary) -name $@ $@

# golangci-lint leaves out the lines that this commit had.
LINT_SINCE := bddf668
# golangci-lint contains staticcheck, so with one module and the same flags it is compiled once.
BUILD_LINTER := $(FAST) go build -modfile=tools/golangci/go.mod -buildvcs=false -gcflags='github.com/...=-N -l -dwarf=false' -ldflags='-s -w' -o bin/

lint: ## gofmt, vet, staticcheck; golangci-lint on code that is new since bddf668
	@files=$$(gofmt -l cmd internal pkg inventory templates test tools); [ -z "$$files" ] || { echo "gofmt would change:"; echo "$$files"; exit 1; }
	$(FAST) go vet ./...
	$(BUILD_LINTER) honnef.co/go/tools/cmd/staticcheck
	$(FAST) bin/staticcheck ./...
	@if git cat-file -e '$(LINT_SINCE)^{commit}' 2>/dev/null; then $(MAKE) --no-print-directory lint-new; \
	else echo "golangci-lint is skipped: the history has no commit $(LINT_SINCE); clone the whole repository"; fi

.PHONY: lint-new
lint-new:
	$(BUILD_LINTER) github.com/golangci/golangci-lint/v2/cmd/golangci-lint
	$(FAST) bin/golangci-lint run --allow-parallel-runners --issues-exit-code=0 --show-stats=false --output.json.path=bin/lint.json
	go run ./tools/lint $(LINT_SINCE) bin/lint.json

# Each of these targets runs the suite of its name with all cases, and the suites in WITH_name.
ON_DEBIAN := e2e nemesis undo migration operations operators findings host-faults applications vm faults stability matrix mutants
WITH_e2e          := lifecycle maintenance
WITH_operations   := upgrades reconfigs
WITH_applications := speed
WITH_matrix       := curator
.PHONY: $(ON_DEBIAN) checker soak simulate fuzz
$(ON_DEBIAN): runner
	$(if $(filter-out busy slow-link snapshots,$(CASE)),$(error CASE=$(CASE) is unknown: use busy, slow-link or snapshots))
	@$(call runner,run,$(ALL_DEPS) $(RELEASED)) -v -name $@ $@ $(WITH_$@)

checker soak simulate fuzz: runner
	@$(call runner,run,$(RELEASED)) -v -name $@ $(@:simulate=simulation)

e2e: ## end to end on real hosts in network namespaces (root)
checker: ## linearizability under leader kills and partitions, for DURATION (60s); 200 restarts in place
nemesis: ## hosts that lose power, network, disk space and the right time under clients, for DURATION (10m; root) on HOSTS (3) booted by INIT (plain)
undo: ## delete 100,000 znodes on real hosts under load, find the delete and undo it within a minute (root)
migration: ## adopt, migrate, reboot and go back under load, for each layout and release of Apache ZooKeeper (root)
operations: ## install, remove, upgrade, restore, migrate and others, each interrupted in five ways (root), on hosts booted by INIT (plain)
operators: ## random commands, old inventories and failing hosts for two ensembles, for SEEDS (10; root), and a fifth as many each with migrations, with logins and with sick hosts
soak: ## changing values, sessions, watches and leaders for DURATION (1h): do memory, goroutines, files and disk use level off?
findings: ## each finding of zkctl doctor: cause it on hosts, run the commands that it suggests (root)
host-faults: ## faults from public reports on hosts: zkctl must name the cause, or be right that it does no harm (root)
applications: ## Kafka, HBase, Dubbo, ClickHouse, Patroni and Flink through operations and failures; speed beside Apache ZooKeeper (root)
vm: ## a real kernel under qemu: SELinux, firewalld and fapolicyd; CUTS (20) power cuts on ext4 and XFS; steps of the clock (root); EMULATE=1 avoids KVM
faults: ## one of three or five servers loses power, freezes, or has a bad link or a hung disk (root)
stability: ## no election for DURATION (3m; root) in CASE: busy, slow-link or snapshots; without it, in each
simulate: ## whole ensembles on a clock, network and disks that fail, for SEEDS (2000)
matrix: ## every mixture with servers of Apache's 3.4, 3.8 and 3.9, each release since 3.4.6, and Curator's tests; about two hours
mutants: ## break the code on purpose, one way after the other: do the tests notice?
fuzz: ## each fuzz target for FUZZTIME (5s)

bench: ## Go benchmarks, then docs/reference/benchmarks.md: zkctl compared with Apache ZooKeeper and etcd, about 25 minutes for the page on a quiet machine
	go test -run '^$$' -bench . -benchmem ./pkg/...
	go run ./tools/bench -docs docs/reference

.PHONY: pgo
pgo: ## record the profile with which build and package optimize; run it after changes to the server's hot paths
	tools/pgo.sh cmd/zkctl/server.pgo

.PHONY: vulncheck
vulncheck: ## known vulnerabilities in the code that zkctl calls (needs the network)
	go run golang.org/x/vuln/cmd/govulncheck@v1.11.0 ./cmd/zkctl

golden: export ZKCTL_TEST_TIER := integration
golden: ## rewrite the golden files and docs/reference from what the code does now; read the diff
	go test ./templates ./cmd/zkctl $(patsubst %/testdata/golden,./%,$(wildcard cmd/zkctl/internal/*/testdata/golden cmd/zkctl/internal/cmd/*/testdata/golden)) -update
	go test ./test/manual -update
	go test ./pkg/server/zab -rewrite
	go test ./test/server/conformance -update # needs Java, and Maven for 3.9

cover: runner ## statement coverage of make test, without what runs in installed or started copies of zkctl
	rm -rf bin/cover && mkdir bin/cover
	@$(call runner,test,test-binary) -name cover -- -timeout 40m -coverpkg=./cmd/...,./pkg/...,./internal/...,./inventory/...,./templates/... -test.gocoverdir='$(CURDIR)/bin/cover'
	go tool covdata textfmt -i bin/cover -o coverage.out && go tool cover -func=coverage.out | tail -1

clean: ## remove what the targets made
	rm -rf bin dist coverage.out

.PHONY: api api-add
api: ## the two promises: what the user docs show keeps working, and what a release stored still opens
	go test -count=1 -run '^TestReleased' ./test/released ./cmd/zkctl ./pkg/install/internal/apache/migrate \
	  ./internal/notice ./pkg/install/internal/host/maintain ./pkg/install/internal/spec

api-add: ## on main: add what is new to the lists of make api; to break an item on purpose, delete its line and put the upgrade step into CHANGELOG.md
	go test -count=1 -run '^TestReleased' ./test/released ./cmd/zkctl -args -released.add
