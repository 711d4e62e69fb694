package automate

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/test/freeport"
	"github.com/zkctl/zkctl/test/need"
	"github.com/zkctl/zkctl/test/pki"
)

// A reading is a command line in which @ stands for a file.
type reading struct {
	line, file string
	status     int
	want       string // a part of the output; the same for the file and for each pipe
}

// refusal is the part of the message for a pipe that cannot be used.
const refusal = "is not a file"

func readings() []reading {
	const tls = "status --servers $(cat secure.address) --tls "
	return []reading{
		{"inventory check @", "hosts.yaml", 0, "shop"},
		{"inventory targets @", "hosts.yaml", 1, "zk1 of ensemble shop: it has no port for metrics"},
		{"status @", "hosts.yaml", 0, "HEALTHY"},
		{"status -i @", "hosts.yaml", 0, "HEALTHY"},
		{"install --yes -i @", "hosts.yaml", 0, "othing to"},
		{"restart --dry-run -i @", "hosts.yaml", 0, "zk1"},
		{"purge --dry-run -i @", "hosts.yaml", 0, ""},
		{"backup --to ensembles -i @", "hosts.yaml", 0, "znodes at"},
		{"znode log /a -i @", "hosts.yaml", 0, "create"},
		{"znode get /a --at 0s -i @", "hosts.yaml", 0, "saved"},
		{"shell -i @ get /a", "hosts.yaml", 0, "saved"},
		{"support-bundle --file bundle.tar.gz -i @; tar xzOf bundle.tar.gz --wildcards '*inventory/*'; rm bundle.tar.gz", "hosts.yaml", 0, "name: shop"},

		{"backup verify @", "backup", 0, "valid"},
		{"backup verify @", "longer", 1, "behind its end"},
		{"restore @ --dry-run -i hosts.yaml", "backup", 0, "replaces shop"},
		{"restore @ --yes -i hosts.yaml", "longer", 1, "behind its end"},
		{"znode get /a --backup @", "backup", 0, "saved"},
		{"znode get /a --backup @", "longer", 1, "behind its end"},
		{"znode diff /a --backup @", "backup", 0, ""},
		{"znode restore /a --backup @ --dry-run", "backup", 0, ""},
		{"server restore @ --config other.cfg --yes", "backup", 0, "Restored"},
		{"server restore @ --config other.cfg --yes", "longer", 1, "behind its end"},

		{"znode create /b --from @; zkctl znode get /b; zkctl znode delete /b", "value", 0, "from a file"},
		{"znode set /c --from @; zkctl znode get /c; zkctl znode set /c old", "value", 0, "from a file"},
		{"config set /c @; zkctl znode get /c; zkctl znode set /c old", "value", 0, "from a file"},
		{"znode import @ /d; zkctl znode get /d; zkctl znode deleteall /d --yes", "export.json", 0, "saved"},
		{"znode reconfig --file @", "members", 1, "econfig is disabled"},
		{"config render --once @:rendered; cat rendered; rm rendered", "template", 0, "plain text"},
		{"znode whoami --auth-file @", "login", 0, "ann"},
		{tls + "--tls-ca @ --tls-cert own.pem", "ca.pem", 0, "HEALTHY"},
		{tls + "--tls-ca ca.pem --tls-cert @", "own.pem", 0, "HEALTHY"},
		{tls + "--tls-ca ca.pem --tls-cert cert.pem --tls-key @", "key.pem", 0, "HEALTHY"},
		{tls + "--tls-ca ca.pem --tls-cert own.pem --tls-key-password-file @", "value", 0, "HEALTHY"},

		{"server status @", "shop/conf/zoo.cfg", 0, "standalone"},
		{"server config --config @", "other.cfg", 0, "dataDir="},
		{"server check @", "other.cfg", 0, "would start"},
		{"server force-new-ensemble --config @ --yes", "other.cfg", 0, "new history"},
		{"4lw srvr --config @", "shop/conf/zoo.cfg", 0, "standalone"},
		{"snapshot create --from-memory @", "shop/conf/zoo.cfg", 1, "files"},

		{"server start @", "", 1, refusal},
		{"server start-foreground --config @", "", 1, refusal},
		{"server restart @", "", 1, refusal},
		{"server print-cmd @", "", 1, refusal},
		{"server status shop/conf/zoo.cfg --pid-file @", "", 1, refusal},
		{"server backup --job @", "", 1, refusal},
		{"purge --config @", "", 1, refusal},
		{"install --yes -i hosts.yaml --binary @", "", 1, refusal},
		{"upgrade --yes -i hosts.yaml --binary @", "", 1, refusal},
		{"recover --yes -i hosts.yaml --binary @", "", 1, refusal},
		{"restore backup --yes -i hosts.yaml --binary @", "", 1, refusal},
		{"adopt $(cat secure.address) --identity-file @", "", 1, refusal},
		{"inventory pull $(cat secure.address) --identity-file @", "", 1, refusal},
		{"snapshot dump @", "", 1, "save it as a file"},
		{"snapshot verify @", "", 1, "save it as a file"},
		{"snapshot stats @", "", 1, "save it as a file"},
		{"snapshot diff other @", "", 1, "save it as a file"},
		{"txnlog dump @", "", 1, "save it as a file"},
		{"txnlog verify @", "", 1, "save it as a file"},
		{"txnlog stats @", "", 1, "save it as a file"},
		{"txnlog verify shop/zkdatalog --snapshot @", "", 1, "save it as a file"},
	}
}

