package apachebed

import (
	"bytes"
	"cmp"
	"embed"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/test/ensemble"
	"github.com/zkctl/zkctl/test/harness"
	"github.com/zkctl/zkctl/test/kdc"
	"github.com/zkctl/zkctl/test/need"
	"github.com/zkctl/zkctl/test/testbed"
)

//go:embed *.sh
var scripts embed.FS

// A Site says where a layout has its parts on each host.
type Site struct {
	Config     string
	DataDir    string
	DataLogDir string // empty if the transaction logs are in DataDir
	Unit       string // empty if the server has no unit of its own
}

func sites() map[Layout]Site {
	return map[Layout]Site{
		Debian:    {Config: "/etc/zookeeper/conf/zoo.cfg", DataDir: "/var/lib/zookeeper", Unit: "zookeeper.service"},
		Tarball34: {Config: "/opt/zookeeper/conf/zoo.cfg", DataDir: "/srv/zk/data", DataLogDir: "/srv/zk/txlog"},
		Kafka39:   {Config: "/opt/kafka/config/zookeeper.properties", DataDir: "/var/lib/kafka/zookeeper", Unit: "kafka-zookeeper.service"},
	}
}

// cheapJVM has the options with which a server needs the least CPU time and memory.
const cheapJVM = "-Xmx96m -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -XX:-UsePerfData"

// software returns a tar archive with the packages or jars of a layout.
func software(t *testing.T, o Options) []byte {
	t.Helper()
	ensemble.ClassPath(t)
	need.File(t, "/usr/share/zookeeper/bin/zkServer.sh", "zookeeper")
	var files []string
	switch o.Layout {
	case Debian:
		files, _ = filepath.Glob(filepath.Join(debianPackages(t), "*.deb")) // tar refuses an empty list
	case Tarball34:
		files = ensemble.ReleaseJars(t, cmp.Or(o.Release, ensemble.Line34))
	case Kafka39:
		files = ensemble.ReleaseJars(t, cmp.Or(o.Release, ensemble.Line39))
	}
	return testutil.Output(t, exec.CommandContext(t.Context(), "tar", append([]string{"-c", "--mode=644", "--transform=s,.*/,,"}, files...)...))
}

// debianPackages returns a directory with the server's packages for the machine's release of Debian. They are downloaded
// once and kept in the user's cache. They are not installed on the machine.
func debianPackages(t *testing.T) string {
	t.Helper()
	const script = `set -e
dir=$1/$(dpkg-query -W -f '${Version}' libzookeeper-java)
if [ ! -d "$dir" ]; then
	mkdir -p "$1"
	work=$(mktemp -d "$dir.XXXXXX")
	trap 'rm -rf "$work"' EXIT
	cd "$work"
	apt-get -q -o Acquire::Retries=3 -o Acquire::http::Timeout=20 download libzookeeper-java zookeeper zookeeperd >&2
	mv -T "$work" "$dir" || [ -d "$dir" ] # another test may have been faster
fi
printf %s "$dir"`
	cache, err := os.UserCacheDir()
	harness.Must(t, err)
	var said bytes.Buffer
	cmd := exec.CommandContext(t.Context(), "sh", "-c", script, "sh", filepath.Join(cache, "zkctl-test", "packages"))
	cmd.Stderr = &said
	dir, err := cmd.Output()
	if err != nil {
		need.Installed(t, fmt.Errorf("download Debian's packages: %w: %s", err, &said), "--download-only zookeeperd")
	}
	return string(dir)
}

// install runs the layout's script on the hosts of all servers. It runs in a directory with the software, and its
// environment describes the server.
func (b *Bed) install(t *testing.T, software []byte) {
	t.Helper()
	script, err := scripts.ReadFile(string(b.options.Layout) + ".sh")
	harness.Must(t, err)
	const unpack = `set -eu; work=$(mktemp -d); trap 'rm -r "$work"' EXIT; cd "$work"; tar -x; umask 022` + "\n"
	harness.Each(t, b.Servers, func(h *testbed.Host) error {
		env := []string{
			"env", "ID=" + strconv.Itoa(slices.Index(b.Servers, h)+1), "SETTINGS=" + b.settings(h),
			"FLAGS=" + strings.Join(append([]string{cheapJVM}, b.options.Flags...), " "),
			"CONFIG=" + b.Site.Config, "DATA=" + b.Site.DataDir, "SUPER=" + SuperLogin,
		}
		if b.options.SASL {
			env = append(env, "SASL_USER="+SASLUser, "SASL_PASSWORD="+SASLPassword)
		}
		if b.KDC != nil {
			env = append(env, "PRINCIPAL=zookeeper/"+h.Name+"@"+b.KDC.Realm)
		}
		_, err := h.ExecInput(t.Context(), bytes.NewReader(software), append(env, "sh", "-c", unpack+cmp.Or(b.options.Script, string(script)))...)
		return err
	})
}

// settings returns the end of a host's configuration file.
func (b *Bed) settings(own *testbed.Host) string {
	lines := []string{
		"tickTime=200", "initLimit=100", "syncLimit=25", "maxSessionTimeout=40000", "preAllocSize=1024",
		"clientPort=2181", "dataDir=" + b.Site.DataDir,
	}
	if b.Site.DataLogDir != "" {
		lines = append(lines, "dataLogDir="+b.Site.DataLogDir)
	}
	for i, h := range b.Servers {
		address := h.Name
		if b.options.ByAddress {
			address = h.Addr.String()
		}
		if h == own && b.options.Layout == Tarball34 {
			address = "0.0.0.0"
		}
		if len(b.Servers) > 1 {
			lines = append(lines, fmt.Sprintf("server.%d=%s:2888:3888", i+1, address))
		}
	}
	return strings.Join(append(lines, b.options.Config...), "\n")
}

// startKerberos starts a KDC on the controller. All hosts get its krb5.conf, and the servers and the operator get keytabs.
func (b *Bed) startKerberos(t *testing.T) {
	t.Helper()
	b.KDC = kdc.Start(t, kdc.Options{Host: b.Controller().Addr.String(), Command: b.Controller().Command})
	for _, h := range b.Hosts() {
		harness.CopyIn(t, h, b.KDC.Config, "/etc/krb5.conf", "644")
	}
	for _, h := range b.Servers {
		harness.CopyIn(t, h, b.KDC.Keytab("zookeeper/"+h.Name), "/etc/security/keytabs/zookeeper.keytab", "600")
	}
	keytab := b.KDC.Keytab(SASLUser)
	if b.Operator != nil {
		harness.CopyIn(t, b.Operator, keytab, ClientKeytab, "600")
	}
	b.SASL = &client.SASL{Kerberos: &client.Kerberos{Keytab: keytab, Config: b.relayKDC(t)}}
}

// relayKDC returns the path of a krb5.conf for clients in this process. They dial the KDC from the machine's network, which
// has no route to the controller. So the file names a relay on loopback.
func (b *Bed) relayKDC(t *testing.T) string {
	t.Helper()
	relay := func(from net.Conn) {
		defer func() { _ = from.Close() }()
		to, err := b.Controller().Dial(t.Context(), "tcp", b.KDC.Address)
		if err != nil {
			return // the client reports the closed connection
		}
		go func() { _, _ = io.Copy(to, from); _ = to.Close() }()
		_, _ = io.Copy(from, to)
	}
	address := testutil.Serve(t, func(conn net.Conn) { go relay(conn) })
	text := testutil.ReadFile(t, b.KDC.Config)
	text = bytes.ReplaceAll(text, []byte(b.KDC.Address), []byte(address))
	return testutil.TempFile(t, "krb5.conf", string(text))
}
