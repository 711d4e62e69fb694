package securityscan

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/hostread"
	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/doctor"
	"github.com/zkctl/zkctl/pkg/install/transport"
	"github.com/zkctl/zkctl/pkg/server/config"
)

// closed is the zoo.cfg of a server that has nothing open. Later lines replace its values.
const closed = `dataDir=/d
initLimit=5
syncLimit=2
server.1=a:1:2
server.2=b:1:2
secureClientPort=2281
ssl.clientAuth=none
sslQuorum=true
superUser=admin
enforce.auth.enabled=true
enforce.auth.schemes=sasl
`

func parseConfig(text string, sources ...config.Source) *config.Config {
	cfg, _ := hostread.ParseConfig("zoo.cfg", text, "", sources...)
	return cfg
}

func readHost(t *testing.T, p hostread.Place) Host {
	t.Helper()
	return HostOf(hostread.Read(t.Context(), transport.Local("a", nil), transport.Facts{}, p, hostread.Secrets))
}

func hostWith(more string) Host {
	return Host{Config: parseConfig(closed + more)}
}

func TestJudge(t *testing.T) {
	const hosts = "hosts: [{name: a, address: 10.0.0.1}, {name: b, address: 10.0.0.2}]\n"
	app := Server{Host: Host{Digests: map[string][]string{"app": {"app:new"}}}}
	covered := make(map[doctor.Code]bool)
	for name, c := range map[string]struct {
		server    Server
		tree      Tree
		want      []doctor.Code
		line      string
		inventory string
	}{
		"closed":                {server: Server{Host: hostWith("")}, tree: Tree{Readable: []string{"/a"}}},
		"plain between servers": {server: Server{Host: hostWith("portUnification=true")}, want: []doctor.Code{serversOpen, serversPlain}, line: "managed: true"},
		"a default ensemble": {server: Server{Host: Host{Config: parseConfig("dataDir=/d\nclientPort=2181\ninitLimit=1\nsyncLimit=1\nserver.1=a:1:2\nserver.2=b:1:2\n4lw.checkACL=true\n" +
			"quorum.auth.enableSasl=true\nquorum.auth.learnerRequireSasl=true\nquorum.auth.serverRequireSasl=true")}}, tree: Tree{Writable: []string{"/"}},
			want: []doctor.Code{loginOptional, znodesWritable, clientsPlain}, line: "superUser: admin"},
		"a password, but no TLS":    {server: Server{Host: hostWith("sslQuorum=false\nquorum.auth.serverRequireSasl=true")}, want: []doctor.Code{serversPlain}, line: "managed: true"},
		"no TLS for clients":        {server: Server{Host: hostWith("secureClientPort=0\nclientPort=2181")}, want: []doctor.Code{clientsPlain}, line: "managed: true"},
		"both ports":                {server: Server{Host: hostWith("clientPort=2181")}, want: []doctor.Code{plainPort}, line: "secureOnly: true", inventory: "tls: {managed: true}"},
		"a port in the member list": {server: Server{Host: hostWith("server.1=a:1:2;2181")}, want: []doctor.Code{plainPort}, line: "secureClient: 2281"},
		"the answer counts":         {server: Server{Host: hostWith(""), Door: Door{Tried: true, Anonymous: true}}, tree: Tree{Readable: []string{"/a ${b}"}}, want: []doctor.Code{loginOptional, znodesReadable}, line: "required: true"},
		"without an answer":         {server: Server{Host: hostWith("enforce.auth.enabled=false"), Door: Door{Err: errors.ErrUnsupported}}, want: []doctor.Code{loginOptional}, line: "required: true"},
		"certificates are logins":   {server: Server{Host: hostWith("ssl.clientAuth=need"), Door: Door{Tried: true, Anonymous: true}}},
		"digest":                    {server: Server{Host: hostWith(""), Door: Door{Tried: true, MadeUp: true}}, want: []doctor.Code{madeUpLogin}, line: "required: true"},
		"digest in zoo.cfg":         {server: Server{Host: hostWith("enforce.auth.schemes=sasl,digest")}, want: []doctor.Code{madeUpLogin}, line: "required: true"},
		"words that check ACLs":     {server: Server{Host: hostWith("4lw.commands.whitelist=*\n4lw.checkACL=true")}},
		"an ephemeral znode":        {server: Server{Host: hostWith("")}, tree: Tree{Writable: []string{"/a/e"}, Ephemeral: []string{"/a/e"}}, want: []doctor.Code{znodesWritable}},
		"no super user":             {server: Server{Host: Host{Config: parseConfig("dataDir=/d\nsecureClientPort=1")}}, want: []doctor.Code{noSuperUser}, line: "superUser: admin"},
		"skipACL":                   {server: Server{Host: hostWith("skipACL=yes\nreconfigEnabled=true")}, want: []doctor.Code{aclsSkipped, reconfigOpen}, line: `skipACL: "no"`},
		"znodes":                    {server: Server{Host: hostWith("")}, tree: Tree{Writable: []string{"/", "/a"}}, want: []doctor.Code{znodesWritable}, line: `path: "/a"`},
		"a quota":                   {server: Server{Host: hostWith("")}, tree: Tree{Writable: []string{"/zookeeper/quota/a"}}, want: []doctor.Code{znodesWritable}, line: `path: "/zookeeper",`},
		"AdminServer":               {server: Server{Host: hostWith("admin.serverAddress=10.0.0.1")}, want: []doctor.Code{httpExposed}, line: "admin.serverAddress"},
		"metrics":                   {server: Server{Host: hostWith("metricsProvider.className=org.apache.zookeeper.metrics.prometheus.PrometheusMetricsProvider")}, want: []doctor.Code{httpExposed}, line: "httpHost"},
		"words":                     {server: Server{Host: hostWith("4lw.commands.whitelist=srvr,wchp,mntr")}, want: []doctor.Code{wordsNamePaths}, line: "4lw.checkACL"},
		"only as a client":          {server: Server{Door: Door{Tried: true, Plain: true}}, want: []doctor.Code{plainPort}, line: "managed: true"},
		"a removed password":        {server: app, tree: Tree{Digests: []DigestEntry{{User: "app", ID: "app:old"}}}, want: []doctor.Code{removedPassword}},
		"a removed user":            {server: app, tree: Tree{Digests: []DigestEntry{{User: "gone", ID: "gone:old", WithSASL: true}}}, want: []doctor.Code{removedPassword}},
		"digests in use":            {server: app, tree: Tree{Digests: []DigestEntry{{User: "app", ID: "app:new"}, {User: "other", ID: "other:any"}}}},
		"files":                     {server: Server{Host: Host{Readable: []string{"/k"}, Previous: []string{"app"}}}, want: []doctor.Code{secretReadable, previousPassword}},
	} {
		t.Run(name, func(t *testing.T) {
			r := Judge(Facts{Servers: []Server{c.server}, Tree: c.tree})
			var got []doctor.Code
			for _, f := range r.Findings {
				got, covered[f.Code] = append(got, f.Code), f.Why != "" && f.Advice != ""
			}
			if !slices.Equal(got, c.want) || !strings.Contains(r.Lines, c.line) || c.line == "" && r.Lines != "" {
				t.Errorf("%s, want %s, and %q in\n%s", got, c.want, c.line, r.Lines)
			}
			inv, err := inventory.Parse(inventory.Options{}, inventory.Source{Name: "hosts.yaml", Dir: "/", Text: []byte(hosts + c.inventory)},
				inventory.Source{Name: "lines", Dir: "/", Text: []byte(r.Lines)})
			if err == nil {
				_, err = inv.Resolve(nil)
			}
			if err != nil {
				t.Errorf("%v\n%s", err, r.Lines)
			}
		})
	}
	for _, code := range Codes() {
		if !covered[code] {
			t.Errorf("no case has %s with a reason and advice", code)
		}
	}
}

