package e2e

import (
	"slices"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/test/sample"
	"github.com/zkctl/zkctl/test/testbed"
)

// sampled marks a test or a scene as a case, and skips it unless it has its turn. Most cases are left to the samples.
func sampled(t *testing.T) {
	t.Helper()
	always := []string{
		"TestPlain/install", "TestPlain/status", "TestPlain/undo", "TestSystemd/install",
		"TestDocumentation/README", "TestDocumentation/install_page", "TestLocalDemo", "TestInventoryFaults", "TestInventorySources",
	}
	long := []string{
		"TestHealth/own_operations", "TestNetworks/ufw", "TestSSHAlone", "TestOpenSSH", "TestOpenSSHAlone", "TestPlanOnSlowLink",
		"TestPausesDuringMaintenance", "TestToolSets/uutils_beside_GNU", "TestToolSets/sudo-rs_with_a_password",
	}
	includes := func(name string) bool { return strings.HasPrefix(t.Name()+"/", name+"/") }
	if slices.ContainsFunc(long, includes) {
		sample.Long(t)
	} else {
		sample.Case(t, slices.ContainsFunc(always, includes))
	}
	isLast := func(name string) bool { return strings.HasSuffix("/"+t.Name(), "/"+name) }
	for _, group := range alternatives() {
		if i := slices.IndexFunc(group, isLast); i >= 0 && !sample.Full() && i != turn(group[0], len(group)) {
			t.Skip("it has its turn with another seed: set " + sample.FullVariable + "=1")
		}
	}
}

// alternatives returns groups of expensive cases, by the ends of their names. A run has one case of each group.
// The case for a bug that only real hosts can show belongs in none.
func alternatives() [][]string {
	return [][]string{
		{"TestSSHAlone", "own_operations", "TestOpenSSH"},
		{"TestSecureRunningEnsemble", "TestManagedTLS"},
		{"busybox_beside_bash", "uutils_beside_GNU", "sudo-rs_with_a_password"},
		{"hung", "hung_without_systemd"},
		{"outdated_inventory", "disks_not_mounted"},
		{"wrong_address", "TestSecondOperatorReplacesMachine"},
		{"default_settings", "secure_settings"},
		{"restore_on_rebuilt_hosts", "two_of_five"},
		{"one_of_three", "observer"},
		{"preferred_leader", "balance"},

		{"change_hosts", "change_members"},
		{"keep_server_ids", "shared_machine", "TestMaintenanceOfApache"},
		{"upgrade", "uninstall"},
		{"rolling_change", "move_the_leader"},
		{"clients_shut_out", "move_data"},
		{"backup", "emptied_server"},
		{"disk_full", "interrupted_install", "power_cut_during_install"},

		{"killed_after_turns", "killed_during_turns", "interrupted_after_turns", "interrupted_during_turns"},
		{"voter_dies_before_the_stop", "voter_dies_after_the_stop", "voter_dies_during_the_command", "voter_dies_during_the_reboot", "voter_dies_during_the_start"},
		{"failed_command", "host_does_not_return"},
		{"command_hangs", "command_left_running"},

		{"TestGivenUpServersStop/plain", "TestGivenUpServersStop/TLS_and_logins", "TestGivenUpServersStop/not_standalone"},
		{"TestHostsReturnWithReconfig/standalone", "TestHostsReturnWithReconfig/leader"},
		{"TestSecondOperator/want", "TestSecondOperator/need"},
	}
}

// turn is [sample.Turn] with the same answer for four seeds in a row. In these, a case meets each release of Debian with each
// init system.
func turn(name string, n int) int { return sample.Turn(name, 4*n) / 4 }

// hasTurn reports whether a case for both init systems runs with this one.
func hasTurn(flavour testbed.Flavour, name string) bool {
	return sample.Full() || (sample.Turn(name, 4) < 2) == (flavour == testbed.Systemd)
}
