// Package findings causes faults on real hosts, asks zkctl doctor, and follows
// its advice until nothing is wrong.
//
// A fault with a code must have exactly the expected findings, and each code of
// doctor has such a fault. Other faults come from public reports, so they can
// show a finding that is missing. Either the first finding names their cause, or
// status and doctor are content. Then their prediction must hold: the jobs run,
// and the ensemble survives restarts and a reboot.
//
// The faults of a group share hosts as long as doctor finds nothing after the
// repair. Otherwise the next one gets a copy of a new ensemble. The fixture checks
// its promises around the commands of the advice.
//
// The seed decides which of the rotating faults run, and which release of Apache
// ZooKeeper gets a fault. ZKCTL_TEST_FULL=1 runs all. For all faults, or some:
//
//	make findings
//	ZKCTL_TEST_TIER=all go test -v ./test/hosts/findings -run 'TestFindings/.*/no-inodes' -transcript
//	ZKCTL_TEST_TIER=all ZKCTL_TEST_FULL=1 go test -v ./test/hosts/findings -run 'TestApache/3.9'
//
// To read the code, start with findings_test.go (what happens for each fault),
// then table_test.go (the faults) and world_test.go (the ensemble).
package findings
