package main

import (
	"slices"
	"time"
)

// A suite is a row of the table.
type suite struct {
	name string
	tier tier
	load load
	// time is how long the whole suite takes on two cores, and fixed how long its part in the integration tier does.
	// A heavy suite has another one beside it. For a busy one that shares the machine, it is half of its CPU time.
	time, fixed time.Duration

	// about has the folders whose code it tests, without their tests; "." is every file. Its own packages, the test
	// helpers that they import, go.mod and go.sum always count.
	about []string
	// always makes verify run it even if the change is in none of its inputs.
	always bool

	packages       []string // as for go test; a pattern that begins with ! takes packages out again
	run, skip      string   // as for go test; skip names only top-level tests
	split          string   // a package whose tests, which mostly wait, are shared by two processes
	concurrentOnly bool     // only the packages that have any sign of concurrency
	fuzz           bool     // each fuzz target is a job
	command        string   // a shell command instead of go test

	// The rest applies when the suite runs whole. ${WORK} is a folder that lasts until the suite has ended.
	flags, env    []string
	variables     []string // NAME=DEFAULT for ${NAME}; ${NAME/5} is a fifth of it
	before, after string   // shell commands: before the first job, and after each
}

// A tier is the first one that runs a suite.
type tier int

const (
	basic       tier = iota // make test
	integration             // make test-integration
	all                     // the suite has no fixed part: it runs whole or not at all
)

// variable returns the value of ZKCTL_TEST_TIER.
func (t tier) variable() string { return [...]string{"", "integration", "all"}[t] }

// A load says what can run beside a job.
type load int

const (
	busy    load = iota // it computes, so the times of such suites add up
	heavy               // it runs many JVMs or hosts at once
	waiting             // it leaves the CPU to the others
	alone               // it needs a quiet machine, or takes all of it; in a tier it counts as busy
)

// isShort reports whether verify runs a suite whole. A short suite must need only the packages of the integration tier.
func (s suite) isShort() bool { return s.time <= 2*time.Minute }

const second, minute = time.Second, time.Minute

// serverSide and installerSide return the folders of the two sides. A suite of one side does not go stale through the
// other. The suite smoke sees whether the two still fit together.
func serverSide() []string {
	return []string{"pkg/server", "cmd/zkctl/internal/cmd/server"}
}

func installerSide() []string {
	return []string{"pkg/install", "pkg/doctor", "inventory", "templates", "cmd/zkctl/internal/cmd/setup", "cmd/zkctl/internal/hostrun"}
}

// withCommon adds the folders that both sides use.
func withCommon(side []string, more ...string) []string {
	return slices.Concat(side, more, []string{"internal", "pkg/client", "pkg/four-letter", "pkg/textfile"})
}

// product returns the folders from which zkctl is built.
func product() []string { return []string{"cmd", "pkg", "internal", "inventory", "templates"} }

// suites returns the table. Suites start in this order, so the long ones come first, and the short ones fill the gaps at
// the end. Those that run alone wait until all before them have ended.
func suites() []suite {
	lint := suite{name: "lint", tier: all, load: alone, time: 90 * second, about: []string{"."}, always: true, command: "make --no-print-directory lint"}
	// Fuzzing comes early, because the fix for what it finds makes most other results stale.
	fuzz := suite{name: "fuzz", tier: all, load: alone, time: 11 * minute, about: product(), packages: []string{"./..."}, fuzz: true, run: "^$",
		flags: []string{"-fuzztime=${FUZZTIME}", "-fuzzminimizetime=10x"}, variables: []string{"FUZZTIME=5s"}, env: []string{tierVariable + "=integration"}}
	return slices.Concat([]suite{lint, fuzz}, hostSuites(), serverSuites(), quickSuites(), campaigns())
}

