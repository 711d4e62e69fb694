package e2e

import "testing"

// standIns returns the scenes that run only under -both, each with the test that covers its feature in the sample.
func standIns() map[string]string {
	return map[string]string{
		"TestDoctor":                         "test/hosts/findings",
		"TestLostHosts/observer":             "TestLostHosts/one_of_three",
		"TestPlain/change_members":           "TestReconfig of pkg/install",
		"TestPlain/cut_off_a_follower":       "TestPlain/cut_off_the_leader",
		"TestPlain/power_cut_during_install": "TestSystemd/interrupted_install",
		"TestPlain/purge":                    "TestSystemd/purge",
		"TestReplace/fixed_members":          "TestIdentity/outdated_inventory",
		"TestSystemd/clients_shut_out":       "TestFailedRollPutsServerBack",
		"TestSystemd/move_data":              "TestDataMove of pkg/install",
		"TestSystemd/reboot":                 "TestSystemd/power_cut",
		"TestSystemd/scheduled_backups":      "TestPlain/scheduled_backups",
		"TestSystemd/upgrade":                "TestFirstVersion of test/hosts/operations",
	}
}

// skipOutsideSample skips a scene that has a stand-in.
func skipOutsideSample(t *testing.T) {
	t.Helper()
	if other := standIns()[t.Name()]; other != "" && !*both {
		t.Skipf("not in the sample, which has %s: run make e2e, or add -both", other)
	}
}
