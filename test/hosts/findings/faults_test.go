package findings

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/openfiles"
	"github.com/zkctl/zkctl/internal/testutil/cli"
	"github.com/zkctl/zkctl/pkg/doctor"
	"github.com/zkctl/zkctl/pkg/server/condition"
	"github.com/zkctl/zkctl/test/harness"
	"github.com/zkctl/zkctl/test/internal/hostclient"
	"github.com/zkctl/zkctl/test/testbed"
)

// faults returns all faults, in the order of docs/reference/findings.md.
func faults() []fault {
	return slices.Concat(downFaults(), ensembleFaults(), diskFaults(), loadFaults(), hostFaults())
}

// downFaults returns the faults that end a server.
func downFaults() []fault {
	loseID, mistype := sh(`rm $data/myid`), sh(`sed -i 's/^initLimit=20/initLimit=2O/' $config && grep 2O $config`)
	return []fault{
		{code: doctor.ServerStopped, apache: true, cause: stop},
		{code: doctor.MyIDMissing, apache: true, cause: steps(loseID, restart)},
		{code: doctor.MyIDMissing, name: "while it runs", severity: doctor.Warning, cause: loseID},
		{code: doctor.PortInUse, apache: true, cause: steps(stop, sh(`systemd-run -q --unit=other python3 -m http.server 2181
until ss -ltn | grep -q ':2181 '; do sleep 0.1; done`), start)},
		{code: doctor.ConfigInvalid, always: true, apache: true, cause: steps(mistype, restart)},
		{code: doctor.ConfigInvalid, name: "while it runs", severity: doctor.Warning, cause: mistype},
		{code: doctor.DataCorrupt, apache: true, cause: steps(sh(`truncate -s -100 $data/version-2/snapshot.*`), kill)}, // as after a power failure
		{code: doctor.DataCorrupt, name: "an empty epoch file", apache: true, cause: steps(sh(`: >$data/version-2/currentEpoch`), kill)},
		{code: doctor.DiskFull, apache: true, cause: func(t *testing.T, s *scene) {
			// The server purges when its disk fills, which may free space at the same time.
			eventually(t, "a full disk", func() error { return s.h.FillDisk(t.Context(), "/var/lib") })
			unit := func() string { return execIn(t, s.h, `systemctl show -p ActiveState,NRestarts "$1"`, s.unit(s.h)) }
			before := unit()
			eventually(t, "the server to stop", func() error {
				s.Fill(t, 50, 4000, s.Others(s.h)...)
				if err := s.h.FillDisk(t.Context(), "/var/lib"); err != nil { // the server gives up its own files first
					return err
				}
				// Apache's server may stop serving and let its process run.
				if _, err := hostclient.Srvr(t.Context(), s.Controller(), s.h.Name+":2181", 5*time.Second); err == nil && unit() == before {
					return errors.New("it still serves")
				}
				return nil
			})
		}, person: func(t *testing.T, s *scene) { must(t, s.h.FreeDisk(t.Context(), "/var/lib")) }, until: steps(repairEmptyLog, repairTree)},
		{code: doctor.CannotStart, apache: true, cause: func(t *testing.T, s *scene) {
			steps(sh(`chown -R root:root $txns && chmod 700 $txns`), restart)(t, s)
			if s.apache { // only its log has the cause
				s.expect(doctor.ServerFailed, doctor.Error, s.h)
			}
		}, person: func(t *testing.T, s *scene) {
			if s.apache {
				sh(`chown -R zookeeper:zookeeper $txns`)(t, s)
			}
		}},
		{code: doctor.ServerFailed, cause: dropIn("ExecStartPre=/bin/false"), person: dropIn("")},
		{code: doctor.NotAnswering, apache: true, cause: sh(`systemctl kill -s STOP $unit`)},
		{code: doctor.HostDown, apache: true, cause: func(t *testing.T, s *scene) { must(t, s.h.Kill(t.Context())) },
			person: func(t *testing.T, s *scene) { must(t, s.h.Boot(t.Context())) }},
		{code: doctor.ServerDown, apache: true, cause: steps(sh(`mv /root/.ssh/authorized_keys /root/.ssh/away`), stop),
			person: steps(sh(`mv /root/.ssh/away /root/.ssh/authorized_keys`), start)},
		{code: doctor.MyIDWrong, cause: func(t *testing.T, s *scene) {
			id := execIn(t, s.leader, `cat "$1"/myid`, s.data)
			execIn(t, s.h, `echo "$2" >"$1"/myid`, s.data, id)
			restart(t, s)
		}},
		{code: doctor.OutOfMemory, cause: dropIn("LimitAS=400M"), person: dropIn("")},
	}
}

