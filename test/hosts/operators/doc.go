// Package operators plays a team of operators who type zkctl commands at two
// ensembles on the hosts of test/testbed. A seed chooses the hosts of the
// ensembles, the commands, the inventory for each command, and the faults.
// Writers run all the time. After every step the test checks that
//
//   - no acknowledged write is lost, unless a confirmed command said so;
//   - any quorum of the voters has the history of these writes, unless the data of one of them began later;
//   - the command did not touch the other ensemble;
//   - HEALTHY is true.
//
// The commands run through test/internal/fixture, which also checks its promises for each operation. At the end all
// faults are repaired, and both ensembles must serve again.
//
// The integration tier runs no seed by itself. Without flags there are four long cases: one seed of each kind, which
// follows from the commit. Seeds that flags ask for always run. Many of them, or one
// with all output:
//
//	make operators SEEDS=200
//	go test -v ./test/hosts/operators -operators.first 113 -operators.seeds 1 -transcript
//
// To read the code, start with
//
//	operators_test.go  flags, and the run of a seed
//	setup_test.go      where the ensembles are; world_test.go what the test knows about them
//	steps_test.go      which step is next
//	commands_test.go   what operators type; advice_test.go what doctor makes them type
//	faults_test.go     what happens to hosts, and which faults can be survived
//	typing_test.go     gives a command to the fixture, and notes which writes it gave up
//	writers_test.go    a writer for each ensemble and host, and the ledger of their writes
//	checks_test.go     lost writes and HEALTHY; untouched_test.go the other ensemble
//	history_test.go    the history on any quorum, and its exceptions
//	baddays_test.go    the seeds from 250001, with sick hosts, given-up hosts and ways back
//	secrets_test.go    the seeds from 500001, with TLS and logins; disasters_test.go their hosts with older data
//	migrate_test.go    the seeds from 1000001, which begin with Apache ZooKeeper
//	repair_test.go     the end of a seed
package operators
