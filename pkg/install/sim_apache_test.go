package install

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/internal/datacopy"
	"github.com/zkctl/zkctl/pkg/install/internal/gather"
	"github.com/zkctl/zkctl/pkg/install/internal/host/driver"
)

const (
	simApacheConfig = "/opt/zk/conf/zoo.cfg"
	simApacheData   = "/data/zk"
	simApacheKeys   = "apache: {version: 3.8.4, config: " + simApacheConfig + ", dataDir: " + simApacheData + ", user: root, group: root, start: /opt/zk/bin/zkServer.sh start}\n"
)

// installApache gives a host a running server of Apache ZooKeeper.
func (h *simHost) installApache() {
	h.apache, h.java = true, true
	h.put(simApacheConfig, fmt.Sprintf("tickTime=2000\ninitLimit=10\nsyncLimit=5\nadmin.serverAddress=127.0.0.1\ndataDir=%s\nclientPort=%d\n%s", simApacheData, simPort, h.memberList()), 0o644)
	h.put(simApacheData+"/myid", fmt.Sprintln(h.id), 0o644)
}

// runApache runs the commands that find, stop and replace that server. It returns false for others.
func (h *simHost) runApache(argv []string) (out string, known bool) {
	script := func(part string) bool { return len(argv) > 2 && strings.Contains(argv[2], part) }
	switch {
	case slices.Contains(argv, driver.ApacheStateScript):
		if h.runs() && h.java {
			out = "77\n"
		}
	case script("process $pid does not end"):
		h.mu.Lock()
		defer h.mu.Unlock()
		h.java = false
	case script("mark=$1"):
		out = h.inspect(argv[4], argv[5:])
	case argv[0] == "/bin/sh" && len(argv) == 4: // no unit depends on it
	case slices.Contains(argv, gather.AddressScript):
	case script("$1 is gone"):
		if err := h.Rename(h.t.Context(), argv[4], argv[5]); err != nil && h.text(argv[5]) == "" {
			h.t.Error(err)
		}
	case argv[0] == "readlink":
		out = argv[len(argv)-1]
	case script("SASL authentication failed"), script("Exiting JVM"): // the logs have no refused login and no error
	case script("echo missing"), script("the jar of ZooKeeper"): // its programs exist
	case slices.Contains(argv, datacopy.Command):
		var r datacopy.Request
		if err := json.Unmarshal([]byte(argv[len(argv)-1]), &r); err != nil {
			h.t.Error(err)
		}
		if out = "{}"; r.Action == datacopy.Complete {
			h.mu.Lock()
			h.apache = r.To.DataDir == simApacheData
			h.mu.Unlock()
			h.setData(h.history, h.zxid)
		}
	default:
		return "", false
	}
	return out, true
}

// inspect answers the queries of package discover.
func (h *simHost) inspect(mark string, queries []string) (out string) {
	for q := range slices.Chunk(queries, 2) {
		answers := map[string]string{
			"cmdline": "java\x00-cp\x00/opt/zk/lib/zookeeper-3.8.4.jar\x00org.apache.zookeeper.server.quorum.QuorumPeerMain\x00" + simApacheConfig,
			"account": "root root", "cwd": "/", "file": h.text(q[1]), "list": "snapshot.0",
		}
		if h.java {
			answers["processes"] = "77"
		}
		out += fmt.Sprintf("\n%s %s %s\n%s", mark, q[0], q[1], answers[q[0]])
	}
	return out
}

// engine returns the key for a host of the inventory.
func (u simSetup) engine(id int) string {
	if u.has("apache") && id <= u.size() && !u.has("migrated") && !u.has(fmt.Sprint("migrated-zk", id)) || u.has(fmt.Sprint("back-zk", id)) {
		return ", engine: apache"
	}
	return ""
}

// migrated returns the inventory that zkctl migrate leads to.
func (u simSetup) migrated(c simCommand) simSetup {
	if c.has("--finish") {
		return u.edited("^apache")
	}
	for id := 1; id <= u.size(); id++ {
		switch name := fmt.Sprint("zk", id); {
		case c.has("--only") && !c.has(name):
		case c.has("--back"):
			u = u.edited("+back-" + name)
		default:
			u = u.edited("^back-"+name, "+migrated-"+name)
		}
	}
	return u
}