// ensembleFaults returns the faults that separate servers from the ensemble.
func ensembleFaults() []fault {
	return []fault{
		{code: doctor.NoQuorum, apache: true, whole: true, cause: func(t *testing.T, s *scene) {
			for _, h := range []*testbed.Host{s.h, s.leader} {
				s.h = h
				stop(t, s)
				s.expect(doctor.ServerStopped, doctor.Critical, h)
			}
		}},
		{code: doctor.CutOff, apache: true, cause: func(t *testing.T, s *scene) { s.separate(t, s.h) }, person: heal},
		{code: doctor.Outside, apache: true, cause: steps(sh(`sed -i '/^server[.]/d' $config`), restart), person: copyMembers},
		{code: doctor.MembersDiffer, apache: true, whole: true, cause: func(t *testing.T, s *scene) {
			execIn(t, s.h, `echo "server.4=$2:2888:3888" >>"$1"`, s.config, s.Operator.Addr.String())
			restart(t, s)
			if s.apache {
				s.expect(doctor.CutOff, doctor.Error, s.h) // it waits for the fourth server
			}
		}, person: copyMembers},
		{code: doctor.Code(condition.FilesGone), cause: sh(`until rm -rf $data $txns; do :; done`)},
		{code: doctor.Code(condition.FilesGone), name: "the open log", cause: func(t *testing.T, s *scene) {
			s.Fill(t, 1, 1, s.Others(s.h)...)
			execIn(t, s.h, `until rm "$1"/version-2/log.*; do sleep 0.1; done`, s.txns)
		}},
		{code: doctor.Code(condition.KeptOut), cause: newHistory},
		{code: doctor.Code(condition.ForeignServer), cause: func(t *testing.T, s *scene) {
			newHistory(t, s)
			for _, o := range s.Others(s.h) {
				s.expected = append(s.expected, fmt.Sprintf("%s %s %s:2181", condition.ForeignServer, doctor.Warning, o.Addr))
			}
			s.only = s.Others(s.h) // an examination of these two does not see the third one
		}, stays: "only the third server can end it", until: func(t *testing.T, s *scene) {
			s.only = nil
			s.OK(t, "stop", "-i", inv, "--only", s.h.Name, "--yes")
			execIn(t, s.h, `/usr/local/bin/zkctl server rejoin --config "$1" --yes`, s.config)
			s.OK(t, "start", "-i", inv, "--only", s.h.Name)
		}},
		{code: doctor.Code(condition.DuplicateServer), cause: func(t *testing.T, s *scene) {
			id := execIn(t, s.h, `cat "$1"/myid`, s.data)
			list := execIn(t, s.h, `grep '^server[.]' "$1"`, s.config)
			list = strings.ReplaceAll(list, s.h.Addr.String()+":", s.Operator.Addr.String()+":")
			list += "\n" + execIn(t, s.h, `grep '^quorum[.]' "$1"`, s.config)
			logins := s.Write(t, "jaas.conf", execIn(t, s.h, `cat "$(sed -n 's/^java.security.auth.login.config=//p' "$1")"`, s.config)) // as a clone has them
			s.Expect(t, 0, fmt.Sprintf(`mkdir second && mv %s second/ && cd second && echo %s >myid &&
printf 'dataDir=%%s\njava.security.auth.login.config=%%s/jaas.conf\nclientPort=2181\ninitLimit=10\nsyncLimit=5\n%%s\n' "$PWD" "$PWD" '%s' >zoo.cfg &&
zkctl server start --config zoo.cfg`, logins, id, list))
			for _, o := range s.Others(s.h) {
				s.expect(doctor.Code(condition.DuplicateServer), doctor.Warning, o)
			}
		}, decision: true, stays: "the second server is not in the inventory", until: func(t *testing.T, s *scene) {
			s.Expect(t, 0, "zkctl server stop --config second/zoo.cfg && rm -r second")
		}},
		{code: doctor.Code(condition.WaitsForVoters), cause: func(t *testing.T, s *scene) {
			s.run(t, `systemctl stop $unit`, s.Servers...)
			s.run(t, `rm -r $data/version-2 $txns/version-2`, s.h)
			s.run(t, `systemctl start --no-block $unit`, s.h, s.Others(s.h, s.leader)[0])
			s.expect(doctor.NoQuorum, doctor.Critical, nil)
			s.expect(doctor.ServerStopped, doctor.Critical, s.leader)
			s.expect(doctor.Code(condition.WaitsForVoters), doctor.Critical, s.h)
		}},
	}
}

