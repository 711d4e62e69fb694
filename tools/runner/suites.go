package main

import "slices"

// A suite is a row of the table. The report of the last qualification has the time of each.
type suite struct {
	name      string
	load      load
	wholeOnly bool // it has no fixed part in the integration tier
	// share is n if the fixed part has only every nth test. The seed chooses which.
	share int
	// ignores has the folders of the product after whose change verify leaves the suite out.
	ignores []string

	packages       []string // as for go test; a pattern that begins with ! takes packages out again
	run, skip      string   // as for go test; skip names only top-level tests
	split          string   // a package whose tests, which mostly wait, are shared by two processes
	concurrentOnly bool     // only the packages that have any sign of concurrency
	fuzz           bool     // each fuzz target is a job
	command        string   // a shell command instead of go test

	// The rest applies when the suite runs whole. ${WORK} is a folder that lasts until the suite has passed.
	flags, env    []string
	variables     []string // NAME=DEFAULT for ${NAME}
	before, after string   // shell commands: before the first job, and after each
}

// A tier says which cases the tests run.
type tier int

const (
	basic       tier = iota // make test
	integration             // make test-integration
	all                     // whole suites
)

// variable returns the value of ZKCTL_TEST_TIER.
func (t tier) variable() string { return [...]string{"", "integration", "all"}[t] }

// A load says how many jobs of a suite fill two cores. Whole suites run one after the other.
type load int

const (
	light   load = iota // four: they compile, link and wait
	heavy               // two: each computes, or runs several servers
	alone               // one; in a tier it counts as heavy
	waiting             // it leaves the processor to the others, and runs beside them
)

// suites returns the table, in the order in which suites start.
func suites() []suite {
	return slices.Concat(hostSuites(), serverSuites(), packageSuites(), campaigns())
}

// quickTests returns what make test runs. To compile the tests of all packages takes twice as long as make build, so
// it has the commands, the installer and the core of the server. The integration tier runs the rest.
func quickTests() suite {
	return suite{name: "test", packages: []string{"cmd/zkctl", "pkg/install", "pkg/server", "pkg/server/storage",
		"pkg/server/quorum", "pkg/server/pipeline", "pkg/server/zab", "pkg/server/tree", "pkg/server/session", "pkg/server/config",
		"pkg/purge", "inventory", "templates", "test/layout", "test/manual"},
		skip: "TestEveryCrash|TestEveryOperation|TestEveryStep|TestEveryLength|TestEveryBit|TestDiskFullAtEveryByte|" +
			"TestInstallOverSSH|TestOutputsMaskTheSameKeys|TestOutdatedEngine"}
}

// installerSide returns the folders that do not concern a running server.
func installerSide() []string {
	return []string{"pkg/install", "inventory", "templates", "cmd/zkctl/internal/cmd/setup", "cmd/zkctl/internal/hostrun"}
}

// protocolSide returns the folders of the server that only its own suites examine.
func protocolSide() []string {
	return []string{"pkg/server/zab", "pkg/server/quorum", "pkg/server/pipeline", "pkg/server/tree", "pkg/server/session"}
}

// hostSuites returns the suites that operate ensembles on hosts. Each runs several cases at once by itself.
func hostSuites() []suite {
	onHosts := func(s suite) suite {
		s.load, s.ignores = alone, protocolSide()
		return s
	}
	return []suite{
		{name: "e2e", load: alone, packages: []string{"test/hosts/e2e"}},
		onHosts(suite{name: "operations", packages: []string{"test/hosts/operations"}}),
		onHosts(suite{name: "findings", packages: []string{"test/hosts/findings"}}),
		onHosts(suite{name: "migration", packages: []string{"test/hosts/migration", "test/apachebed/..."}}),
		onHosts(suite{name: "promises", share: 2, packages: []string{"test/hosts/promises", "test/internal/...", "test/testbed/..."}}),
		onHosts(suite{name: "operators", packages: []string{"test/hosts/operators"},
			flags: []string{"-operators.seeds=${SEEDS}"}, variables: []string{"SEEDS=0"}}),
		{name: "vm", wholeOnly: true, load: alone, packages: []string{"test/hosts/vm"}, before: "bash test/deps.sh qemu-system-x86 mmdebstrap xfsprogs",
			flags: []string{"-vm", "-vm.cuts=${CUTS}"}, variables: []string{"CUTS=4"}},
	}
}

// matrixTests are the tests of test/server/interop whose ticks are so short that all their cases need a quiet machine.
const matrixTests = "TestMixedEnsembles|TestLearners|TestDataDirectories|TestRollingMigration|TestRejoinMixed|TestPastOfApache|" +
	"TestSessionKinds|TestAlternating|TestFuzzySync|TestReleases"

