package compare

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/server/config"
)

const (
	dirs  = "dataDir=/zk/data\ndataLogDir=/zk/logs\nclientPort=2181\n"
	three = "server.1=10.0.0.1:2888:3888\nserver.2=10.0.0.2:2888:3888\nserver.3=10.0.0.3:2888:3888\n"
)

var elected = time.Date(2020, 1, 1, 0, 0, 0, 0, time.UTC)

// A scene starts as the first member of three, with an inventory that matches.
type scene struct {
	Host
	Wanted
}

func newScene() *scene {
	s := &scene{}
	s.Own = []netip.Addr{netip.MustParseAddr("10.0.0.1")}
	s.Names = make(map[string][]netip.Addr)
	s.Dirs = map[string]Dir{
		"/zk/data": {Real: "/zk/data/version-2", Snapshots: true, Zxid: 0x100000014, MyID: "1", Elected: elected},
		"/zk/logs": {Real: "/zk/logs/version-2", Logs: true},
	}
	s.Configs = []Config{cfg("/old/zoo.cfg", dirs+three)}
	for id := 1; id <= 3; id++ {
		s.Servers = append(s.Servers, server(id))
	}
	return s
}

func server(id int) inventory.Server {
	return inventory.Server{Name: fmt.Sprintf("zk%d", id), ID: id, Address: fmt.Sprintf("10.0.0.%d", id),
		Ports: inventory.Ports{Client: 2181, Quorum: 2888, Election: 3888}, Paths: inventory.Paths{DataDir: "/zk/data", DataLogDir: "/zk/logs"}}
}

func cfg(file, text string) Config {
	properties, _ := config.ParseProperties([]byte(text))
	return Config{File: file, Properties: properties, Modified: elected.Add(-time.Hour)}
}

// A change makes a scene differ.
type change = func(*scene)

func old(text string) change {
	return func(s *scene) { s.Configs = []Config{cfg("/old/zoo.cfg", text)} }
}

func oldList(from, to string) change { return old(dirs + strings.Replace(three, from, to, 1)) }

func also(file, text string) change {
	return func(s *scene) { s.Configs = append(s.Configs, cfg(file, text)) }
}

func use(u Use) change { return func(s *scene) { s.Configs[0].Use, s.Configs[0].Process = u, "77" } }

func paths(data, logs string) change {
	return func(s *scene) { s.Servers[0].Paths = inventory.Paths{DataDir: data, DataLogDir: logs} }
}

func dir(path string, edit func(*Dir)) change {
	return func(s *scene) {
		d := s.Dirs[path]
		if d.Real == "" {
			d.Real = path + "/version-2"
		}
		edit(&d)
		s.Dirs[path] = d
	}
}

func name(host, address string) change {
	return func(s *scene) { s.Names[host] = []netip.Addr{netip.MustParseAddr(address)} }
}

func settings(text string) change { return func(s *scene) { s.ZooCfg = []byte(text) } }

func noConfig(s *scene)    { s.Configs = nil }
func onlyZk1(s *scene)     { s.Servers = s.Servers[:1] }
func othersEmpty(s *scene) { s.OthersEmpty = true }

var (
	neverElected = dir("/zk/data", func(d *Dir) { d.Elected = time.Time{} })
	noLogs       = dir("/zk/logs", func(d *Dir) { d.Logs = false })
	listInData   = dir("/zk/data", func(d *Dir) { d.Members = cfg("", three).Members() })
)

// An example has parts of the refusals and of the warnings that a scene must have.
type example struct {
	name           string
	changes        []change
	refuses, warns []string
}

func with(changes ...change) []change { return changes }
func says(parts ...string) []string   { return parts }

func check(t *testing.T, examples []example) {
	for _, e := range examples {
		t.Run(e.name, func(t *testing.T) {
			s := newScene()
			for _, c := range e.changes {
				c(s)
			}
			s.Server = s.Servers[0]
			got := make(map[bool]string)
			for _, d := range Compare(s.Host, s.Wanted) {
				got[d.Refuse] += d.What + "\n  " + d.Do + "\n"
			}
			for refuse, want := range map[bool][]string{true: e.refuses, false: e.warns} {
				if len(want) == 0 && got[refuse] != "" || strings.Contains(got[refuse], "hunter2") {
					t.Errorf("unexpected (refusal: %v):\n%s", refuse, got[refuse])
				}
				for _, part := range want {
					if !strings.Contains(got[refuse], part) {
						t.Errorf("%q is missing (refusal: %v):\n%s", part, refuse, got[refuse])
					}
				}
			}
		})
	}
}

