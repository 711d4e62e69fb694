package install

import (
	"context"
	"encoding/binary"
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/apache/discover"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

// logText returns a transaction log in the format of Apache ZooKeeper, with the given zxids and preallocated space at
// the end.
func logText(zxids ...int64) string {
	text := []byte("ZKLG\x00\x00\x00\x02\x00\x00\x00\x00\x00\x00\x00\x00")
	for _, z := range zxids {
		text = binary.BigEndian.AppendUint64(text, 0xabc) // checksum
		text = binary.BigEndian.AppendUint32(text, 40)
		text = append(text, make([]byte, 12)...) // session and cxid
		text = binary.BigEndian.AppendUint64(text, uint64(z))
		text = append(text, make([]byte, 20)...)
		text = append(text, 'B')
	}
	return string(append(text, make([]byte, 4096)...))
}

func (h *fakeHost) put(path, text string) {
	h.mkdir(filepath.Dir(path))
	h.files[path] = &fakeFile{data: text}
}

// An existing installation is found through any of its traces, whether its server runs or not. The finding says what to
// do.
func TestEarlierInstallation(t *testing.T) {
	const conf = "dataDir=/data/zookeeper\nserver.1=a:2888:3888\nserver.2=b:2888:3888:observer\n"
	byHand := func(h *fakeHost) {
		h.put("/data/zookeeper/myid", "2\n")
		h.put("/data/zookeeper/version-2/log.100000001", logText(0x100000001, 0x100000007))
	}
	for _, tc := range []struct {
		name, leads string
		prepare     func(h *fakeHost)
		ignore      string
		want        []string // parts of the finding; empty if there must be none
		outcome     Outcome
	}{
		{name: "a stopped unit of Apache's", leads: "line\t/etc/systemd/system/zookeeper.service\tExecStart=/opt/zk/bin/zkServer.sh start\n",
			prepare: func(h *fakeHost) { byHand(h); h.put("/opt/zk/conf/zoo.cfg", conf) }, outcome: Fail,
			want: []string{"/data/zookeeper holds", "a stopped server", "up to zxid 0x100000007", "id 2", "1=a:2888:3888", "2=b:2888:3888:observer", "zookeeper.service",
				"id: 2, paths: {dataDir: /data/zookeeper, dataLogDir: /data/zookeeper}", "--take-over", "--ignore-data /data/zookeeper"}},
		{name: "a process", leads: "process\t77\t/usr/bin/java -cp x org.apache.zookeeper.server.quorum.QuorumPeerMain /srv/my.cfg\nprocess\t78\t/bin/sh -c org.apache.zookeeper.server /etc/other.cfg\n",
			prepare: func(h *fakeHost) { byHand(h); h.put("/srv/my.cfg", conf) }, outcome: Fail, want: []string{"a running server", "process 77", "stop that server first"}},
		{name: "zkctl, started by hand", leads: "process\t77\t/usr/local/bin/zkctl server start-foreground --config /srv/my.cfg\n",
			prepare: func(h *fakeHost) { byHand(h); h.put("/srv/my.cfg", conf) }, outcome: Fail, want: []string{"process 77"}},
		{name: "data without a zoo.cfg", leads: "data\t/data/zookeeper\t\n", prepare: byHand, outcome: Fail, want: []string{"/data/zookeeper holds", "id 2"}},
		{name: "told to go on without", leads: "data\t/data/zookeeper\t\n", prepare: byHand, ignore: "/data/zookeeper/", outcome: Warn, want: []string{"ignored as requested"}},
		{name: "a package that never ran", leads: "conf\t/etc/zookeeper/conf/zoo.cfg\t\n", prepare: func(h *fakeHost) { h.put("/etc/zookeeper/conf/zoo.cfg", conf) }},
		{name: "another ensemble of zkctl", leads: "data\t/data/zookeeper\t\n", prepare: func(h *fakeHost) {
			byHand(h)
			h.put("/data/zookeeper/.zkctl", "# Written by zkctl: whose data these are.\nensemble=other\nserver=zk1\n")
		}},
		{name: "a server with another name", leads: "line\t/etc/systemd/system/zkctl-old.service\tExecStart=/x /srv/my.cfg\nprocess\t77\t/usr/local/bin/zkctl server start-foreground --config /srv/my.cfg\n", prepare: func(h *fakeHost) {
			byHand(h)
			h.put("/srv/my.cfg", conf)
			h.put("/data/zookeeper/.zkctl", "# Written by zkctl: whose data these are.\nensemble=test\nserver=old\n")
		}, outcome: Warn, want: []string{"a running server", "zkctl rename old zk1 -i"}},
		{name: "the server has data", leads: "data\t/data/zookeeper\t\n", prepare: func(h *fakeHost) {
			byHand(h)
			h.write("5")
			for _, dir := range []string{"zkdata", "zkdatalog"} {
				h.files["/var/lib/zkctl/"+dir+"/.zkctl"] = &fakeFile{data: "# Written by zkctl\n"}
			}
		}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			f := newFakes(t, 1)
			tc.prepare(f["zk1"])
			f["zk1"].leads = tc.leads
			s := f.session(t, f.inventory(t, 1), func(o *Options) { o.IgnoreData = []string{tc.ignore} })
			findings, err := s.Preflight(t.Context())
			findings = slices.DeleteFunc(findings, func(f Finding) bool { return f.Check != "earlier data" })
			must(t, err)
			if len(tc.want) == 0 {
				if len(findings) > 0 {
					t.Errorf("told: %+v", findings)
				}
				return
			}
			if len(findings) != 1 || findings[0].Outcome != tc.outcome {
				t.Fatalf("told: %+v", findings)
			}
			for _, want := range tc.want {
				if text := findings[0].Detail + "\n" + findings[0].Remedy; !strings.Contains(text, want) {
					t.Errorf("it does not say %q: %s", want, text)
				}
			}
		})
	}
}

