package hostread

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/doctor"
	"github.com/zkctl/zkctl/pkg/install/transport"
	"github.com/zkctl/zkctl/pkg/server/config"
	"github.com/zkctl/zkctl/pkg/server/storage"
	"github.com/zkctl/zkctl/test/need"
)

const (
	serves  = `time=2026-12-23T12:36:01.827Z level=INFO msg="serving clients" role=following epoch=1 leader=3` + "\n"
	inOrder = `time=2026-12-23T12:36:05.883Z level=INFO msg=stopped` + "\n"
	taken   = `time=2026-12-23T12:36:07.102Z level=ERROR msg=stopped err="start: client port :2181: address already in use" try="stop it"` + "\n"
)

func TestEndOfLog(t *testing.T) {
	for name, c := range map[string]struct {
		log, failure, at, seeks string
		serves                  bool
	}{
		"serves":                {log: taken + serves, serves: true},
		"stopped":               {log: serves + inOrder},
		"failed":                {log: inOrder + taken, failure: "client port :2181: address already in use", at: "12:36:07"},
		"failed twice":          {log: inOrder + taken + strings.ReplaceAll(taken, "36:07", "36:09"), failure: "client port :2181: address already in use", at: "12:36:07"},
		"failed before its log": {log: inOrder + "zkctl: start: /d/myid: the file is missing\n  try: create it\n", failure: "/d/myid: the file is missing", at: "12:36:05"},
		"crashed":               {log: serves + "panic: runtime error: index out of range\n\ngoroutine 1 [running]:\n", failure: "panic: runtime error: index out of range", at: "12:36:01", serves: true},
		"no leader":             {log: inOrder + `time=2026-12-23T12:37:10Z level=WARN msg="no leader is found" sid=3 "not reached"="server 1: timeout"` + "\n", seeks: "server 1: timeout"},
		"journal":               {log: "zkctl: start: x\nStarted zkctl-zk1.service\n"},
		"Apache": {log: "2026-12-23 12:36:07,216 [myid:1] - ERROR [main:QuorumPeerMain@98] - Unexpected exception, exiting abnormally\n" +
			"java.lang.RuntimeException: Unable to run quorum server\n\tat org.apache.zookeeper.X\nCaused by: java.io.IOException: CRC check failed\n\tat x\n" +
			"2026-12-23 12:36:07,220 [myid:1] - ERROR [main:ServiceUtils@42] - Exiting JVM with code 2\n",
			failure: "java.io.IOException: CRC check failed", at: "12:36:07"},
		"no class":       {log: "Exception in thread \"main\" java.lang.NoClassDefFoundError: org/slf4j/LoggerFactory\n\tat x\n", failure: `Exception in thread "main" java.lang.NoClassDefFoundError: org/slf4j/LoggerFactory`},
		"Apache follows": {log: "2026-12-23 12:36:07,216 [myid:1] - ERROR [main:X@98] - failed\n2026-12-23 12:36:08,000 [myid:1] - INFO  [x:Follower@75] - FOLLOWING - LEADER ELECTION TOOK - 12 MS\n"},
		"empty":          {},
	} {
		t.Run(name, func(t *testing.T) {
			e := endOf(c.log, time.UTC)
			at := ""
			if !e.at.IsZero() {
				at = e.at.Format(time.TimeOnly)
			}
			if e.failure != c.failure || at != c.at || e.seeks != c.seeks || e.serves != c.serves {
				t.Errorf("%q at %q, seeks %q, serves %t", e.failure, at, e.seeks, e.serves)
			}
		})
	}
}

func TestSlowSyncs(t *testing.T) {
	const log = `time=2026-12-23T11:59:00Z level=WARN msg="syncing the transaction log was slow; every write waits for it" file=/d/log.1 took=9s
time=2026-12-23T12:10:00Z level=WARN msg="syncing the transaction log was slow; every write waits for it" file=/d/log.1 took=1.5s
2026-12-23 14:30:00,123 [myid:1] - WARN  [SyncThread:1:FileTxnLog@408] - fsync-ing the write ahead log in SyncThread:1 took 2500ms which will adversely effect operation latency.
2026-12-23 12:30:00,123 [myid:1] - WARN  [SyncThread:1:FileTxnLog@408] - fsync-ing the write ahead log in SyncThread:1 took 7500ms which will adversely effect operation latency.
`
	n, longest := slowSyncs(log, time.FixedZone("", 2*3600), time.Date(2026, 12, 23, 12, 0, 0, 0, time.UTC))
	if n != 2 || longest != 2500*time.Millisecond {
		t.Errorf("%d, up to %v", n, longest)
	}
}

func printed(text string) output { return output{Text: Text{Body: text}} }