const rightPaths = `set "paths: {dataDir: /zk/data, dataLogDir: /zk/logs}" for host zk1`

func TestDirectories(t *testing.T) {
	check(t, []example{
		{name: "the same"},
		{name: "no dataLogDir", changes: with(paths("/zk/data", "/default")), refuses: says("/old/zoo.cfg", rightPaths)},
		{name: "no dataDir", changes: with(paths("/default", "/zk/logs")), refuses: says(rightPaths)},
		{name: "swapped", changes: with(paths("/zk/logs", "/zk/data")), refuses: says(rightPaths)},
		{name: "one directory for two", changes: with(paths("/zk/data", "/zk/data")), refuses: says(rightPaths)},
		{name: "two directories for one", changes: with(old("dataDir=/zk/data\n"+three), noLogs, dir("/zk/data", func(d *Dir) { d.Logs = true })),
			refuses: says("paths: {dataDir: /zk/data, dataLogDir: /zk/data}")},
		{name: "both elsewhere", changes: with(paths("/a", "/b")), refuses: says(rightPaths)},
		{name: "an older copy", changes: with(paths("/a", "/a"), dir("/a", func(d *Dir) { d.Snapshots, d.Logs = true, true })), refuses: says(rightPaths)},
		{name: "both elsewhere on purpose", changes: with(paths("/a", "/b"), func(s *scene) { s.Ignored = []string{"/zk/data/"} }), warns: says("nothing to take over")},
		{name: "another ensemble on the host", changes: with(also("/other/zoo.cfg", "dataDir=/other\nclientPort=2182\n"), dir("/other", func(d *Dir) { d.Logs = true }))},
		{name: "symbolic links", changes: with(paths("/link", "/zk/logs"), func(s *scene) { s.Dirs["/link"] = s.Dirs["/zk/data"] })},
		{name: "slashes and blanks", changes: with(old("dataDir = /zk//data/ \ndataLogDir:/zk/logs/\n" + three))},
		{name: "saved by Windows", changes: with(old("\xef\xbb\xbf" + strings.ReplaceAll(dirs+three, "\n", "\r\n")))},
		{name: "the last line counts", changes: with(old("dataLogDir=/before\n" + dirs + three))},
		{name: "relative", changes: with(old("dataDir=data\ndataLogDir=./logs\n"+three), func(s *scene) { s.Configs[0].WorkingDir = "/zk" })},
		{name: "a path that needs quotes", changes: with(old("dataDir=/zk/data\ndataLogDir=/my logs, new\n"+three), noLogs), refuses: says("dataLogDir: '/my logs, new'}")},
		{name: "the installation moves the logs", changes: with(use(InPlace), paths("/zk/data", "/new")), warns: says("will be moved", rightPaths)},
		{name: "the disk of the logs is not mounted", changes: with(func(s *scene) { delete(s.Dirs, "/zk/logs") }), refuses: says("/zk/logs", "mounted")},
		{name: "a member without logs", changes: with(noLogs), warns: says("no transaction log")},
		{name: "a standalone server without logs", changes: with(old(dirs), onlyZk1, neverElected, noLogs), refuses: says("no transaction log", "zkctl restore")},
		{name: "it still runs", changes: with(use(Running)), refuses: says("process 77", "stop it")},
	})
}