// This runs the scripts of the search on a real file system, where the other tests use a fake host.
func TestNewestLog(t *testing.T) {
	dir := t.TempDir()
	for name, text := range map[string]string{"log.9": logText(9), "log.100000001": logText(0x100000001, 0x10000000a), "log.abc.txt": "", "snapshot.200000000": ""} {
		must(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	s := session(t, localInventory(t, dir, 1, []int{1, 2, 3}, ""), func(o *Options) { o.Binary = smallBinary(t, "a program") })
	if got, err := discover.LastZxid(t.Context(), s.hosts.Machines[0].Host, dir); err != nil || got != 0x10000000a {
		t.Errorf("got 0x%x, %v", got, err)
	}
	if out, err := exec.Command("/bin/sh", "-n", "-c", discover.SearchScript).CombinedOutput(); err != nil {
		t.Errorf("%v: %s", err, out)
	}
}

// privateHost has a directory of another user.
type privateHost struct{ *fakeHost }

func (h privateHost) ReadFile(ctx context.Context, file string) ([]byte, error) {
	if strings.HasPrefix(file, "/home/bob/") {
		return nil, fs.ErrPermission
	}
	return h.fakeHost.ReadFile(ctx, file)
}

// The server of another user must not stop an installation without root. Root must not overlook what it cannot read.
func TestUnreadableEarlierInstallation(t *testing.T) {
	for uid, want := range map[int]error{1000: nil, 0: fs.ErrPermission} {
		h := newFakeHost(t, "zk1", false)
		h.facts.UID, h.leads = uid, "conf\t/home/bob/zoo.cfg\t\n"
		s := fakeSession(t, h, remoteInventory(t, ""), func(o *Options) {
			o.Connect = func(context.Context, inventory.Server, string) (transport.Host, error) { return privateHost{h}, nil }
		})
		if _, err := s.Preflight(t.Context()); !errors.Is(err, want) {
			t.Errorf("as user %d: %v", uid, err)
		}
	}
}