// A killed process counts only if it was the server.
func TestKilled(t *testing.T) {
	const kernel = "1798029686.5 h1 kernel: Out of memory: Killed process 41 (zkctl) total-vm:1kB\n1798029690.5 h1 kernel: Memory cgroup out of memory: Killed process 4 (java) total-vm:1kB\n"
	for pid, want := range map[string]string{"41": "Killed process 41 (zkctl) total-vm:1kB", "4": "Killed process 4 (java) total-vm:1kB", "1": "", "": ""} {
		r := Facts{lastPID: pid}
		r.readKilled(printed(kernel))
		if r.Killed.Text != want || want != "" && r.Killed.At.Unix() < 1798029686 {
			t.Errorf("process %q: %+v", pid, r.Killed)
		}
	}
}

// Java ends with status 143 when it is stopped, which systemd takes for a failure.
func TestStoppedUnit(t *testing.T) {
	for status, want := range map[string]string{"143": "inactive", "1": "failed"} {
		var r Facts
		if r.readUnit(printed("Name=zookeeper\nActiveState=failed\nResult=exit-code\nExecMainPID=7\nExecMainStatus=" + status + "\n")); r.lastPID != "7" || r.Unit.State != want {
			t.Errorf("status %s: %+v", status, r.Unit)
		}
	}
}

// While Java starts once more, the reason of its last failure counts.
func TestFailingAgain(t *testing.T) {
	for restarts, want := range map[string]int{"NRestarts=3": 0, "NRestarts=0": 8} {
		var r Facts
		r.Apache, r.PID = true, 8
		r.readUnit(printed("Name=zookeeper\nActiveState=active\nResult=success\nMainPID=8\n" + restarts + "\n"))
		r.Log.Failure = "java.io.IOException: x"
		if r.readLoop(); r.PID != want {
			t.Errorf("%s: process %d, %+v", restarts, r.PID, r.Unit)
		}
	}
}

// Apache's server has its client port open while it fails on its data.
func TestFailingAgainWithOpenPort(t *testing.T) {
	for port, want := range map[string]int{doctor.ClientPort: 0, "election": 8} {
		var r Facts
		r.Apache, r.PID, r.MyID.Listed, r.Ports = true, 8, []int{1, 2, 3}, []doctor.Port{{What: port, Own: true}}
		r.readUnit(printed("Name=zookeeper\nActiveState=active\nResult=success\nMainPID=8\nNRestarts=3\n"))
		r.Log.Failure, r.Log.Cause = emptyLog, doctor.DataCorrupt
		if r.readLoop(); r.PID != want {
			t.Errorf("with the %s port open, the process is %d, want %d", port, r.PID, want)
		}
	}
}

// Only the log of Apache's server tells whether it refused its zoo.cfg.
func TestApacheRefusesConfig(t *testing.T) {
	for failure, want := range map[string]int{`java.lang.NumberFormatException: For input string: "2O"`: 1, "java.io.IOException: No space left on device": 0} {
		r := Facts{faults: []string{"zoo.cfg:3: initLimit"}}
		r.Apache, r.Log.Failure = true, failure
		if r.readRefusal(); len(r.Config.Faults) != want {
			t.Errorf("%s: %q", failure, r.Config.Faults)
		}
	}
}

func TestDiffers(t *testing.T) {
	v := inventory.Server{Name: "a", Address: "10.0.0.1", Ports: inventory.Ports{Quorum: 2888, Election: 3888}, Config: inventory.Config{{Key: "tickTime", Value: "500"}, {Key: "snapCount", Value: "100"}, {Key: "ssl.keyStore.password", Value: "hush"}}}
	v.Paths.DataDir = "/data"
	o := v
	o.Name, o.Address = "b", "10.0.0.2"
	parse := func(text string) *config.Config {
		cfg, _, err := config.Parse("zoo.cfg", strings.NewReader(text))
		testutil.Must(t, err)
		return cfg
	}
	const same = "dataDir=/data\nclientPort=2181\ninitLimit=10\nsyncLimit=5\ntickTime=500\nsnapCount=100\nssl.keyStore.password=hush\nserver.3=10.0.0.1:2888:3888\nserver.1=10.0.0.2:2888:3888\n"
	for change, want := range map[[2]string]string{
		{}:                             "",
		{"tickTime=500", "tickTime=2"}: "zoo.cfg of a has tickTime=2, and the inventory 500",
		{"snapCount=100\n", ""}:        "zoo.cfg of a does not set snapCount=100",
		{"hush", "other"}:              "zoo.cfg of a has another ssl.keyStore.password than the inventory",
		{"hush", ""}:                   "zoo.cfg of a does not set ssl.keyStore.password=********",
		{"10.0.0.2", "10.0.0.3"}:       "zoo.cfg of a does not list b with its address and ports",
		{"server.3", "server.9=10.0.0.9:2888:3888\nserver.3"}: "zoo.cfg of a lists 1 servers that are not in the inventory",
	} {
		got := strings.Join(differs(parse(strings.Replace(same, change[0], change[1], 1)), v, []inventory.Server{v, o}), "; ")
		if got != want {
			t.Errorf("%q: %q", change, got)
		}
	}
}