// diskFaults returns the faults of disks.
func diskFaults() []fault {
	return []fault{
		{code: doctor.DiskFilling, always: true, apache: true,
			cause: sh(`fallocate -l $(($(df -B1 --output=avail /var/tmp | tail -n 1) - 150000000)) /var/tmp/dump.sql`), person: sh(`rm /var/tmp/dump.sql`)},
		{code: doctor.NoPurge, cause: steps(sh(`systemctl disable --now $unit-purge.timer`), eightSnapshots), until: sh(`systemctl is-active $unit-purge.timer`)},
		{code: doctor.PurgeFails, cause: sh(`chmod 0 $txns && ! systemctl start $unit-purge.service && chmod 750 $txns`)},
		{code: doctor.SlowSync, cause: func(t *testing.T, s *scene) {
			s.inventory(t, map[string]string{s.h.Name: ", config: {fsync.warningthresholdms: 1}"})
			install := s.Command(t, "zkctl install -i hosts.yaml --yes").Start(t)
			s.CountFault() // the setting stands for a disk that becomes slow, so install is not to blame for the finding
			if r := install.Wait(t); r.Code != 0 {
				t.Fatalf("install: exit status %d\n%s", r.Code, r.All())
			}
			s.Fill(t, 100, 10000, s.h)
		}, person: usualSettings,
			stays: "it counts the slow syncs of the last hour",
			until: sh(`: >$log`)},
	}
}

// loadFaults returns the faults that clients or a slow network cause.
func loadFaults() []fault {
	return []fault{
		{code: doctor.NearConnLimit, apache: true, cause: connect(50), person: disconnect},
		// With this limit the server accepts 24 connections.
		{code: doctor.NearFileLimit, cause: steps(dropIn("LimitNOFILE=64"), connect(18)), person: steps(disconnect, dropIn(""))},
		{code: doctor.LargeData, apache: true, cause: func(t *testing.T, s *scene) {
			s.h = s.leader // Apache's measures proposals, and zkctl's has the client
			s.Fill(t, 0, 900000, s.h)
		}, stays: "the large znode is still there", until: restart},
		{code: doctor.RequestsWait, cause: steps(patient, func(t *testing.T, s *scene) {
			s.load(t, 900, 0, s.leader)
			for _, o := range s.Others(s.leader) { // after a round trip of 3 s, doctor would take the ports for closed
				must(t, s.Shape(t.Context(), s.leader.Name, o.Name, testbed.Shape{Delay: 700 * time.Millisecond}))
			}
			s.h = s.leader
		}), person: steps(disconnect, heal, catchUp), until: usualSettings},
		{code: doctor.Lags, cause: steps(smallBuffers, patient, func(t *testing.T, s *scene) {
			// The leader's stream carries about 64 KiB a second. It must lose nothing, or the link ends after 10 s.
			must(t, s.Shape(t.Context(), s.leader.Name, s.h.Name, testbed.Shape{Delay: 500 * time.Millisecond}))
			s.load(t, 300, 200, s.Others(s.h)...)
		}), person: steps(disconnect, heal, catchUp), until: usualSettings},
	}
}

