package findings

import (
	"crypto/x509"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil/cli"
	"github.com/zkctl/zkctl/pkg/doctor"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/server/condition"
	"github.com/zkctl/zkctl/test/harness"
	"github.com/zkctl/zkctl/test/testbed"
)

// faults returns all faults, in the order of docs/reference/findings.md.
func faults() []fault {
	return slices.Concat(downFaults(), ensembleFaults(), diskFaults(), loadFaults(), hostFaults())
}

// downFaults returns the faults that end a server.
func downFaults() []fault {
	return []fault{
		{code: doctor.ServerStopped, apache: true, cause: func(t *testing.T, s *scene) { s.systemctl(t, "stop") }},
		{code: doctor.MyIDMissing, apache: true, cause: func(t *testing.T, s *scene) {
			execIn(t, s.h, `rm "$1"/myid`, s.data)
			s.systemctl(t, "restart")
		}},
		{code: doctor.MyIDMissing, name: "while it runs", severity: doctor.Warning, cause: func(t *testing.T, s *scene) {
			execIn(t, s.h, `rm "$1"/myid`, s.data)
		}},
		{code: doctor.PortInUse, apache: true, cause: func(t *testing.T, s *scene) {
			s.systemctl(t, "stop")
			execIn(t, s.h, `systemd-run -q --unit=other python3 -m http.server 2181
until ss -ltn | grep -q ':2181 '; do sleep 0.1; done`)
			s.systemctl(t, "start")
		}},
		{code: doctor.ConfigInvalid, always: true, apache: true, cause: func(t *testing.T, s *scene) {
			execIn(t, s.h, `sed -i 's/^initLimit=20/initLimit=2O/' "$1" && grep 2O "$1"`, s.config)
			s.systemctl(t, "restart")
		}},
		{code: doctor.ConfigInvalid, name: "while it runs", severity: doctor.Warning, cause: func(t *testing.T, s *scene) {
			execIn(t, s.h, `sed -i 's/^initLimit=20/initLimit=2O/' "$1" && grep 2O "$1"`, s.config)
		}},
		{code: doctor.DataCorrupt, apache: true, cause: func(t *testing.T, s *scene) {
			execIn(t, s.h, `truncate -s -100 "$1"/version-2/snapshot.*`, s.data) // as after a power failure
			s.systemctl(t, "kill", "-s", "KILL")
		}},
		{code: doctor.DataCorrupt, name: "an empty epoch file", apache: true, cause: func(t *testing.T, s *scene) {
			execIn(t, s.h, `: >"$1"/version-2/currentEpoch`, s.data)
			s.systemctl(t, "kill", "-s", "KILL")
		}},
		{code: doctor.DiskFull, apache: true, cause: func(t *testing.T, s *scene) {
			must(t, s.h.FillDisk(t.Context(), "/var/lib"))
			unit := func() string { return execIn(t, s.h, `systemctl show -p ActiveState,NRestarts "$1"`, s.unit(s.h)) }
			before := unit()
			// Apache's server may stop serving and let its process run.
			serves := func() bool {
				text, err := fourletter.Ask(t.Context(), s.h.Addr.String()+":2181", fourletter.Srvr)
				if err == nil {
					_, err = fourletter.ParseSrvr(text)
				}
				return err == nil
			}
			eventually(t, "the server to stop", func() error {
				s.Fill(t, 50, 4000, s.Others(s.h)...)
				if unit() == before && serves() {
					return errors.New("it still serves")
				}
				return nil
			})
		}, person: func(t *testing.T, s *scene) { must(t, s.h.FreeDisk(t.Context(), "/var/lib")) }},
		{code: doctor.ServerFailed, apache: true, cause: func(t *testing.T, s *scene) {
			execIn(t, s.h, `chown -R root:root "$1" && chmod 700 "$1"`, s.txns)
			s.systemctl(t, "restart")
		}, person: func(t *testing.T, s *scene) {
			execIn(t, s.h, `chown -R zookeeper:zookeeper "$1"`, s.txns)
		}},
		{code: doctor.NotAnswering, apache: true, cause: func(t *testing.T, s *scene) { s.systemctl(t, "kill", "-s", "STOP") }},
		{code: doctor.HostDown, apache: true, cause: func(t *testing.T, s *scene) { must(t, s.h.Kill(t.Context())) },
			person: func(t *testing.T, s *scene) { must(t, s.h.Boot(t.Context())) }},
		{code: doctor.ServerDown, apache: true, cause: func(t *testing.T, s *scene) {
			execIn(t, s.h, "mv /root/.ssh/authorized_keys /root/.ssh/away")
			s.systemctl(t, "stop")
		}, person: func(t *testing.T, s *scene) {
			execIn(t, s.h, "mv /root/.ssh/away /root/.ssh/authorized_keys")
			s.systemctl(t, "start")
		}},
		{code: doctor.MyIDWrong, cause: func(t *testing.T, s *scene) {
			id := execIn(t, s.leader, `cat "$1"/myid`, s.data)
			execIn(t, s.h, `echo "$2" >"$1"/myid`, s.data, id)
			s.systemctl(t, "restart")
		}},
		{code: doctor.OutOfMemory, cause: func(t *testing.T, s *scene) { s.dropIn(t, "LimitAS=400M") },
			person: func(t *testing.T, s *scene) { s.dropIn(t, "") }},
	}
}

