package applications

import (
	"fmt"
	"strings"
	"syscall"
	"testing"

	"github.com/zkctl/zkctl/test/apachebed"
	"github.com/zkctl/zkctl/test/freeport"
	"github.com/zkctl/zkctl/test/sample"
)

// Hadoop's usual local file system holds back the end of a log for its checksums, so that a killed server would lose rows.
const hbaseConfig = `hbase.rootdir=file://%s/hbase
fs.file.impl=org.apache.hadoop.fs.RawLocalFileSystem
hbase.unsafe.stream.capability.enforce=false
hbase.wal.provider=filesystem
hbase.master.port=%s
hbase.regionserver.port=%[2]s
hbase.master.info.port=-1
hbase.regionserver.info.port=-1
hbase.regionserver.handler.count=4
hbase.master.wait.on.regionservers.timeout=1000
hbase.client.retries.number=100
`

// hbase is a cluster under load.
type hbase struct {
	servers map[string]*process // by port
	driver  *process
}

// startHBase starts n masters and n region servers.
func startHBase(t *testing.T, w *world, n int) *hbase {
	t.Helper()
	j := w.compile(t, "HBaseDriver", hbase26())
	for _, p := range []string{"java.nio", "sun.nio.ch", "java.lang", "java.lang.reflect", "jdk.internal.misc", "jdk.internal.ref"} {
		j.flags = append(j.flags, "--add-opens=java.base/"+p+"=ALL-UNNAMED")
	}
	h := &hbase{servers: map[string]*process{}}
	start := func(role string, args ...string) *process {
		port, config := fmt.Sprint(freeport.One(t)), w.settings(t, "HBase", 0)
		for line := range strings.Lines(fmt.Sprintf(hbaseConfig, w.dir, port)) {
			key, value, _ := strings.Cut(strings.TrimSpace(line), "=")
			config += "<property><name>" + key + "</name><value>" + value + "</value></property>\n"
		}
		w.write(t, role+port+"/hbase-site.xml", "<configuration>\n"+config+"</configuration>\n")
		h.servers[port] = j.start(t, role+port, args...)
		return h.servers[port]
	}
	for range n {
		start("master", "org.apache.hadoop.hbase.master.HMaster", "start")
		start("region", "org.apache.hadoop.hbase.regionserver.HRegionServer", "start")
	}
	w.awaitChildren(t, "/hbase/rs", n)
	w.awaitChildren(t, "/hbase/backup-masters", n-1)
	h.driver = start("driver", "apps.HBaseDriver")
	h.driver.do(t, "load")
	return h
}

// fail kills the active master, and then the region server whose address is in ZooKeeper because it has hbase:meta.
func (h *hbase) fail(t *testing.T) {
	t.Helper()
	for _, role := range []string{"master", "meta"} {
		port := h.driver.do(t, role)
		h.servers[port].end(t, syscall.SIGKILL)
		t.Logf("a killed %s server: %s", role, h.driver.do(t, "work"))
		if h.driver.do(t, role) == port {
			t.Errorf("the killed %s server was not replaced", role)
		}
	}
}

func TestHBaseRestart(t *testing.T) {
	w := steady(t)
	h := startHBase(t, w, 1)
	w.run(t, h.driver, "restart")
	verify(t, h.driver)
}

func TestHBaseOperations(t *testing.T) {
	sample.Omit(t)
	t.Parallel()
	w := installed(t, "", manySnapshots)
	h := startHBase(t, w, 2)
	w.operate(t, h.driver)
	h.fail(t)
	verify(t, h.driver)
}

func TestHBaseMigration(t *testing.T) {
	sample.Omit(t)
	t.Parallel()
	w := adopted(t, apachebed.Debian)
	h := startHBase(t, w, 2)
	w.migrate(t, h.driver)
	h.fail(t)
	verify(t, h.driver)
}