// hostFaults returns the faults in the settings of hosts.
func hostFaults() []fault {
	return []fault{
		// The hosts share the clock of one kernel. Only the program that reads it differs.
		{code: doctor.ClocksDiffer, apache: true, person: sh(`rm /usr/local/bin/date`),
			cause: sh(`printf '#!/bin/sh\nexec /usr/bin/date -d "+1 minute" "$@"\n' >/usr/local/bin/date && chmod 755 /usr/local/bin/date`)},
		{code: doctor.PortOpen, cause: func(t *testing.T, s *scene) {
			s.reinstall(t, map[string]string{s.h.Name: ", config: {admin.serverAddress: 0.0.0.0}"})
		}, person: func(t *testing.T, s *scene) { s.inventory(t, nil) }},
		{code: doctor.InventoryDiffs, whole: true, cause: func(t *testing.T, s *scene) {
			s.inventory(t, map[string]string{"config": "maxSessionTimeout: 60000"})
		}},
		{code: doctor.MixedVersions, whole: true, cause: func(t *testing.T, s *scene) {
			harness.CopyIn(t, s.Operator, otherVersion(t), "/root/next", "755")
			s.Expect(t, 0, "zkctl upgrade --binary next --allow-downgrade --only "+s.h.Name+" -i hosts.yaml --yes")
		}},
		{code: doctor.CertExpires, cause: reissue(func(c *x509.Certificate) { c.NotAfter = time.Now().Add(10 * 24 * time.Hour) }), until: disableTLS},
		{code: doctor.Code(condition.CertificateInvalid), cause: reissue(func(c *x509.Certificate) { c.NotBefore = time.Now().Add(time.Hour) }), until: disableTLS},
	}
}

// notCaused has the codes without an entry in the table: why they cannot be caused here, and the tests that cover them.
func notCaused() map[doctor.Code]string {
	const identity = "it needs more hosts, or disks to unmount: TestIdentity in test/hosts/e2e"
	const memory = "it needs a full tree, and has no command to run: TestDoctorReportsMemory in test/cli/limits"
	const hardware = "no command repairs a disk or a network: make faults causes it"
	const backups = "it needs an inventory with backups: scheduledBackups in test/hosts/e2e"
	const reported = "TestFaults in test/hosts/faults causes it"
	const unsteady = "it needs five elections or many thousand znodes: TestDoctorFindsUnsteady in test/ensemble"
	const application = "no command repairs an application: test/cli/troubles causes it"
	return map[doctor.Code]string{
		doctor.LoginFails: application, doctor.ClientRefused: application, doctor.RequestsRefused: application, doctor.ZnodeMissing: application,
		doctor.ClientExpires: application, doctor.RegistrationLost: application, doctor.ClientReconnects: application, doctor.BusyClient: application,
		doctor.TreeGrows: application, doctor.VersionLimit: application,
		doctor.CPUThrottled:  "it needs a cgroup with a quota: TestQuota in test/cli/troubles, and TestKernel in internal/hostread",
		doctor.ServerSwapped: "it needs swap space: TestKernel in internal/hostread has the kernel's text",

		doctor.Flapping: unsteady, doctor.SessionsExpired: unsteady, doctor.ManyWatches: unsteady, doctor.ManyEphemerals: unsteady,

		doctor.SequenceLimit:                "it needs a billion creates, or a prepared snapshot: TestSequenceCounters in test/cli/limits",
		doctor.Code(condition.DiskTooSmall): "it needs a tree of half the disk: TestGrowthIsRefused in test/server/smalldisk",
		doctor.Code(condition.MemoryLow):    memory, doctor.Code(condition.MemoryFull): memory,

		doctor.InventoryOutdated: identity, doctor.InventoryMismatch: identity, doctor.DataMissing: identity,

		doctor.Code(condition.DiskStalled): hardware, doctor.Code(condition.LinkUnsteady): hardware, doctor.Code(condition.QuorumPortClosed): hardware,

		doctor.AddressWrong: reported, doctor.ElectionPortClosed: reported, doctor.Unsupervised: reported,
		doctor.Code(condition.ClientsDropped): reported, openfiles.Code: reported,
		doctor.Unlisted: "it needs a host that is removed: TestHealth in test/hosts/e2e", doctor.NotExamined: "no command repairs a login: TestHealth in test/hosts/e2e",

		doctor.Code(condition.GivenUp):      "it needs a recovery: TestGivenUpServersStop in test/hosts/e2e",
		doctor.Code(condition.TwoHistories): "it needs a recovery: TestRehearsalStopsNoServer in test/hosts/e2e",
		doctor.MigrationUndone:              "it needs a migration: TestAutomationRunsAgain in test/hosts/migration",
		doctor.CopyOutdated:                 "it needs a migration: TestRenewedSecret in test/hosts/migration",
		doctor.OldServer:                    "it needs a migration: TestWatchdogStartsNoEmptyServer in test/hosts/migration",

		doctor.BackupOverdue: backups, doctor.BackupFails: backups,

		doctor.LoginsDiffer:   "it needs an inventory with logins: TestDoctorAfterPartialRuns in test/hosts/e2e",
		doctor.ClientsShutOut: "no command of zkctl repairs a firewall: see TestSSHAlone in test/hosts/e2e",
		doctor.RunUnfinished:  "it follows from a command, not from a fault: see TestRepairAfterHostsReturn in test/hosts/e2e",

		doctor.DataVolatile: "it follows from the inventory, not from a fault: see TestLasting in test/hosts/e2e",

		doctor.WrongEngine: "it needs both servers on one host, and these hosts have one: TestFindings in pkg/doctor has its facts",

		doctor.Code(condition.TreeDiffers):  "the server repairs itself within seconds, and only a bug or damaged memory causes it: TestWrongTreeIsReplaced in test/ensemble",
		doctor.Code(condition.DigestsUnfit): "it needs a leader that sends wrong digests, and no release does: TestWrongLeaderDigestsAfterRestart in pkg/server",
	}
}