// Apache's server has another default, and takes settings from its command line.
func TestOptionsOfTheProcess(t *testing.T) {
	apache := parseConfig(closed, hostread.Options([]string{"java", "-Dzookeeper.skipACL=yes"}, nil, true)...)
	if !apache.SkipACL || loopback(apache.Admin.Address) {
		t.Errorf("skipACL %t, AdminServer at %s", apache.SkipACL, apache.Admin.Address)
	}
	ours := parseConfig(closed, hostread.Options([]string{"zkctl", "-D", "skipACL=yes"}, []string{"A=b", "JVMFLAGS=-Dzookeeper.admin.serverPort=9"}, false)...)
	if !ours.SkipACL || ours.Admin.Port != 9 || !loopback(ours.Admin.Address) {
		t.Errorf("skipACL %t, AdminServer at %s:%d", ours.SkipACL, ours.Admin.Address, ours.Admin.Port)
	}
}

func TestReadHost(t *testing.T) {
	dir, err := os.MkdirTemp("/tmp", "exposure") // others cannot enter the directories above t.TempDir
	testutil.Must(t, err)
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	at := func(name string) string { return filepath.Join(dir, name) }
	write := func(name string, mode os.FileMode, text string) error {
		return errors.Join(os.WriteFile(at(name), []byte(text), mode), os.Chmod(at(name), mode))
	}
	err = errors.Join(os.Chmod(dir, 0o755), os.Mkdir(at("private"), 0o700), write("private/key", 0o644, ""), write("keytab", 0o644, ""),
		write("jaas", 0o640, `Server { A required user_a="1" previous_a="2" /* previous_b="3" */; B required keyTab="`+at("keytab")+`"; };`),
		write("zoo.cfg", 0o644, closed+"ssl.keyStore.password=x\nssl.keyStore.location="+at("private/key")+"\njava.security.auth.login.config="+at("jaas")))
	testutil.Must(t, err)
	h := readHost(t, hostread.Place{Config: at("zoo.cfg"), Exact: true})
	if h.Err != nil || !slices.Equal(h.Readable, []string{at("keytab"), at("zoo.cfg")}) || !slices.Equal(h.Previous, []string{"a"}) {
		t.Errorf("%v, readable %q, previous %q", h.Err, h.Readable, h.Previous)
	}
}

