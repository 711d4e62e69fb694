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
# $(call runner,COMMAND,TARGETS) makes the targets once the runner has accepted its command line.
runner = bin/test/runner $(1) -prepare 'make --no-print-directory $(2)' $(if $(SEED),-seed '$(SEED)') \
  $(if $(PKGS),-packages '$(PKGS)')
# FULL=1 runs all cases of a suite, and not only those whose turn it is.
ifdef FULL
export ZKCTL_TEST_FULL := 1
endif
# Whole suites test the program as it is released. The tiers save the time to compile it twice.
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

test: runner ## the quick tests, or those of PKGS; they need only Go: no root, and nothing is installed
	@echo "More tests, as root on Debian: make verify (what a change concerns), make qualify (everything; hours)."
	@$(call runner,test,test-binary)

.PHONY: test-integration test-sample verify qualify test-status test-all test-binary runner
test-integration: runner ## what make test leaves out: hosts, Apache's servers, other clients, Kerberos, the browser (root on Debian)
	@$(call runner,integration,test-deps test-binary)

test-sample: runner ## cases that test-integration has left out, for MINUTES (4) or up to CASES; the commit or SEED chooses them from SUITES (root on Debian)
	@$(call runner,sample,test-deps test-binary) $(if $(MINUTES),-minutes '$(MINUTES)') $(if $(CASES),-cases '$(CASES)') $(SUITES)

verify: runner ## lint, and the suites that the change since BASE concerns; 15 minutes (root on Debian)
	@$(call runner,verify,test-deps test-binary) $(if $(BASE),-base '$(BASE)')

qualify: runner ## all suites, or SUITES, on one commit, for hours; continues after an interruption, and with RESUME=yes after a fix (root on Debian)
	@$(call runner,qualify,$(ALL_DEPS) $(RELEASED)) $(if $(RESUME),-resume '$(RESUME)') $(SUITES)

test-status: runner ## the report of the last make qualify, and how many commits came after it
	@bin/test/runner status

test-all: runner ## the same suites, or SUITES, on the files as they are and without a report; FULL=1 runs all their cases (root on Debian)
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

race: runner ## the packages under the race detector (root on Debian)
	@$(call runner,run,test-deps test-binary) -name race race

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

# Each of these targets runs the suite of its name, and prints the output of its tests.
ON_DEBIAN := e2e operations findings migration operators vm matrix applications curator faults nemesis undo mutants
ANYWHERE  := checker soak simulation fuzz
.PHONY: $(ON_DEBIAN) $(ANYWHERE)
$(ON_DEBIAN): runner
	@$(call runner,run,$(ALL_DEPS) $(RELEASED)) -v -name $@ $@

$(ANYWHERE): runner
	@$(call runner,run,$(RELEASED)) -v -name $@ $@

e2e: ## end to end on real hosts in network namespaces (root)
operations: ## install, remove, upgrade, restore, migrate and others, each interrupted by a fault (root)
findings: ## cause each finding of zkctl doctor, and faults from public reports; run the commands that it suggests (root)
migration: ## adopt, migrate, reboot and go back under load, for layouts and releases of Apache ZooKeeper (root)
operators: ## random commands, old inventories and failing hosts for two ensembles: one seed of each kind, or as many as SEEDS says (root)
vm: ## a real kernel under qemu: SELinux, firewalld and fapolicyd; CUTS (4) power cuts on ext4 and XFS; steps of the clock (root); EMULATE=1 avoids KVM
matrix: ## mixtures with servers of Apache's 3.4, 3.8 and 3.9, and its releases since 3.4.6
applications: ## Kafka, HBase, Dubbo, ClickHouse, Patroni and Flink through operations and failures; with FULL=1, their speed too (root)
curator: ## Curator's own tests of its recipes
faults: ## a server loses power, freezes, or has a bad link or a hung disk; slow ones cause no election for DURATION (1m; root)
nemesis: ## hosts that lose power, network, disk space and the right time under clients, for DURATION (4m; root) on HOSTS (3) booted by INIT (plain)
undo: ## delete 100,000 znodes on real hosts under load, find the delete and undo it within a minute (root)
mutants: ## break the code on purpose, one way after the other: do the tests notice?
checker: ## linearizability under leader kills and partitions, for DURATION (30s); 100 restarts in place
soak: ## changing values, sessions, watches and leaders for DURATION (30m): do memory, goroutines, files and disk use level off?
simulation: ## whole ensembles on a clock, network and disks that fail, for SEEDS (2000)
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

cover: runner ## statement coverage of the basic tier, without what runs in installed or started copies of zkctl
	rm -rf bin/cover && mkdir bin/cover
	@$(call runner,test,test-binary) -packages './...' -name cover -- -timeout 40m -coverpkg=./cmd/...,./pkg/...,./internal/...,./inventory/...,./templates/... -test.gocoverdir='$(CURDIR)/bin/cover'
	go tool covdata textfmt -i bin/cover -o coverage.out && go tool cover -func=coverage.out | tail -1

clean: ## remove what the targets made
	rm -rf bin dist coverage.out

.PHONY: api api-add
api: ## the two promises: what the user docs show keeps working, and what a release stored still opens
	go test -count=1 -run '^TestReleased' ./test/released ./cmd/zkctl ./pkg/install/internal/apache/migrate \
	  ./internal/notice ./pkg/install/internal/host/maintain ./pkg/install/internal/spec

api-add: ## on main: add what is new to the lists of make api; to break an item on purpose, delete its line and put the upgrade step into CHANGELOG.md
	go test -count=1 -run '^TestReleased' ./test/released ./cmd/zkctl -args -released.add