// hostSuites returns the suites that operate ensembles on hosts.
func hostSuites() []suite {
	installer := withCommon(installerSide(), "pkg/authority", "pkg/backup", "pkg/configfile", "pkg/program", "pkg/purge",
		"cmd/zkctl/internal/cmd/observe", "cmd/zkctl/internal/health", "cmd/zkctl/internal/target")
	// The two longest packages are three suites each, so that a failure does not require all their cases to run again.
	const lifecycleTests, maintenanceTests = "^TestPlain$|^TestSystemd$", "Maintenance"
	e2e := func(s suite) suite {
		s.tier, s.load, s.packages = integration, heavy, []string{"test/hosts/e2e"}
		s.about = append(slices.Clone(installer), "cmd/zkctl/internal/cmd/data")
		return s
	}
	const reconfigTests, upgradeTests = "TestReconfigs", "TestMigrations|TestFirstVersion"
	operations := func(s suite) suite {
		s.tier, s.load, s.about, s.packages = integration, heavy, installer, []string{"test/hosts/operations"}
		s.flags, s.variables = []string{"-operations.init=${INIT}"}, []string{"INIT=plain"}
		return s
	}
	return []suite{
		{name: "smoke", tier: all, load: heavy, time: 30 * second, about: product(), always: true,
			packages: []string{"test/hosts/e2e"}, run: "^TestPlain$/^install$"},
		e2e(suite{name: "e2e", time: 17 * minute, fixed: minute, skip: lifecycleTests + "|" + maintenanceTests}),
		e2e(suite{name: "lifecycle", time: 14 * minute, fixed: 3 * minute, run: lifecycleTests}),
		e2e(suite{name: "maintenance", time: 14 * minute, fixed: 5 * second, run: maintenanceTests}),
		operations(suite{name: "operations", time: 20 * minute, fixed: 2 * minute, skip: reconfigTests + "|" + upgradeTests}),
		operations(suite{name: "upgrades", time: 17 * minute, fixed: 5 * second, run: upgradeTests}),
		operations(suite{name: "reconfigs", time: 8 * minute, fixed: 5 * second, run: reconfigTests}),
		{name: "migration", tier: integration, load: heavy, time: 35 * minute, fixed: 2 * minute, about: installer,
			packages: []string{"test/hosts/migration", "test/apachebed/..."}, split: "test/hosts/migration"},
		{name: "findings", tier: integration, load: heavy, time: 25 * minute, fixed: 2 * minute,
			about: append(slices.Clone(installer), "pkg/server/condition"), packages: []string{"test/hosts/findings"}},
		{name: "operators", tier: integration, load: heavy, time: 25 * minute, fixed: 5 * second, about: installer,
			packages: []string{"test/hosts/operators"}, variables: []string{"SEEDS=10"},
			flags: []string{"-operators.seeds=${SEEDS}", "-operators.adopted=${SEEDS/5}", "-operators.secured=${SEEDS/5}", "-operators.bad=${SEEDS/5}"}},
		{name: "host-faults", tier: integration, load: heavy, time: 15 * minute, fixed: 90 * second, about: installer,
			packages: []string{"test/hosts/faults"}},
		{name: "promises", tier: integration, load: heavy, time: 8 * minute, fixed: 4 * minute, about: installer,
			packages: []string{"test/hosts/promises/...", "test/internal/..."}},
		{name: "vm", tier: all, load: heavy, time: 35 * minute, about: append(slices.Clone(installer), "pkg/server/storage", "pkg/server/session"),
			packages: []string{"test/hosts/vm"}, before: "bash test/deps.sh qemu-system-x86 mmdebstrap xfsprogs",
			flags: []string{"-vm", "-vm.cuts=${CUTS}"}, variables: []string{"CUTS=20"}},
	}
}

// matrixTests are the tests of test/server/interop whose ticks are so short that all their cases need a quiet machine.
const matrixTests = "TestMixedEnsembles|TestLearners|TestDataDirectories|TestRollingMigration|TestRejoinMixed|TestPastOfApache|" +
	"TestSessionKinds|TestAlternating|TestFuzzySync|TestReleases"