// ensembleFaults returns the faults that separate servers from the ensemble.
func ensembleFaults() []fault {
	return []fault{
		{code: doctor.NoQuorum, apache: true, whole: true, cause: func(t *testing.T, s *scene) {
			for _, h := range []*testbed.Host{s.h, s.leader} {
				s.h = h
				s.systemctl(t, "stop")
				s.expect(doctor.ServerStopped, doctor.Critical, h)
			}
		}},
		{code: doctor.CutOff, apache: true, cause: func(t *testing.T, s *scene) {
			for _, o := range s.Others(s.h) {
				must(t, s.Cut(t.Context(), s.h.Name, o.Name))
			}
		}, person: func(t *testing.T, s *scene) { must(t, s.Heal(t.Context())) }},
		{code: doctor.Outside, apache: true, cause: func(t *testing.T, s *scene) {
			execIn(t, s.h, `sed -i '/^server[.]/d' "$1"`, s.config)
			s.systemctl(t, "restart")
		}, person: func(t *testing.T, s *scene) { s.copyMembers(t) }},
		{code: doctor.MembersDiffer, apache: true, whole: true, cause: func(t *testing.T, s *scene) {
			execIn(t, s.h, `echo "server.4=$2:2888:3888" >>"$1"`, s.config, s.Operator.Addr.String())
			s.systemctl(t, "restart")
			if s.apache {
				s.expect(doctor.CutOff, doctor.Error, s.h) // it waits for the fourth server
			}
		}, person: func(t *testing.T, s *scene) { s.copyMembers(t) }},
		{code: doctor.Code(condition.FilesGone), cause: func(t *testing.T, s *scene) {
			execIn(t, s.h, `until rm -rf "$1" "$2"; do :; done`, s.data, s.txns)
		}},
		{code: doctor.Code(condition.FilesGone), name: "the open log", cause: func(t *testing.T, s *scene) {
			s.Fill(t, 1, 1, s.Others(s.h)...)
			execIn(t, s.h, `until rm "$1"/version-2/log.*; do sleep 0.1; done`, s.txns)
		}},
		{code: doctor.Code(condition.KeptOut), cause: func(t *testing.T, s *scene) { s.newHistory(t) }},
		{code: doctor.Code(condition.ForeignServer), cause: func(t *testing.T, s *scene) {
			s.newHistory(t)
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
			s.Expect(t, 0, fmt.Sprintf(`mkdir second && cd second && echo %s >myid &&
printf 'dataDir=%%s\nclientPort=2181\ninitLimit=10\nsyncLimit=5\n%%s\n' "$PWD" '%s' >zoo.cfg && zkctl server start --config zoo.cfg`, id, list))
			for _, o := range s.Others(s.h) {
				s.expect(doctor.Code(condition.DuplicateServer), doctor.Warning, o)
			}
		}, decision: true, stays: "the second server is not in the inventory", until: func(t *testing.T, s *scene) {
			s.Expect(t, 0, "zkctl server stop --config second/zoo.cfg && rm -r second")
		}},
		{code: doctor.Code(condition.WaitsForVoters), cause: func(t *testing.T, s *scene) {
			third := s.Others(s.h, s.leader)[0]
			for _, h := range s.Servers {
				execIn(t, h, `systemctl stop "$1"`, s.unit(h))
			}
			execIn(t, s.h, `rm -r "$1"/version-2 "$2"/version-2`, s.data, s.txns)
			for _, h := range []*testbed.Host{s.h, third} {
				execIn(t, h, `systemctl start --no-block "$1"`, s.unit(h))
			}
			s.expect(doctor.NoQuorum, doctor.Critical, nil)
			s.expect(doctor.ServerStopped, doctor.Critical, s.leader)
			s.expect(doctor.Code(condition.WaitsForVoters), doctor.Critical, s.h)
		}},
	}
}