// scripts returns the command with each kind of pipe, and with the file. Without a file, nobody writes to the pipe.
func (r reading) scripts() []string {
	with := func(before, name string) string {
		if name == "-" && strings.Contains(r.line, "@:") { // -:FILE is refused as an unknown flag
			name = "/dev/stdin"
		}
		return "export ZKCTL_INVENTORY=hosts.yaml; " + before + " timeout -s KILL 120 zkctl " + strings.Replace(r.line, "@", name, 1)
	}
	const fifo = "rm -f fifo; mkfifo fifo;"
	if r.file == "" {
		return []string{with(fifo, "fifo"), with(fifo+"exec 3<>fifo;", "/dev/fd/3"), with(fifo+"exec <>fifo;", "/dev/stdin"), with(fifo+"exec <>fifo;", "-")}
	}
	cat := "cat " + r.file
	return []string{with("", r.file), with("", "<("+cat+")"), with(fifo+cat+" >&- 2>&- >fifo & trap \"kill $! 2>&- || :\" EXIT;", "fifo"), with(cat+" |", "/dev/stdin"), with(cat+" |", "-")}
}

// withInputs starts the ensembles shop and secure, and writes the files of the readings.
func (w world) withInputs(t *testing.T) {
	t.Helper()
	w.install(t, "hosts.yaml", "shop")
	ports := freeport.Many(t, 2)
	ca := pki.NewAuthority(t, "ca")
	own := ca.Issue(t, pki.Request{Name: "own", Hosts: []string{"127.0.0.1"}})
	for name, text := range map[string]string{
		"value": "from a file", "template": "plain text", "login": "digest:ann:secret", "members": "server.1=127.0.0.1:1:2\n",
		"other.cfg": fmt.Sprintf("dataDir=%s/other\nclientPort=%d\nclientPortAddress=127.0.0.1\nadmin.enableServer=false\n", w, ports[1]),
		"ca.pem":    string(ca.CertPEM()), "own.pem": string(own.StorePEM(t)), "cert.pem": string(own.CertPEM()), "key.pem": string(own.KeyPEM(t)),
	} {
		testutil.WriteFile(t, w.path(name), text, 0o600)
	}
	w.run(t, 0, `export ZKCTL_INVENTORY=hosts.yaml; zkctl znode create /a saved; zkctl znode create /c old; zkctl znode export /a export.json
zkctl backup --to - >backup; cat backup backup >longer; mkdir other; zkctl server restore backup --config other.cfg --yes`)
	testutil.WriteFile(t, w.path("secure.cfg"), fmt.Sprintf("dataDir=%[1]s/secure\nsecureClientPort=%[2]d\nsecureClientPortAddress=127.0.0.1\nadmin.enableServer=false\n"+
		"4lw.commands.whitelist=*\nssl.keyStore.location=%[1]s/own.pem\nssl.trustStore.location=%[1]s/ca.pem\n", w, ports[0]), 0o600)
	testutil.WriteFile(t, w.path("secure.address"), fmt.Sprint("127.0.0.1:", ports[0]), 0o600)
	w.run(t, 0, "zkctl server start secure.cfg")
	t.Cleanup(func() { w.run(t, 0, "zkctl server stop secure.cfg") })
}