func TestMembers(t *testing.T) {
	check(t, []example{
		{name: "one of three", changes: with(onlyZk1), refuses: says(
			`add "- {name: zk2, address: 10.0.0.2, id: 2, ports: {quorum: 2888, election: 3888}}"`, "name: zk3")},
		{name: "an observer is missing", changes: with(old(dirs + three + "server.4=[fd00::4]:1:2:observer;3\n")),
			refuses: says("{name: zk4, address: 'fd00::4', id: 4, ports: {client: 3, quorum: 1, election: 2}, role: observer}")},
		{name: "one more", changes: with(func(s *scene) { s.Servers = append(s.Servers, server(4)) }), refuses: says("remove host zk4")},
		{name: "swapped ids", changes: with(func(s *scene) { s.Servers[1].ID, s.Servers[2].ID = 3, 2 }), refuses: says(`"id: 2" for host zk2`, `"id: 3" for host zk3`)},
		{name: "another myid", changes: with(dir("/zk/data", func(d *Dir) { d.MyID = "2" })), refuses: says(`"address: 10.0.0.2, id: 2" for host zk1`)},
		{name: "another address", changes: with(oldList("10.0.0.3", "10.0.9.3")), refuses: says(`"address: 10.0.9.3" for host zk3`)},
		{name: "other ports", changes: with(oldList("2:2888:3888", "2:3888:2888")), refuses: says(`"ports: {quorum: 3888, election: 2888}" for host zk2`)},
		{name: "was an observer", changes: with(oldList("3:2888:3888", "3:2888:3888:observer")), refuses: says(`"role: observer" for host zk3`)},
		{name: "was a voter", changes: with(func(s *scene) { s.Servers[2].Role = inventory.Observer }), refuses: says(`"role: participant" for host zk3`)},
		{name: "id 0", changes: with(oldList("server.3", "server.0")), refuses: says("ids from 1 to 255")},
		{name: "listens on all addresses", changes: with(oldList("10.0.0.1", "0.0.0.0"))},
		{name: "listens on all IPv6 addresses", changes: with(oldList("10.0.0.1", "[::]"))},
		{name: "0.0.0.0 for another server", changes: with(oldList("10.0.0.2", "0.0.0.0")), refuses: says("host zk2")},
		{name: "a host name", changes: with(oldList("10.0.0.2", "b.example"), name("b.example", "10.0.0.2"))},
		{name: "the name of another host", changes: with(oldList("10.0.0.2", "b.example"), name("b.example", "10.0.0.9")), refuses: says("address: b.example")},
		{name: "capitals", changes: with(oldList("10.0.0.2", "B.Example."), func(s *scene) { s.Servers[1].Address = "b.example" })},
		{name: "the own name is loopback", changes: with(oldList("10.0.0.1", "a"), name("a", "127.0.1.1"))},
		{name: "behind NAT", changes: with(func(s *scene) { s.Servers[0].Address = "203.0.113.1" })},
		{name: "another interface", changes: with(oldList("10.0.0.1", "10.1.0.1"), func(s *scene) { s.Own = append(s.Own, netip.MustParseAddr("10.1.0.1")) }),
			refuses: says("address: 10.1.0.1")},
		{name: "loopback in the inventory", changes: with(func(s *scene) { s.Servers[0].Address = "127.0.0.1" }), refuses: says("address: 10.0.0.1")},
		{name: "a dynamic file", changes: with(old(dirs+"dynamicConfigFile=/old/members\n"+three), onlyZk1), refuses: says("name: zk2")},
		{name: "a lost dynamic file", changes: with(old(dirs+"dynamicConfigFile=/old/members\n"), onlyZk1), refuses: says("votes alone"), warns: says("/old/members")},
		{name: "standalone", changes: with(old(dirs), neverElected, onlyZk1)},
		{name: "standalone with its own line", changes: with(old(dirs+"server.1=localhost:1:2\n"), neverElected, onlyZk1)},
		{name: "standalone beside servers with data", changes: with(old(dirs), neverElected), refuses: says("whose only host is zk1")},
		{name: "standalone beside empty servers", changes: with(old(dirs), neverElected, othersEmpty), warns: says("will copy its data")},
		{name: "made standalone", changes: with(old(dirs), onlyZk1, func(s *scene) { s.Configs[0].Modified = elected.Add(time.Hour) }), warns: says("comes from an ensemble")},
	})
}

func TestWithoutConfig(t *testing.T) {
	none := says("no zoo.cfg was found")
	check(t, []example{
		{name: "standalone", changes: with(noConfig, neverElected, onlyZk1), warns: none},
		{name: "a member", changes: with(noConfig), warns: says("does not say who the other members are")},
		{name: "a member alone", changes: with(noConfig, onlyZk1), refuses: says("votes alone"), warns: none},
		{name: "a member with observers", changes: with(noConfig, func(s *scene) { s.Servers[1].Role, s.Servers[2].Role = inventory.Observer, inventory.Observer }),
			refuses: says("votes alone"), warns: none},
		{name: "the snapshot has the members", changes: with(noConfig, listInData), warns: none},
		{name: "the snapshot has more members", changes: with(noConfig, listInData, func(s *scene) { s.Servers = s.Servers[:2] }), refuses: says("name: zk3"), warns: none},
		{name: "logs nearby", changes: with(noConfig, listInData, paths("/zk/data", "/default")), refuses: says(rightPaths), warns: none},
		{name: "logs of another server nearby", changes: with(noConfig, listInData, paths("/zk/data", "/zk/data"), dir("/zk/logs", func(d *Dir) { d.Taken = true })),
			refuses: says("set paths.dataLogDir to"), warns: none},
		{name: "only the first snapshot", changes: with(noConfig, neverElected, onlyZk1, noLogs, dir("/zk/data", func(d *Dir) { d.Zxid = 0 })), refuses: says("no transaction log"), warns: none},
		{name: "snapshots nearby", changes: with(noConfig, onlyZk1, paths("/zk/logs", "/zk/logs")), refuses: says(rightPaths), warns: none},
		{name: "swapped", changes: with(noConfig, listInData, paths("/zk/logs", "/zk/data")), refuses: says(rightPaths), warns: none},
		{name: "logs in dataDir", changes: with(noConfig, listInData, noLogs, dir("/zk/data", func(d *Dir) { d.Logs = true })), refuses: says("dataLogDir: /zk/data}"), warns: none},
		{name: "logs in both", changes: with(noConfig, listInData, dir("/zk/data", func(d *Dir) { d.Logs = true })), refuses: says("as the old server had them"), warns: none},
		{name: "3.4 before its first snapshot", changes: with(noConfig, neverElected, onlyZk1, dir("/zk/data", func(d *Dir) { d.Snapshots = false })), warns: none},
	})
}

