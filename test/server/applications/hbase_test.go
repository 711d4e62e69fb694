package applications

import (
	"fmt"
	"slices"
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
	*java
	section string              // of the page
	parent  string              // the znode that the section names
	servers map[string]*process // by port
	driver  *process
}

const hbaseMaster = "org.apache.hadoop.hbase.master.HMaster"

func newHBase(t *testing.T, s *site, jars []string) *hbase {
	t.Helper()
	j := s.compile(t, "testdata/HBaseDriver.java", classPath(t, jars))
	for _, p := range []string{"java.nio", "sun.nio.ch", "java.lang", "java.lang.reflect", "jdk.internal.misc", "jdk.internal.ref"} {
		j.flags = append(j.flags, "--add-opens=java.base/"+p+"=ALL-UNNAMED")
	}
	return &hbase{java: j, section: "HBase", parent: "/hbase", servers: map[string]*process{}}
}

func (h *hbase) startRole(t *testing.T, role string, args ...string) *process {
	t.Helper()
	port, config := fmt.Sprint(freeport.One(t)), h.settings(t, h.section, 0)
	for line := range strings.Lines(fmt.Sprintf(hbaseConfig, h.dir, port)) {
		key, value, _ := strings.Cut(strings.TrimSpace(line), "=")
		config += "<property><name>" + key + "</name><value>" + value + "</value></property>\n"
	}
	h.write(t, role+port+"/hbase-site.xml", "<configuration>\n"+config+"</configuration>\n")
	h.servers[port] = h.start(t, role+port, args...)
	return h.servers[port]
}

// boot starts n masters and n region servers.
func (h *hbase) boot(t *testing.T, w *world, n int) *hbase {
	t.Helper()
	for range n {
		h.startRole(t, "master", hbaseMaster, "start")
		h.startRole(t, "region", "org.apache.hadoop.hbase.regionserver.HRegionServer", "start")
	}
	w.awaitChildren(t, h.parent+"/rs", n)
	w.awaitChildren(t, h.parent+"/backup-masters", n-1)
	h.driver = h.startRole(t, "driver", "apps.HBaseDriver")
	h.driver.do(t, "load")
	return h
}

func startHBase(t *testing.T, w *world, n int) *hbase {
	t.Helper()
	return newHBase(t, w.site, hbase26()).boot(t, w, n)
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
	sample.Omit(t)
	w := steady(t)
	h := startHBase(t, w, 1)
	w.run(t, h.driver, closingRestart)
	verify(t, h.driver)
}

func TestHBaseOperations(t *testing.T) {
	scenario(t, 2)
	w := installed(t, "", manySnapshots)
	h := startHBase(t, w, 2)
	w.operate(t, h.driver)
	h.fail(t)
	verify(t, h.driver)
}

func TestHBaseMigration(t *testing.T) {
	scenario(t, 0)
	w := adopted(t, apachebed.Debian)
	h := startHBase(t, w, 2)
	w.migrate(t, h.driver)
	h.fail(t)
	verify(t, h.driver)
}

func TestHBaseSecured(t *testing.T) {
	scenario(t, 1)
	w, password := secured(t, addUser("hbase", "/hbase"))
	h := newHBase(t, w.site, slices.Concat(hbase26(), netty("4.1.130.Final"), group("io.netty", "4.1.130.Final", "netty-codec")))
	h.section, h.parent = "HBase with logins and TLS", "/hbase/main"
	h.flags = append(h.flags, w.secure(t, "hbase", "wrong")...)
	h.startRole(t, "refused", hbaseMaster, "start").refused(t)
	w.awaitChildren(t, "/hbase", 0)

	w.secure(t, "hbase", password)
	h.boot(t, w, 1)

	// The page warns that HBase leaves its znodes open, and says that install closes them.
	w.requireOwner(t, h.parent+"/master", "world", "anyone")
	w.run(t, h.driver, "install")
	w.requireOwner(t, h.parent+"/master", "sasl", "hbase")
	w.run(t, h.driver, "restart")
	verify(t, h.driver)
}