// serverSuites returns the suites that run servers as processes.
func serverSuites() []suite {
	table := []suite{
		{name: "interop", share: 6, load: heavy, packages: []string{"test/server/interop"}, skip: matrixTests, split: "test/server/interop"},
		{name: "matrix", share: 5, load: alone, packages: []string{"test/server/interop"}, run: matrixTests},
		{name: "applications", share: 2, load: alone, packages: []string{"test/server/applications"},
			flags: []string{"-parallel=2", "-applications.rounds=${ROUNDS}"}, variables: []string{"ROUNDS=2"}},
		{name: "curator", load: alone, packages: []string{"test/server/curator"}, flags: []string{"-parallel=4"}},
		{name: "limits", share: 3, load: heavy, packages: []string{"test/server/memory", "test/server/smalldisk", "test/server/overload"}},
		{name: "ensembles", share: 3, load: heavy, packages: []string{"test/server/mistakes", "test/ensemble", "test/server/conformance",
			"test/server/restart", "test/server/access", "test/server/page", "test/server/kerberos"}},
		{name: "faults", share: 2, load: alone, packages: []string{"test/hosts/halfdead"},
			flags: []string{"-parallel=4", "-stability.duration=${DURATION}"}, variables: []string{"DURATION=1m"}},
		{name: "checker", share: 2, load: alone, packages: []string{"test/server/checker"}, skip: "^TestNemesis$",
			flags: []string{"-checker.duration=${DURATION}", "-checker.restarts=100"}, variables: []string{"DURATION=30s"}},
		{name: "nemesis", load: alone, packages: []string{"test/server/checker"}, run: "^TestNemesis$",
			before: "go run ./tools/datejumps -o '${WORK}/zkctl'", env: []string{binaryVariable + "=${WORK}/zkctl"},
			flags:     []string{"-nemesis.duration=${DURATION}", "-nemesis.hosts=${HOSTS}", "-nemesis.init=${INIT}"},
			variables: []string{"DURATION=4m", "HOSTS=3", "INIT=plain"}},
		{name: "soak", load: waiting, packages: []string{"test/server/soak"},
			flags: []string{"-soak.duration=${DURATION}", "-soak.rounds=60", "-soak.scale=20"}, variables: []string{"DURATION=30m"}},
	}
	for i := range table {
		table[i].ignores = installerSide()
	}
	return table
}

// packageSuites returns the suites with the tests beside the code, and those of the commands.
func packageSuites() []suite {
	return []suite{
		{name: "commands", ignores: protocolSide(), packages: []string{"cmd/...", "test/released/..."}},
		{name: "clients", share: 3, ignores: installerSide(), packages: []string{"test/cli/..."}},
		{name: "installer", ignores: protocolSide(), split: "pkg/install",
			packages: []string{"pkg/install", "pkg/install/transport", "pkg/install/...", "pkg/doctor/...", "inventory/...", "templates/..."}},
		{name: "simulation", share: 2, load: alone, ignores: installerSide(), packages: []string{"test/server/simulation/..."},
			flags: []string{"-simulation.seeds=${SEEDS}"}, variables: []string{"SEEDS=2000"}},
		{name: "server", ignores: installerSide(), packages: []string{"pkg/server/storage", "pkg/server", "pkg/server/quorum", "pkg/server/..."}},
		{name: "libraries", packages: []string{"internal/...", "pkg/...", "!pkg/server/...", "!pkg/install/...", "!pkg/doctor/..."}},
		{name: "layout", packages: []string{"test/layout", "test/manual"}},
		{name: "tools", ignores: []string{"pkg/install"}, packages: []string{"test/shipped/...", "tools/...",
			"test/freeport", "test/harness", "test/need", "test/sample"}},
	}
}

// campaigns returns the suites that only run whole.
func campaigns() []suite {
	const raceBuild = "CGO_ENABLED=1 GOGC=400 go build -race -ldflags '-s -w' -o '${WORK}/zkctl' ./cmd/zkctl"
	return []suite{
		{name: "lint", wholeOnly: true, load: alone, command: "make --no-print-directory lint"},
		{name: "cross", wholeOnly: true, load: alone, command: "make --no-print-directory cross"},
		{name: "race", wholeOnly: true, concurrentOnly: true, split: "pkg/install",
			packages: []string{"pkg/install", "pkg/install/transport", "pkg/server", "pkg/server/quorum", "pkg/...", "internal/...", "inventory/...", "templates/..."},
			before:   "CGO_ENABLED=1 GOGC=400 go build -race ./pkg/install ./pkg/server", // or else the first jobs would each compile the same packages
			flags:    []string{"-race", "-short"}, env: []string{"CGO_ENABLED=1", "GORACE=atexit_sleep_ms=0", tierVariable + "=integration"}},
		{name: "race-servers", wholeOnly: true, load: alone,
			packages: []string{"test/server/checker"}, skip: "TestNemesis|TestRegistersOnThree|TestKilledInRestart",
			before: raceBuild, env: []string{binaryVariable + "=${WORK}/zkctl", "GORACE=log_path=${WORK}/race", tierVariable + "=integration"},
			after: `for log in '${WORK}'/race.*; do [ ! -e "$log" ] || { cat "$log"; rm "$log"; exit 1; }; done`},
		{name: "undo", wholeOnly: true, load: alone, packages: []string{"test/hosts/e2e"}, run: "^TestPlain$/^undo$", flags: []string{"-undo.znodes=100000"}},
		{name: "mutants", wholeOnly: true, load: alone, command: "go run ./tools/mutants -done '${WORK}/done'"},
		{name: "fuzz", wholeOnly: true, load: heavy, packages: []string{"./..."}, fuzz: true, run: "^$", env: []string{tierVariable + "=integration"},
			flags: []string{"-fuzztime=${FUZZTIME}", "-fuzzminimizetime=10x", "-parallel=1"}, variables: []string{"FUZZTIME=5s"}},
	}
}