// serverSuites returns the suites that run servers as processes.
func serverSuites() []suite {
	server := withCommon(serverSide())
	return []suite{
		{name: "soak", tier: integration, load: waiting, time: 62 * minute, fixed: 15 * second, about: server, packages: []string{"test/server/soak"},
			flags: []string{"-soak.duration=${DURATION}", "-soak.rounds=60", "-soak.scale=20"}, variables: []string{"DURATION=1h"}},
		{name: "interop", tier: integration, time: 6 * minute, fixed: 4 * minute, about: server,
			packages: []string{"test/server/interop"}, skip: matrixTests, split: "test/server/interop"},
		{name: "applications", tier: integration, load: heavy, time: 20 * minute, fixed: minute, about: server,
			packages: []string{"test/server/applications"}, skip: "^TestSpeed$", flags: []string{"-parallel=2"}},
		{name: "faults", tier: integration, load: heavy, time: 5 * minute, fixed: 30 * second, about: server,
			packages: []string{"test/hosts/halfdead"}, skip: "^TestStability$", flags: []string{"-parallel=4"}},
		{name: "nemesis", tier: integration, load: heavy, time: 12 * minute, fixed: minute, about: append(slices.Clone(server), "tools/datejumps"),
			packages: []string{"test/server/checker"}, run: "^TestNemesis$",
			before: "go run ./tools/datejumps -o '${WORK}/zkctl'", env: []string{binaryVariable + "=${WORK}/zkctl"},
			flags:     []string{"-nemesis.duration=${DURATION}", "-nemesis.hosts=${HOSTS}", "-nemesis.init=${INIT}"},
			variables: []string{"DURATION=10m", "HOSTS=3", "INIT=plain"}},
		{name: "mistakes", tier: integration, load: heavy, time: 4 * minute, fixed: minute, about: server, packages: []string{"test/server/mistakes"}},
		{name: "kerberos", tier: integration, load: heavy, time: minute, fixed: minute, about: server, packages: []string{"test/server/kerberos"}},
		{name: "overload", tier: integration, load: heavy, time: minute, fixed: minute, about: server, packages: []string{"test/server/overload"}},
		{name: "small-disks", tier: integration, load: heavy, time: 4 * minute, fixed: minute, about: append(slices.Clone(server), "pkg/purge"),
			packages: []string{"test/server/smalldisk"}},
		{name: "memory", tier: integration, load: heavy, time: 6 * minute, fixed: minute, about: server, packages: []string{"test/server/memory"}},
		{name: "packages", tier: integration, load: heavy, time: 7 * minute, fixed: 30 * second, packages: []string{"test/shipped/packages"},
			about: []string{"Makefile", "LICENSE", "tools/package.sh", "tools/image.sh", "tools/licenses.sh", "tools/nfpm", "tools/nfpm.yaml", "cmd/zkctl/main.go", "cmd/zkctl/internal/cmd/meta", "pkg/program",
				"internal/temporary"}},
	}
}

// quickSuites returns the suites of make test.
func quickSuites() []suite {
	server, both := withCommon(serverSide()), withCommon(slices.Concat(serverSide(), installerSide()))
	core := withCommon([]string{"pkg/server"}, "pkg/purge")
	return []suite{
		{name: "commands", time: 2 * minute, fixed: 2 * minute, about: product(), packages: []string{"cmd/..."}},
		{name: "installer", time: 12 * minute, fixed: 210 * second, about: withCommon(installerSide(), "pkg/authority", "pkg/backup", "pkg/program"),
			packages: []string{"pkg/install", "pkg/install/transport", "pkg/install/...", "pkg/doctor/...", "inventory/...", "templates/..."}, split: "pkg/install"},
		{name: "simulation", time: 4 * minute, fixed: 40 * second, about: append(slices.Clone(core), "pkg/install/safety"), packages: []string{"test/server/simulation/..."},
			flags: []string{"-simulation.seeds=${SEEDS}"}, variables: []string{"SEEDS=2000"}},
		{name: "storage", time: 4 * minute, fixed: 40 * second, about: core, packages: []string{"pkg/server/storage/...", "pkg/server/inspect"}},
		{name: "checker", load: heavy, time: 10 * minute, fixed: 90 * second, about: server, packages: []string{"test/server/checker"}, skip: "^TestNemesis$",
			flags: []string{"-checker.duration=${DURATION}", "-checker.restarts=200"}, variables: []string{"DURATION=60s"}},
		{name: "clients", time: 8 * minute, fixed: minute, packages: []string{"test/cli/..."},
			about: append(slices.Clone(server), "cmd/zkctl/internal", "pkg/bench", "pkg/clients", "pkg/doctor", "pkg/recipes", "pkg/shell", "pkg/support", "pkg/top")},
		{name: "ensembles", time: 3 * minute, fixed: minute, about: server,
			packages: []string{"test/ensemble", "test/server/conformance", "test/server/restart", "test/server/access", "test/server/page"}},
		{name: "server", time: minute, fixed: minute, about: core,
			packages: []string{"pkg/server", "pkg/server/quorum", "pkg/server/pipeline", "pkg/server/...", "!pkg/server/storage/...", "!pkg/server/inspect"}},
		{name: "released", time: 30 * second, fixed: 30 * second, about: product(), packages: []string{"test/released/..."}},
		{name: "libraries", time: 30 * second, fixed: 30 * second, about: both,
			packages: []string{"internal/...", "pkg/...", "!pkg/server/...", "!pkg/install/...", "!pkg/doctor/..."}},
		{name: "layout", time: 20 * second, fixed: 20 * second, about: []string{"."}, always: true,
			packages: []string{"test/layout", "test/manual", "test/shipped/monitoring", "test/shipped/options", "tools/..."}},
		{name: "helpers", time: 20 * second, fixed: 20 * second, about: []string{"test/deps.sh"},
			packages: []string{"test/freeport", "test/harness", "test/need", "test/sample", "test/testbed/..."}},
	}
}