// otherVersion builds zkctl with another version.
func otherVersion(t *testing.T) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "zkctl")
	must(t, cli.Build(path, "-ldflags", "-s -w -X main.version=v0.0.1"))
	return path
}

// newHistory lets the other servers begin a new ensemble without data, while this one keeps its history.
func newHistory(t *testing.T, s *scene) {
	t.Helper()
	s.run(t, `systemctl stop $unit`, s.Servers...)
	others := s.Others(s.h)
	s.run(t, `rm -r $data/version-2 $txns/version-2; runuser -u zookeeper -- touch $data/initialize; systemctl start --no-block $unit`, others...)
	s.Fill(t, 50, 10, others...)
	start(t, s)
}

// copyMembers gives a server of Apache ZooKeeper the member list of another one, and restarts it. For zkctl's servers, the
// suggested commands do that.
func copyMembers(t *testing.T, s *scene) {
	t.Helper()
	if !s.apache {
		return
	}
	execIn(t, s.h, `sed -i '/^server[.]/d' "$1" && echo "$2" >>"$1"`, s.config, execIn(t, s.Others(s.h)[0], `grep '^server[.]' "$1"`, s.config))
	restart(t, s)
	s.noFindings(t)
}

// reinstall changes the inventory and installs it.
func (s *scene) reinstall(t *testing.T, extra map[string]string) {
	t.Helper()
	s.inventory(t, extra)
	s.OK(t, "install", "-i", inv, "--yes")
}

// patient makes the servers bear a slow or silent link for two minutes.
func patient(t *testing.T, s *scene) {
	extra := map[string]string{"config": "fastFailover: false"}
	for _, h := range s.Servers {
		extra[h.Name] = ", config: {syncLimit: 240}"
	}
	s.reinstall(t, extra)
	s.leader, s.h = s.Roles(t, inv)
}