// Wherever a command reads a file, a pipe gives the same result, or is refused before it is read.
func TestPipesAsFiles(t *testing.T) {
	need.Integration(t)
	w := newWorld(t)
	w.withInputs(t)
	for _, r := range readings() {
		t.Run(r.line, func(t *testing.T) {
			for _, script := range r.scripts() {
				w.run(t, r.status, script, r.want)
			}
		})
	}
	t.Run("two uses of one pipe", func(t *testing.T) {
		w.run(t, 1, "cat hosts.yaml | zkctl shell -i -", "the inventory and the commands cannot both")
		w.run(t, 1, "cat hosts.yaml | zkctl znode set /a --from /dev/stdin -i -", "the inventory and the data cannot both")
		w.run(t, 1, "cat hosts.yaml | zkctl znode import - /e -i /dev/stdin", "the inventory and the data cannot both")
		w.run(t, 1, "cat hosts.yaml | zkctl znode get /a --auth-file - -i -", "cannot both")
		w.run(t, 1, "echo 'set /a --from /dev/stdin' | zkctl shell -i hosts.yaml", "the commands and the data cannot both")
		w.run(t, 1, `printf 'set /c --from /dev/fd/3\nset /a --from /dev/fd/3\n' | zkctl shell -i hosts.yaml 3< <(cat value)`, "only once")
		w.run(t, 0, "zkctl znode get /a -i hosts.yaml", "saved")
	})
	t.Run("an inventory that must be a file", func(t *testing.T) {
		for _, script := range (reading{line: "rename zk1 zk9 --yes -i @", file: "hosts.yaml"}).scripts()[1:] {
			w.run(t, 1, script, "cannot be changed")
		}
		w.run(t, 1, "zkctl inventory check -i hosts.yaml -i <(echo 'tls: {managed: true}')", "tls.managed needs a file")
	})
	t.Run("snapshots", func(t *testing.T) {
		w.run(t, 1, "zkctl restore <(cat other/version-2/snapshot.*) -i hosts.yaml", "it is a snapshot")
		w.run(t, 1, "mkfifo snapshot.5; zkctl restore snapshot.5 -i hosts.yaml", refusal)
	})
	t.Run("a signal ends the wait", func(t *testing.T) {
		w.run(t, 1, "mkfifo silent; zkctl status -i silent & exec 3>silent; kill $!; wait $!", "wait for silent")
	})
}

// A new flag that names a file needs a reading.
func TestReadingsHaveAllFlags(t *testing.T) {
	notRead := []string{"--log-file", "--before"}
	page := testutil.ReadFile(t, "../../../docs/reference/commands.md")
	for _, m := range regexp.MustCompile("(?m)^\\| `(?:(-\\w), )?(--[a-z-]+) FILE`").FindAllStringSubmatch(string(page), -1) {
		tried := func(r reading) bool {
			return strings.Contains(r.line, m[2]+" @") || m[1] != "" && strings.Contains(r.line, m[1]+" @")
		}
		if !slices.ContainsFunc(readings(), tried) && !slices.Contains(notRead, m[2]) {
			t.Errorf("no reading has %s", m[2])
		}
	}
}