// diskFaults returns the faults of disks.
func diskFaults() []fault {
	return []fault{
		{code: doctor.DiskFilling, always: true, apache: true, cause: func(t *testing.T, s *scene) {
			execIn(t, s.h, `fallocate -l $(($(df -B1 --output=avail /var/tmp | tail -n 1) - 150000000)) /var/tmp/dump.sql`)
		}, person: func(t *testing.T, s *scene) { execIn(t, s.h, "rm /var/tmp/dump.sql") }},
		{code: doctor.NoPurge, cause: func(t *testing.T, s *scene) {
			execIn(t, s.h, `systemctl disable --now "$1"-purge.timer`, s.unit(s.h))
			s.snapshots(t, 8)
		}, until: func(t *testing.T, s *scene) { execIn(t, s.h, `systemctl is-active "$1"-purge.timer`, s.unit(s.h)) }},
		{code: doctor.PurgeFails, cause: func(t *testing.T, s *scene) {
			execIn(t, s.h, `chmod 0 "$2" && ! systemctl start "$1"-purge.service && chmod 700 "$2"`, s.unit(s.h), s.txns)
		}},
		{code: doctor.SlowSync, cause: func(t *testing.T, s *scene) {
			s.reinstall(t, map[string]string{s.h.Name: ", config: {fsync.warningthresholdms: 1}"})
			s.Fill(t, 100, 10000, s.h)
		}, person: func(t *testing.T, s *scene) { s.reinstall(t, nil) },
			stays: "it counts the slow syncs of the last hour",
			until: func(t *testing.T, s *scene) { execIn(t, s.h, `: >"$1"`, s.logFile) }},
	}
}

// loadFaults returns the faults that clients or a slow network cause.
func loadFaults() []fault {
	return []fault{
		{code: doctor.NearConnLimit, apache: true, cause: func(t *testing.T, s *scene) { s.connect(t, 50) },
			person: func(t *testing.T, s *scene) { s.disconnect() }},
		{code: doctor.NearFileLimit, cause: func(t *testing.T, s *scene) {
			s.dropIn(t, "LimitNOFILE=64")
			s.connect(t, 35)
		}, person: func(t *testing.T, s *scene) {
			s.disconnect()
			s.dropIn(t, "")
		}},
		{code: doctor.LargeData, apache: true, cause: func(t *testing.T, s *scene) {
			s.Fill(t, 1, 900000, s.h)
			s.h = s.leader // it measures proposals
		}, stays: "it is the largest write since the start of the server", until: func(t *testing.T, s *scene) { s.systemctl(t, "restart") }},
		{code: doctor.RequestsWait, cause: func(t *testing.T, s *scene) {
			s.load(t, 900, s.leader)
			for _, o := range s.Others(s.leader) {
				must(t, s.Shape(t.Context(), s.leader.Name, o.Name, testbed.Shape{Delay: 1500 * time.Millisecond}))
			}
			s.h = s.leader
		}, person: func(t *testing.T, s *scene) {
			s.disconnect()
			must(t, s.Heal(t.Context()))
		}},
		{code: doctor.Lags, cause: func(t *testing.T, s *scene) {
			patient := make(map[string]string) // the leader keeps a follower that is some seconds behind
			for _, h := range s.Servers {
				patient[h.Name] = ", config: {syncLimit: 120}"
			}
			s.reinstall(t, patient)
			s.leader, s.h = s.Roles(t, inv)
			s.load(t, 300, s.Others(s.h)...)
			must(t, s.Shape(t.Context(), s.leader.Name, s.h.Name, testbed.Shape{Delay: 4 * time.Second}))
		}, person: func(t *testing.T, s *scene) {
			s.disconnect()
			must(t, s.Heal(t.Context()))
		}, until: func(t *testing.T, s *scene) { s.reinstall(t, nil) }},
	}
}

