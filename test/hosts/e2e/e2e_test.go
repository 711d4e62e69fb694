package e2e

import (
	"flag"
	"os"
	"runtime"
	"testing"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/test/ensemble"
	"github.com/zkctl/zkctl/test/testbed"
)

func TestMain(m *testing.M) {
	if runtime.GOMAXPROCS(0) < 4 { // a case waits for about half of its time
		_ = flag.Set("test.parallel", "4") // the command line is parsed later, and wins
	}
	os.Exit(ensemble.IntegrationMain(m))
}

// A scene is a case with hosts of its own.
type scene struct {
	name  string
	run   func(*testing.T, *world)
	hosts int // the number of bare hosts with which it begins, or installed
}

// installed stands for three hosts with a healthy ensemble. Its inventory is the default one, and [world.inv].
const installed = 0

// play plays scenes beside each other, and beside other cases.
func play(t *testing.T, flavour testbed.Flavour, scenes ...scene) {
	t.Helper()
	for _, s := range scenes {
		t.Run(s.name, func(t *testing.T) { s.run(t, boot(t, flavour, s.hosts)) })
	}
}

// inTurn returns those of some scenes for both init systems that run with this one.
func inTurn(flavour testbed.Flavour, scenes ...scene) []scene {
	return lists.Filter(scenes, func(s scene) bool { return hasTurn(flavour, s.name) })
}

// onEither returns the scenes that run with systemd or without it. The long ones are first.
func onEither() []scene {
	return []scene{
		{"scheduled backups", scheduledBackups, installed},
		{"keep connections", keepConnections, 3},
		{"purge", purgeAndSchedule, 3},
		{"change members", changeMembers, installed},
		{"upgrade", upgradeBinary, installed},
		{"uninstall", uninstall, 3},
		{"clients shut out", shutOutClients, installed},
		{"rolling change", rollingChange, installed},
		{"move the leader", moveLeader, installed},
		{"disk full", diskFull, 3},
		{"interrupted install", interrupted, 3},
		{"sudo", sudoLogin, 3},
		{"power cut", powerCut, 3},
		{"install again", installAgain, installed},
		{"binary already installed", installWithBinary, 3},
		{"kill the leader", killLeader, installed},
		{"reboot", rebootLeader, installed},
	}
}

func TestPlain(t *testing.T) {
	t.Parallel()
	play(t, testbed.Plain, append(inTurn(testbed.Plain, onEither()...), []scene{
		{"install", installFromNothing, 3},
		{"status", statusWords, installed},
		{"undo", undoDelete, installed},
		{"change hosts", changeHosts, installed},
		{"keep server ids", keepIDs, 3},
		{"backup", backupAndRestore, installed},
		{"unreachable host", hostAway, 3},
		{"emptied server", emptiedBesideOneBehind, installed},
		{"power cut during install", powerCutMidway, 3},
		{"cut off", cutOff, 3},
		{"bastion", throughBastion, 3},
		{"sudo password", sudoPassword, 3},
		{"password", passwordLogin, 3},
		{"nobody to ask", nobodyToAsk, 3},
		{"agent", agentLogin, 3},
		{"passphrase", passphraseLogin, 3},
		{"host keys", hostKeys, 3},
		{"take over", adopt, 1},
		{"port in use", portTaken, 3},
		{"foreign data", foreignData, 3},
	}...)...)
}

func TestSystemd(t *testing.T) {
	t.Parallel()
	play(t, testbed.Systemd, append(inTurn(testbed.Systemd, onEither()...), []scene{
		{"install", installFromNothing, 3},
		{"drop-ins", appliesDropIns, 1},
		{"move data", moveData, installed},
		{"events", whatHappened, installed},
		{"own name", ownName, 3},
		{"hung server", hungServer, installed},
	}...)...)
}