// smallBuffers keeps the send buffers of new connections from growing, until the case ends.
func smallBuffers(t *testing.T, s *scene) {
	const file = "/proc/sys/net/ipv4/tcp_wmem"
	for _, h := range s.Servers {
		usual := execIn(t, h, `cat "$1" && echo 4096 16384 16384 >"$1"`, file)
		t.Cleanup(func() {
			_, err := h.Exec(context.WithoutCancel(t.Context()), "sh", "-c", `echo "$2" >"$1"`, "sh", file, usual)
			must(t, err)
		})
	}
}

func usualSettings(t *testing.T, s *scene) { s.reinstall(t, nil) }

// eightSnapshots writes until the server has so many snapshots.
func eightSnapshots(t *testing.T, s *scene) {
	t.Helper()
	eventually(t, "snapshots", func() error {
		s.Fill(t, 100, 10, s.h)
		if have := execIn(t, s.h, `ls "$1"/version-2 | grep -c '^snapshot[.]'`, s.data); len(have) == 1 && have < "8" {
			return fmt.Errorf("there are %s", have)
		}
		return nil
	})
}

// dropIn changes the unit of the server, as with systemctl edit, and restarts it.
func dropIn(setting string) action {
	return steps(sh(`line=`+setting+` d=/etc/systemd/system/$unit.service.d; mkdir -p $d
if [ -n "$line" ]; then printf '[Service]\n%s\n' $line >$d/override.conf; else rm $d/override.conf; fi; systemctl daemon-reload`), restart)
}

// These actions do not wait for a server that cannot start.
var (
	start, restart = sh(`systemctl start --no-block $unit`), sh(`systemctl restart --no-block $unit`)
	stop, kill     = sh(`systemctl stop $unit`), sh(`systemctl kill -s KILL $unit`)
)

// separate lets no data pass between some servers and the others. Connections still open, or doctor would report closed ports.
func (s *scene) separate(t *testing.T, side ...*testbed.Host) {
	t.Helper()
	const handshake = 74 // bytes of a frame with SYN
	for _, h := range side {
		for _, o := range s.Others(side...) {
			must(t, s.Shape(t.Context(), h.Name, o.Name, testbed.Shape{MTU: handshake}))
		}
	}
}

// repairEmptyLog waits until the server answers. If a full disk has left Apache's server with an empty transaction log, it
// follows the advice for that.
func repairEmptyLog(t *testing.T, s *scene) {
	eventually(t, "the server to answer", func() error {
		for _, found := range s.doctor(t).Findings {
			if found.Code == doctor.DataCorrupt && strings.Contains(found.What, "a transaction log is empty") {
				t.Log(found)
				for _, command := range found.Commands {
					s.Type(t, command, "")
				}
			}
		}
		_, err := hostclient.Srvr(t.Context(), s.Controller(), s.h.Name+":2181", 5*time.Second)
		return err
	})
}

// repairTree lets doctor compare the trees. If Apache's server has lost writes on the full disk, it follows the advice for that.
func repairTree(t *testing.T, s *scene) {
	if !s.apache {
		return
	}
	s.Fill(t, 128, 10, s.h)
	for _, found := range s.doctor(t).Findings {
		if found.Code == doctor.Code(condition.TreeDiffers) && found.On == s.h.Name {
			t.Log(found)
			sh(`systemctl stop $unit; mv $data/version-2 $data/wrong && systemctl start $unit`)(t, s)
		}
	}
}

// heal repairs the network.
func heal(t *testing.T, s *scene) { must(t, s.Heal(t.Context())) }

// run runs a script on one host after the other. Its variables say where the server is.
func (s *scene) run(t *testing.T, script string, hosts ...*testbed.Host) {
	t.Helper()
	for _, h := range hosts {
		execIn(t, h, "config=$1 data=$2 txns=$3 log=$4 unit=$5\n"+script, s.config, s.data, s.txns, s.logFile, s.unit(h))
	}
}

// sh returns an action that runs a script on the host of the fault.
func sh(script string) action { return func(t *testing.T, s *scene) { s.run(t, script, s.h) } }

func steps(actions ...action) action {
	return func(t *testing.T, s *scene) {
		for _, do := range actions {
			do(t, s)
		}
	}
}
