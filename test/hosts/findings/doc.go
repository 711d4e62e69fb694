// Package findings causes each finding of zkctl doctor on real hosts, and runs
// the commands that the finding suggests.
//
// Servers run on the hosts of test/testbed, and the operator's machine is one
// of these hosts. The faults happen one after the other to the same ensemble.
// zkctl doctor must have the expected findings and no others. Then the test
// repairs what the advice asks a person to repair, types the commands, and
// waits until doctor has no finding.
//
// Each fault is a case of test/sample, and the fixture checks its promises for
// each operation. All faults, or some of them:
//
//	make findings
//	ZKCTL_TEST_TIER=all go test -v ./test/hosts/findings -run 'TestFindings/disk-full' -transcript
//	ZKCTL_TEST_TIER=all go test -v ./test/hosts/findings -run 'TestApache/3.9'
//
// To read the code, start with findings_test.go (what happens for each fault),
// then faults_test.go (the table) and world_test.go (the ensemble).
package findings
