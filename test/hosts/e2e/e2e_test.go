package e2e

import (
	"flag"
	"os"
	"runtime"
	"testing"

	"github.com/zkctl/zkctl/test/ensemble"
	"github.com/zkctl/zkctl/test/testbed"
)

func TestMain(m *testing.M) {
	if runtime.GOMAXPROCS(0) < 3 { // scenes mostly wait; with two at a time, this package ends long after all others
		_ = flag.Set("test.parallel", "3") // the command line is parsed later, and wins
	}
	os.Exit(ensemble.IntegrationMain(m))
}

// scene is one test that runs on the hosts of a world.
type scene struct {
	name string
	run  func(*testing.T, *world)
}

// play plays scenes one after the other on the same hosts. These boot when the first scene needs them.
func play(t *testing.T, flavour testbed.Flavour, scenes []scene) {
	playOn(t, flavour, 3, false, scenes)
}

// playBare is play with scenes that each begin on hosts without an installation.
func playBare(t *testing.T, flavour testbed.Flavour, hosts int, scenes []scene) {
	playOn(t, flavour, hosts, true, scenes)
}

func playOn(owner *testing.T, flavour testbed.Flavour, hosts int, bare bool, scenes []scene) {
	var w *world
	for _, s := range scenes {
		owner.Run(s.name, func(t *testing.T) {
			if sampled(t); w == nil {
				w = newWorld(owner, flavour, hosts)
			}
			w := w.scene(t)
			if bare {
				w.bare(t)
			}
			s.run(t, w)
		})
	}
}

// onBoth returns the scenes that run with systemd and without it.
func onBoth() []scene {
	return []scene{
		{"install", installFromNothing},
		{"purge", purgeAndSchedule},
		{"scheduled backups", scheduledBackups},
		{"log files", logFiles},
		{"keep connections", keepConnections},
		{"kill the leader", killLeader},
		{"reboot", rebootLeader},
		{"install again", installAgain},
		{"power cut", powerCut},
		{"rolling change", rollingChange},
		{"clients shut out", shutOutClients},
		{"upgrade", upgradeBinary},
		{"interrupted install", interrupted},
		{"uninstall", uninstall},
		{"status", statusWords},
		{"login profile", loginProfile},
		{"move the leader", moveLeader},
		{"change members", changeMembers},
		{"disk full", diskFull},
		{"binary already installed", installWithBinary},
	}
}

func TestPlain(t *testing.T) {
	t.Parallel() // scenes spend most of their time waiting
	play(t, testbed.Plain, append(onBoth(),
		scene{"cut off a follower", cutFollower}, // the network does not depend on systemd
		scene{"cut off the leader", cutLeader},
		scene{"login", logins},
		scene{"bastion", throughBastion},
		scene{"host keys", hostKeys},
		scene{"unreachable host", hostAway},
		scene{"power cut during install", powerCutMidway},
		scene{"port in use", portTaken},
		scene{"foreign data", foreignData},
		scene{"grow from one", growFromOne},
		scene{"change hosts", changeHosts},
		scene{"emptied server", emptiedBesideOneBehind},
		scene{"keep server ids", keepIDs},
		scene{"take over", adopt},
		scene{"backup", backupAndRestore},
		scene{"undo", undoDelete},
		scene{"documentation", documented},
	))
}

func TestSystemd(t *testing.T) {
	t.Parallel()
	play(t, testbed.Systemd, append(onBoth(),
		scene{"sudo", sudoLogin},
		scene{"hung server", hungServer},
		scene{"move data", moveData},
		scene{"own name", ownName},
		scene{"events", whatHappened},
	))
}
