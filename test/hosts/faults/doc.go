// Package faults applies things that went wrong on other people's hosts to a
// running ensemble, and checks what zkctl says about them. The faults come from
// public reports and not from the findings of doctor, so they can show a finding
// that is missing.
//
// If status and doctor are content, their prediction must hold: the scheduled
// jobs run, and the ensemble survives the restart of each server and the reboot
// of each host. Otherwise the first finding must name the cause, and its advice
// must lead back to HEALTHY.
//
// Each fault is a case of test/sample, and the fixture checks its promises for
// the commands of the advice. All faults, or one:
//
//	make host-faults
//	ZKCTL_TEST_TIER=all go test -v ./test/hosts/faults -run 'TestFaults/no-inodes' -transcript
//
// To read the code, start with faults_test.go (what happens for each fault),
// then table_test.go (the faults) and prediction_test.go.
package faults