// A restart in place reads zoo.cfg again in the same process.
func TestChangedSinceStart(t *testing.T) {
	dir, now := t.TempDir(), time.Now()
	write := func(name, text string, after time.Duration) string {
		file := filepath.Join(dir, name)
		testutil.Must(t, errors.Join(os.WriteFile(file, []byte(text), 0o600), os.Chtimes(file, now, now.Add(after))))
		return file
	}
	found := hostread.Place{PID: os.Getpid(), Exact: true, Config: write("zoo.cfg", "clientPort=2181\ndataDir="+dir+"\n", time.Hour)}
	for after, want := range map[time.Duration]bool{0: true, 2 * time.Hour: false} {
		write("zookeeper_server.pid", strconv.Itoa(found.PID), after)
		if h := readHost(t, found); h.Err != nil || h.Changed != want {
			t.Errorf("started after %v: changed is %t, %v", after, h.Changed, h.Err)
		}
	}
}

// The TLS port inherits clientPortAddress, so removing that key would open the port on all addresses.
func TestClosingPlainPortKeepsAddress(t *testing.T) {
	bound := &inventory.Server{}
	bound.Config = inventory.Config{{Key: "clientPortAddress", Value: "10.0.0.1"}}
	for _, entries := range [][2]*inventory.Server{{bound, nil}, {{}, bound}, {{}, nil}} {
		host := hostWith("clientPort=2181")
		text := Judge(Facts{Servers: []Server{{Host: host, Entry: entries[0]}, {Host: host, Entry: entries[1]}}}).Lines
		if strings.Contains(text, "secureClientPortAddress") != slices.Contains(entries[:], bound) || strings.Contains(text, "Remove from config") {
			t.Errorf("got\n%s", text)
		}
	}
}