// campaigns returns the suites that only run whole, and those that need a quiet machine.
func campaigns() []suite {
	server := withCommon(serverSide())
	const raceBuild = "CGO_ENABLED=1 GOGC=400 go build -race -ldflags '-s -w' -o '${WORK}/zkctl' ./cmd/zkctl"
	return []suite{
		{name: "race-packages", tier: all, time: 6 * minute, about: product(), concurrentOnly: true, split: "pkg/install",
			packages: []string{"pkg/install", "pkg/install/transport", "pkg/server", "pkg/server/quorum", "pkg/...", "internal/...", "inventory/...", "templates/..."},
			before:   raceBuild, // or else the first jobs would each compile the same packages
			flags:    []string{"-race", "-short"}, env: []string{"CGO_ENABLED=1", "GORACE=atexit_sleep_ms=0", tierVariable + "=integration"}},
		{name: "race-servers", tier: all, load: heavy, time: 3 * minute, about: server,
			packages: []string{"test/server/checker"}, skip: "TestNemesis|TestRegistersOnThree|TestKilledInRestart",
			before: raceBuild, env: []string{binaryVariable + "=${WORK}/zkctl", "GORACE=log_path=${WORK}/race", tierVariable + "=integration"},
			after: `for log in '${WORK}'/race.*; do [ ! -e "$log" ] || { cat "$log"; exit 1; }; done`},
		{name: "cross", tier: all, time: 20 * second, about: append(product(), "Makefile"),
			command: "make --no-print-directory cross ARCHS='${ARCHS}'", variables: []string{"ARCHS=amd64 arm64"}},
		{name: "undo", tier: all, load: alone, time: 3 * minute, about: withCommon(nil, "cmd/zkctl/internal/cmd/data", "pkg/shell", "pkg/server/storage", "pkg/server/tree"),
			packages: []string{"test/hosts/e2e"}, run: "^TestPlain$/^undo$", flags: []string{"-undo.znodes=100000"}},
		{name: "matrix", tier: integration, load: alone, time: 90 * minute, fixed: 90 * second, about: server,
			packages: []string{"test/server/interop"}, run: matrixTests},
		{name: "curator", tier: all, load: alone, time: 10 * minute, about: server, packages: []string{"test/server/curator"}, flags: []string{"-parallel=4"}},
		{name: "speed", tier: all, load: alone, time: 10 * minute, about: server, packages: []string{"test/server/applications"}, run: "^TestSpeed$",
			flags: []string{"-applications.rounds=${ROUNDS}"}, variables: []string{"ROUNDS=2"}},
		{name: "stability", tier: all, load: alone, time: 13 * minute, about: server, packages: []string{"test/hosts/halfdead"}, run: "^TestStability$/${CASE}",
			flags: []string{"-stability.duration=${DURATION}"}, variables: []string{"DURATION=3m", "CASE="}},
		{name: "mutants", tier: all, load: alone, time: 20 * minute, about: withCommon([]string{"pkg/server"}),
			packages: []string{"tools/mutants", "pkg/server/...", "pkg/purge", "test/server/simulation"}, // those whose tests must notice
			command:  "go run ./tools/mutants -done '${WORK}/done'"},
	}
}