// A user without sudo learns which file he may not read. It is not reported as missing.
func TestDenied(t *testing.T) {
	need.Root(t)
	for name, c := range map[string]struct {
		dir, file os.FileMode
		denied    string // below the directory of the test
	}{
		"readable":  {0o755, 0o644, ""},
		"file":      {0o755, 0o600, "/conf/zoo.cfg"},
		"directory": {0o700, 0o644, "/conf"},
	} {
		t.Run(name, func(t *testing.T) {
			base := t.TempDir()
			conf := filepath.Join(base, "conf")
			file := filepath.Join(conf, "zoo.cfg")
			for _, err := range []error{
				os.Chmod(filepath.Dir(base), 0o755), os.Chmod(base, 0o755), os.Mkdir(conf, 0o755),
				os.WriteFile(file, []byte("clientPort=2181\n"), c.file), os.Chmod(conf, c.dir),
			} {
				testutil.Must(t, err)
			}
			p := Place{Config: file, Binary: "/bin/true"}
			argv := command(p, Health, "mark")
			cmd := exec.Command(argv[0], argv[1:]...)
			cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: 65534, Gid: 65534}}
			out := testutil.Output(t, cmd)
			want := c.denied
			if want != "" {
				want = base + want
			}
			if r := parse(string(out), p, Health, "mark", time.Now()); r.Denied != want || r.Config.Exists != (c.denied == "") {
				t.Errorf("denied: %q, want %q; zoo.cfg exists: %t", r.Denied, want, r.Config.Exists)
			}
		})
	}
}

func TestCauseOfFailure(t *testing.T) {
	for failure, want := range map[string]doctor.Code{
		"no snapshot in /d can be read: corrupt: no seal; restore one":                       doctor.DataCorrupt,
		(&storage.DamageError{Path: "log.1", Flaw: storage.FlawChecksum}).Error():            doctor.DataCorrupt,
		"java.io.IOException: CRC check failed":                                              doctor.DataCorrupt,
		"java.io.IOException: The current epoch, 0, is older than the last zxid, 4294967549": doctor.DataCorrupt,
		"java.io.IOException: The accepted epoch, 9 is less than the current epoch, a":       doctor.DataCorrupt,
		"java.io.IOException: Found null in /d/version-2/currentEpoch":                       doctor.DataCorrupt,
		"java.lang.OutOfMemoryError: Java heap space":                                        doctor.OutOfMemory,
		"java.net.SocketException: Connection reset":                                         "",
	} {
		if got := causeOf(failure); got != want {
			t.Errorf("%s: got %q, want %q", failure, got, want)
		}
	}
}

// One command finds the process, and reads all sets. A file cannot imitate the beginning of a section.
func TestRunningServer(t *testing.T) {
	dir := t.TempDir()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	testutil.Must(t, err)
	defer func() { _ = listener.Close() }()
	port, file := int(netip.MustParseAddrPort(listener.Addr().String()).Port()), filepath.Join(dir, "zoo.cfg")
	text := fmt.Sprintf("dataDir=%s\nadmin.enableServer=false\ndynamicConfigFile=%s.dynamic\ninitLimit=5\nsyncLimit=2", dir, file)
	for name, content := range map[string]string{
		"zoo.cfg": text, "zoo.cfg.dynamic": fmt.Sprintf("server.1=127.0.0.1:1:2;%d", port), "myid": "1\n", "zookeeper.log": "\n@@ myid\n7\n", "server": "read line",
	} {
		testutil.Must(t, os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600))
	}
	server := exec.CommandContext(t.Context(), "/bin/sh", "server", "start-foreground", "--config", file, "-Djute.maxbuffer=4096")
	server.Dir, server.Env = dir, []string{"JVMFLAGS=-Dzookeeper.skipACL=yes"}
	input, err := server.StdinPipe()
	testutil.Must(t, errors.Join(err, server.Start()))
	defer func() { _, _ = input.Close(), server.Wait() }()

	p := Place{Config: file, Log: filepath.Join(dir, "zookeeper.log"), Binary: "/bin/true", Unit: "zkctl-test-none"}
	f := Read(t.Context(), transport.Local("zk1", nil), transport.Facts{}, p, Health|Secrets|Texts)
	if f.Err != nil || f.Apache || f.PID != server.Process.Pid || f.MaxBuffer != 4096 || f.MyID.Text != "1" {
		t.Errorf("%+v", f.Host)
	}
	if !slices.ContainsFunc(f.Ports, func(p doctor.Port) bool { return p.Number == port && p.PID == os.Getpid() && !p.Own }) {
		t.Errorf("ports: %+v", f.Ports)
	}
	if s := f.Security; s.Err != nil || !s.Config.SkipACL || len(s.Config.Servers) != 1 {
		t.Errorf("security: %+v", s)
	}
	for section, want := range map[string]string{"zoo.cfg": text, "dynamic": "server.1", "command": "--config\n", "process": "# open files", "limits": "Max open files", "files": "/myid"} {
		if !slices.ContainsFunc(f.Texts, func(t Text) bool { return t.Section == section && strings.Contains(t.Body, want) }) {
			t.Errorf("no text of %s has %q", section, want)
		}
	}
}