// hostFaults returns the faults in the settings of hosts.
func hostFaults() []fault {
	return []fault{
		{code: doctor.ClocksDiffer, apache: true, cause: func(t *testing.T, s *scene) {
			// The hosts share the clock of one kernel. Only the program that reads it differs.
			execIn(t, s.h, `printf '#!/bin/sh\nexec /usr/bin/date -d "+1 minute" "$@"\n' >/usr/local/bin/date && chmod 755 /usr/local/bin/date`)
		}, person: func(t *testing.T, s *scene) { execIn(t, s.h, "rm /usr/local/bin/date") }},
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
		{code: doctor.CertExpires, cause: func(t *testing.T, s *scene) {
			s.OK(t, "tls", "enable", "-i", inv, "--yes")
			s.shortenCertificate(t, 10*24*time.Hour)
		}, until: func(t *testing.T, s *scene) { s.OK(t, "tls", "disable", "-i", inv, "--yes") }},
		{code: doctor.Code(condition.CertificateInvalid), cause: func(t *testing.T, s *scene) {
			s.OK(t, "tls", "enable", "-i", inv, "--yes")
			s.leader, s.h = s.Roles(t, inv)
			s.reissueCertificate(t, func(c *x509.Certificate) { c.NotBefore = time.Now().Add(time.Hour) })
		}, until: func(t *testing.T, s *scene) { s.OK(t, "tls", "disable", "-i", inv, "--yes") }},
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
	return map[doctor.Code]string{
		doctor.Flapping: unsteady, doctor.SessionsExpired: unsteady, doctor.ManyWatches: unsteady, doctor.ManyEphemerals: unsteady,

		doctor.SequenceLimit:             "it needs a billion creates, or a prepared snapshot: TestSequenceCounters in test/cli/limits",
		doctor.Code(condition.MemoryLow): memory, doctor.Code(condition.MemoryFull): memory,

		doctor.InventoryOutdated: identity, doctor.InventoryMismatch: identity, doctor.DataMissing: identity,

		doctor.Code(condition.DiskStalled): hardware, doctor.Code(condition.LinkUnsteady): hardware, doctor.Code(condition.QuorumPortClosed): hardware,

		doctor.CannotStart: reported, doctor.AddressWrong: reported, doctor.ElectionPortClosed: reported, doctor.Unsupervised: reported,
		doctor.Code(condition.ClientsDropped): reported,
		doctor.Unlisted:                       "it needs a host that is removed: TestHealth in test/hosts/e2e", doctor.NotExamined: "no command repairs a login: TestHealth in test/hosts/e2e",

		doctor.Code(condition.GivenUp):      "it needs a recovery: TestGivenUpServersStop in test/hosts/e2e",
		doctor.Code(condition.TwoHistories): "it needs a recovery: TestRehearsalStopsNoServer in test/hosts/e2e",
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
func (s *scene) newHistory(t *testing.T) {
	t.Helper()
	for _, h := range s.Servers {
		execIn(t, h, `systemctl stop "$1"`, s.unit(h))
	}
	others := s.Others(s.h)
	for _, h := range others {
		execIn(t, h, `rm -r "$2"/version-2 "$3"/version-2; runuser -u zookeeper -- touch "$2"/initialize; systemctl start --no-block "$1"`, s.unit(h), s.data, s.txns)
	}
	s.Fill(t, 50, 10, others...)
	s.systemctl(t, "start")
}

// copyMembers gives a server of Apache ZooKeeper the member list of another one, and restarts it. For zkctl's servers, the
// suggested commands do that.
func (s *scene) copyMembers(t *testing.T) {
	t.Helper()
	if !s.apache {
		return
	}
	execIn(t, s.h, `sed -i '/^server[.]/d' "$1" && echo "$2" >>"$1"`, s.config, execIn(t, s.Others(s.h)[0], `grep '^server[.]' "$1"`, s.config))
	s.systemctl(t, "restart")
	s.noFindings(t)
}

// reinstall changes the inventory and installs it.
func (s *scene) reinstall(t *testing.T, extra map[string]string) {
	t.Helper()
	s.inventory(t, extra)
	s.OK(t, "install", "-i", inv, "--yes")
}

// snapshots writes until the server has n snapshots.
func (s *scene) snapshots(t *testing.T, n int) {
	t.Helper()
	eventually(t, "snapshots", func() error {
		s.Fill(t, 100, 10, s.h)
		if have := execIn(t, s.h, `ls "$1"/version-2 | grep -c '^snapshot[.]'`, s.data); len(have) == 1 && have < fmt.Sprint(n) {
			return fmt.Errorf("there are %s", have)
		}
		return nil
	})
}

// dropIn changes the unit of the server, as with systemctl edit, and restarts it.
func (s *scene) dropIn(t *testing.T, setting string) {
	t.Helper()
	execIn(t, s.h, `d=/etc/systemd/system/$1.service.d; mkdir -p $d; if [ -n "$2" ]; then printf '[Service]\n%s\n' "$2" >$d/override.conf; else rm -r $d; fi
systemctl daemon-reload; systemctl restart --no-block "$1"`, s.unit(s.h), setting)
}

// systemctl does something to the unit of the server. It does not wait for a server that cannot start.
func (s *scene) systemctl(t *testing.T, words ...string) {
	t.Helper()
	if words[0] != "stop" && words[0] != "kill" {
		words = append(words, "--no-block")
	}
	_, err := s.h.Exec(t.Context(), append(append([]string{"systemctl"}, words...), s.unit(s.h))...)
	must(t, err)
}