func TestSeveralConfigs(t *testing.T) {
	const shipped = "dataDir=/zk/data\nclientPort=2181\n"
	older := also("/older/zoo.cfg", dirs+three+"server.4=10.0.0.4:2888:3888\n")
	check(t, []example{
		{name: "the unused file of a package", changes: with(also("/etc/zoo.cfg", shipped))},
		{name: "only that file, for a member", changes: with(old(shipped), onlyZk1), refuses: says("votes alone"), warns: says("no zoo.cfg")},
		{name: "only that file, for a standalone server", changes: with(old(shipped), onlyZk1, neverElected), warns: says("no zoo.cfg")},
		{name: "that file and an inventory without the logs", changes: with(old(shipped), onlyZk1, neverElected, paths("/zk/data", "/zk/data"), dir("/zk/data", func(d *Dir) { d.Zxid = 0 })),
			refuses: says(rightPaths)},
		{name: "two that disagree", changes: with(older), refuses: says("name: zk4", "rename it to /older/zoo.cfg.unused")},
		{name: "a unit names one", changes: with(older, use(Named))},
	})
}

func TestSettings(t *testing.T) {
	has := func(text string) change { return old(dirs + three + text) }
	check(t, []example{
		{name: "defaults and keys without an effect", changes: with(has("maxClientCnxns=60\nnio.numWorkerThreads=3\nautopurge.purgeInterval=1\nsslQuorum=false\n"))},
		{name: "kept", changes: with(has("sslQuorum=true\nssl.keyStore.password=hunter2\n"), settings("sslQuorum=true\nssl.keyStore.password=hunter2\n"))},
		{name: "TLS and SASL", changes: with(has("sslQuorum=true\nsecureClientPort=2281\nquorum.auth.enableSasl=true\nauthProvider.1=org.apache.zookeeper.server.auth.SASLAuthenticationProvider\n")),
			refuses: says("sslQuorum: true", "secureClientPort: 2281", "quorum.auth.enableSasl: true"), warns: says("authProvider.1: org.")},
		{name: "another password", changes: with(has("ssl.keyStore.password=hunter2\n"), settings("ssl.keyStore.password=other\n")), warns: says("ssl.keyStore.password: SECRET")},
		{name: "options of the JVM", changes: with(func(s *scene) {
			s.Configs[0].Flags = []config.Property{{Key: "jute.maxbuffer", Value: "4194304"}, {Key: "zookeeper.skipACL", Value: "yes"}, {Key: "user.timezone", Value: "UTC"}}
		}), warns: says("jute.maxbuffer: 4194304", "skipACL: yes")},
		{name: "the client port", changes: with(has("clientPort=2182\n")), warns: says(`"ports: {client: 2182}" for host zk1`)},
		{name: "the client address in the list", changes: with(old("dataDir=/zk/data\ndataLogDir=/zk/logs\n" + strings.Replace(three, "3888", "3888;10.0.0.1:2182", 1))),
			warns: says("client: 2182", "clientPortAddress: 10.0.0.1")},
		{name: "TTL znodes", changes: with(has("extendedTypesEnabled=true\n")), refuses: says(`"config: {extendedTypesEnabled: true}"`)},
		{name: "weights", changes: with(has("group.1=1:2:3\nweight.1=5\n")), refuses: says("group.1: '1:2:3'", "weight.1: 5")},
		{name: "weights are kept", changes: with(has("group.1=1:2:3\nweight.1=5\n"), settings(dirs+three+"group.1=1:2:3\nweight.1=5\n"))},
	})
}