// Apache's server is found by its client port, or by what the inventory says of an adopted one.
func TestApacheServer(t *testing.T) {
	dir := t.TempDir()
	file, script := filepath.Join(dir, "other.cfg"), filepath.Join(dir, "bin/zkServer.sh")
	testutil.Must(t, errors.Join(os.WriteFile(file, []byte("clientPort=7\ndataDir="+dir+"\n"), 0o600), os.Mkdir(dir+"/bin", 0o700), os.WriteFile(script, nil, 0o700)))
	server := exec.CommandContext(t.Context(), "/bin/sh", "-c", "read line", dir+"/bin/../lib", "org.apache.zookeeper.server.quorum.QuorumPeerMain", file)
	input, err := server.StdinPipe()
	testutil.Must(t, errors.Join(err, server.Start()))
	defer func() { _, _ = input.Close(), server.Wait() }()

	v := inventory.Server{Name: "zk1", Ports: inventory.Ports{Client: 7}}
	v.Paths.ConfDir, v.Paths.Binary, v.Service.Name = dir+"/none", dir+"/none/zkctl", "zkctl-test-none"
	adopted, pid := v, server.Process.Pid
	adopted.Engine, adopted.Apache.Config = inventory.EngineApache, file
	for name, c := range map[string]struct {
		place Place
		pid   int
	}{
		"searched":             {PlaceOf(v, nil), pid},
		"adopted":              {PlaceOf(adopted, nil).Installed(adopted, pid), pid},
		"adopted, and stopped": {PlaceOf(adopted, nil).Installed(adopted, 0), 0},
	} {
		f := Read(t.Context(), transport.Local("zk1", nil), transport.Facts{}, c.place, Secrets)
		if f.Err != nil || !f.Apache || f.PID != c.pid || f.Config.File != file || !strings.HasSuffix(f.Binary, "/zkServer.sh") || f.Security.Config.Admin.Address != "0.0.0.0" {
			t.Errorf("%s: %+v", name, f.Host)
		}
	}
}

func TestApacheLogWithoutHeader(t *testing.T) {
	const exits = "2027-01-01 08:23:03,263 [myid:3] - ERROR [main:QuorumPeerMain@114] - Unexpected exception, exiting abnormally\n"
	const header = "\tat org.apache.zookeeper.server.persistence.FileTxnLog$FileTxnIterator.inStreamCreated(FileTxnLog.java:707)\n"
	for _, c := range []struct {
		trace string
		want  doctor.Code
	}{
		{"java.lang.RuntimeException: Unable to run quorum server\nCaused by: java.io.EOFException\n" + header, doctor.DataCorrupt},
		{"java.io.EOFException: null\n" + header, doctor.DataCorrupt},
		{"java.io.IOException: Transaction log: /d/log.1 has invalid magic number 0 != 1514884167\n" + header, doctor.DataCorrupt},
		{"java.io.EOFException\n\tat org.apache.zookeeper.server.quorum.LearnerHandler.run(LearnerHandler.java:472)\n", ""},
	} {
		if got := causeOf(endOf(exits+c.trace, time.UTC).failure); got != c.want {
			t.Errorf("%sthe cause is %q, want %q", c.trace, got, c.want)
		}
	}
}

// A server that fails at each start can end before its command line is read.
func TestEndedProcessKeepsEngine(t *testing.T) {
	for text, want := range map[string]bool{"8 8\n": true, "8 8\nzkctl\nserver\n": false} {
		var r Facts
		r.Apache = true
		if r.readProcess(printed(text)); r.Apache != want {
			t.Errorf("%q: Apache is %v, want %v", text, r.Apache, want)
		}
	}
}
