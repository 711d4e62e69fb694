package findings

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/pkg/doctor"
	"github.com/zkctl/zkctl/test/ensemble"
	"github.com/zkctl/zkctl/test/harness"
	"github.com/zkctl/zkctl/test/sample"
)

// TestApache causes the faults on ensembles of Apache ZooKeeper, whose hosts have no zkctl. They are installed as Debian's
// package does it, with a systemd unit. Each release has its turn with a third of the faults.
func TestApache(t *testing.T) {
	t.Parallel()
	releases := []struct {
		line, exact string        // exact is "" for Debian's
		hides       []doctor.Code // it does not show them
	}{
		{"3.8", "", nil},
		{"3.9", ensemble.Line39, nil},
		// It starts without a valid snapshot and copies the leader's data, and tells neither its member list nor the size of writes.
		{"3.4", ensemble.Line34, []doctor.Code{doctor.DataCorrupt, doctor.MembersDiffer, doctor.LargeData}},
	}
	for i, r := range releases {
		t.Run(r.line+"-line", func(t *testing.T) { // the bare numbers would all get the same system
			t.Parallel()
			w := &world{owner: t, kind: kind{apache: true, release: r.exact, top: "paths: {dataDir: /var/lib/zookeeper, dataLogDir: /var/lib/zookeeper}"}}
			for j, f := range lists.Filter(faults(), func(f fault) bool { return f.apache }) {
				if slices.Contains(r.hides, f.code) {
					continue
				}
				f.says, f.step = nil, "" // they are about zkctl's servers
				t.Run(f.title(), func(t *testing.T) {
					sample.Omit(t)
					sample.Rotate(t, i+j, len(releases))
					ensemble.ClassPath(t) // or skip
					w.play(t, f)
				})
			}
		})
	}
}

const apacheUnit = `[Unit]
Description=Apache ZooKeeper
After=network-online.target
[Service]
User=zookeeper
ExecStart=/usr/share/zookeeper/bin/zkServer.sh start-foreground
Restart=on-failure
RestartSec=2s
[Install]
WantedBy=multi-user.target
`

// apacheEnvironment is read by the scripts of Debian's package.
const apacheEnvironment = `ZOOCFGDIR=/etc/zookeeper/conf
ZOOCFG=/etc/zookeeper/conf/zoo.cfg
ZOO_LOG_DIR=/var/log/zookeeper
JAVA=/usr/bin/java
JMXDISABLE=true
JVMFLAGS="-Xmx256m -XX:+UseSerialGC -XX:TieredStopAtLevel=1"
CLASSPATH="/etc/zookeeper/conf:/usr/share/java/slf4j-api.jar:/usr/share/java/slf4j-log4j12.jar:/usr/share/java/log4j-1.2.jar:/usr/share/java/zookeeper.jar:/opt/release/*"
`

const apacheLogging = `log4j.rootLogger=INFO, FILE
log4j.appender.FILE=org.apache.log4j.RollingFileAppender
log4j.appender.FILE.File=/var/log/zookeeper/zookeeper.log
log4j.appender.FILE.layout=org.apache.log4j.PatternLayout
log4j.appender.FILE.layout.ConversionPattern=%d{ISO8601} [myid:%X{myid}] - %-5p [%t:%C{1}@%L] - %m%n
`

// installApache starts an empty ensemble of Apache ZooKeeper.
func (w *world) installApache(t *testing.T) {
	t.Helper()
	const data = "/var/lib/zookeeper"
	lines := []string{
		"tickTime=500", "initLimit=20", "syncLimit=10", "snapCount=100", "clientPort=2181", "dataDir=" + data,
		"4lw.commands.whitelist=*", "admin.enableServer=false", "autopurge.purgeInterval=24",
	}
	for i, h := range w.Servers {
		lines = append(lines, fmt.Sprintf("server.%d=%s:2888:3888", i+1, h.Name))
	}
	for i, h := range w.Servers {
		if w.release != "" { // its jars take the place of Debian's
			for _, jar := range ensemble.ReleaseJars(t, w.release) {
				harness.CopyIn(t, h, jar, "/opt/release/"+filepath.Base(jar), "644")
			}
			execIn(t, h, "cd /usr/share/java && rm zookeeper*.jar && cp metrics-core.jar snappy-java.jar /opt/release")
		}
		execIn(t, h, `mkdir -p /etc/zookeeper/conf "$1" /var/log/zookeeper && cd /etc/zookeeper/conf || exit 1
echo "$2" >zoo.cfg; echo "$3" >log4j.properties; echo "$4" >/etc/systemd/system/zookeeper.service; echo "$5" >"$1"/myid; echo "$6" >environment
chown -R zookeeper:zookeeper "$1" /var/log/zookeeper; systemctl daemon-reload; systemctl enable -q --now zookeeper`,
			data, strings.Join(lines, "\n"), apacheLogging, apacheUnit, fmt.Sprint(i+1), apacheEnvironment)
	}
	w.Write(t, inv, w.inventory())
	w.settle(t, nil)
}
