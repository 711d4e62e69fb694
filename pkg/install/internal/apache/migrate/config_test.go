package migrate

import (
	"os"
	"os/user"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/apache/discover"
	"github.com/zkctl/zkctl/pkg/install/internal/host/driver"
	"github.com/zkctl/zkctl/pkg/install/internal/secure/authplan"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/transport"
	"github.com/zkctl/zkctl/pkg/server/config"
)

const (
	threeServers = "server.1=a:2888:3888\nserver.2=b:2888:3888\nserver.3=c:2888:3888\n"
	oldText      = "# ours\ntickTime = 2000\ninitLimit=10\nsyncLimit=\\\n  5\nclientPort=2181\ndataDir=/old\nserver.1=0.0.0.0:2888:3888\nserver.2=b:2888:3888\nserver.3=c:2888:3888\n"
	newText      = "dataDir=/new\nclientPort=2181\ntickTime=2000\ninitLimit=10\nsyncLimit=5\njute.maxbuffer=4000000\ncompatibleWith=3.8.0\n4lw.commands.whitelist=srvr, mntr\n"
)

var must = testutil.Must

func put(t *testing.T, path, text string) {
	t.Helper()
	testutil.WriteFile(t, path, text, 0o640)
}

func localHost(t *testing.T) driver.Host {
	t.Helper()
	me, err := user.Current()
	must(t, err)
	return driver.Host{Conn: transport.Local("zk1", nil), Facts: transport.Facts{User: me.Username}}
}

// newReturn returns the first of three servers, with nothing changed since the migration.
func newReturn(t *testing.T, version string) (r Return, dir string) {
	dir = t.TempDir()
	r = Return{Host: localHost(t), ZooCfg: []byte(newText + threeServers), Servers: []inventory.Server{{ID: 1}, {ID: 2}, {ID: 3}}}
	r.Server = inventory.Server{Name: "zk1", ID: 1, Paths: inventory.Paths{ConfDir: dir + "/new"}, Apache: inventory.Apache{Version: version, Config: dir + "/zoo.cfg", User: r.Host.Facts.User}}
	properties, _ := config.ParseProperties([]byte(oldText))
	r.Old = discover.Installation{PID: 9, ConfigFile: r.Server.Apache.Config, Argv: []string{"sh", "-cp", dir + "/conf:" + dir + "/lib/*"},
		Properties: properties, Flags: []config.Property{{Key: "jute.maxbuffer", Value: "4000000"}}}
	put(t, dir+"/lib/zookeeper-3.jar", "")
	put(t, dir+"/zoo.cfg", oldText)
	return r, dir
}

func (r *Return) replace(pairs ...string) {
	r.ZooCfg = []byte(strings.NewReplacer(pairs...).Replace(string(r.ZooCfg)))
}

func TestConfig(t *testing.T) {
	for name, c := range map[string]struct {
		change func(r *Return, dir string)
		edits  []string // of the old text
		more   string   // another file
	}{
		"no change": {change: func(*Return, string) {}},
		"adopt added the word conf": {change: func(r *Return, _ string) {
			r.Old.Flags = append(r.Old.Flags, config.Property{Key: "zookeeper.4lw.commands.whitelist", Value: "srvr,mntr"})
			r.replace("srvr, mntr", "srvr, mntr, conf")
		}},
		"the keys that keep it closed": {change: func(r *Return, _ string) {
			r.ZooCfg = append(r.ZooCfg, "exposeLike=3.8.0\njava.net.preferIPv4Stack=true\n"...)
		}},
		"adopt dropped the flag for IPv4": {change: func(r *Return, _ string) {
			r.Old.Flags = append(r.Old.Flags, config.Property{Key: "java.net.preferIPv4Stack", Value: "true"})
		}},
		"five servers": {edits: []string{"c:2888:3888\n", "c:2888:3888\nserver.4=d:2888:3888\nserver.5=e:2888:3888:observer\n"}, change: func(r *Return, _ string) {
			r.ZooCfg = append(r.ZooCfg, "server.4=d:2888:3888\nserver.5=e:2888:3888:observer\n"...)
			r.Servers = append(r.Servers, inventory.Server{ID: 4}, inventory.Server{ID: 5})
		}},
		"one server": {edits: []string{oldText[strings.Index(oldText, "server.1"):], ""}, change: func(r *Return, _ string) {
			r.replace(threeServers, "")
			r.Servers = r.Servers[:1]
		}},
		"settings": {edits: []string{"\\\n  5", "7", "=2181", "=2182", "c:2888:3888\n", "c:2888:3888\nmaxClientCnxns=9\n"}, change: func(r *Return, _ string) {
			r.replace("syncLimit=5", "syncLimit=7\nmaxClientCnxns=9\nmemoryLimitInMb=99", "=2181", "=2182")
		}},
		"a reconfig": {more: "zoo.cfg.dynamic.200000005", edits: []string{oldText[strings.Index(oldText, "server.1"):], "dynamicConfigFile=DIR/zoo.cfg.dynamic.200000005\nreconfigEnabled=true\n"}, change: func(r *Return, dir string) {
			put(t, dir+"/new/zoo.cfg.dynamic.200000005", threeServers)
			r.replace(threeServers, "reconfigEnabled=true\ndynamicConfigFile="+dir+"/new/zoo.cfg.dynamic.200000005\n")
		}},
		"a user was added to the copy of the JAAS file": {more: "jaas.conf", change: func(r *Return, dir string) {
			r.Paths = map[string]string{dir + "/jaas.conf": dir + "/new/jaas.conf"}
			put(t, dir+"/jaas.conf", "old")
			put(t, dir+"/new/jaas.conf", "new")
			must(t, os.Chtimes(dir+"/jaas.conf", time.Unix(1, 0), time.Unix(1, 0)))
		}},
	} {
		t.Run(name, func(t *testing.T) {
			r, dir := newReturn(t, "3.8.0")
			c.change(&r, dir)
			files, err := Config(t.Context(), r)
			must(t, err)
			got, more := oldText, ""
			for _, f := range files {
				if put(t, f.Path, string(f.Data)); filepath.Base(f.Path) == "zoo.cfg" {
					got = strings.ReplaceAll(string(f.Data), dir, "DIR")
				} else {
					more = filepath.Base(f.Path)
				}
				if f.Meta.Mode != 0o640 {
					t.Errorf("%s gets the mode %v", f.Path, f.Meta.Mode)
				}
			}
			if want := strings.NewReplacer(c.edits...).Replace(oldText); got != want || more != c.more {
				t.Errorf("got %q and\n%s\nwant %q and\n%s", more, got, c.more, want)
			}
			if files, err := Config(t.Context(), r); len(files) > 0 || err != nil {
				t.Errorf("the second time: %q, %v", files, err)
			}
		})
	}
}

func TestConfigKeepsAdminServerOnLoopback(t *testing.T) {
	r, dir := newReturn(t, "3.8.0")
	text := oldText + "admin.serverAddress=127.0.0.1\n"
	r.Old.Properties, _ = config.ParseProperties([]byte(text))
	put(t, dir+"/zoo.cfg", text)
	if files, err := Config(t.Context(), r); len(files) > 0 || err != nil {
		t.Errorf("got %q, %v, want no change", files, err)
	}
}

func TestConfigRefuses(t *testing.T) {
	add := func(lines string) func(*Return, string) {
		return func(r *Return, dir string) { r.ZooCfg = append(r.ZooCfg, strings.ReplaceAll(lines, "DIR", dir)...) }
	}
	for want, change := range map[string]func(r *Return, dir string){
		"run zkctl tls disable first":                    add("sslQuorum=true\nssl.quorum.keyStore.location=DIR/new/managed-tls/1.pem\n"),
		"settings for TLS: secureClientPort":             add("secureClientPort=2281\n"),
		"remove the section auth":                        add("java.security.auth.login.config=DIR/new/" + authplan.DirName + "/jaas-1.conf\n"),
		"3.4.13 does not have enforce.auth.enabled":      add("enforce.auth.enabled=true\n"),
		`set "config: {jute.maxbuffer: 4000000}"`:        add("jute.maxbuffer=8000000\n"),
		"ids [1 2 3 4], but the inventory has [1 2 3]":   add("server.4=d:2888:3888\n"),
		"the jar of ZooKeeper is missing":                func(_ *Return, dir string) { must(t, os.RemoveAll(dir+"/lib")) },
		"Java (/no/java) is missing":                     func(r *Return, _ string) { r.Old.Argv[0] = "/no/java" },
		"the account nobody-here is missing":             func(r *Return, _ string) { r.Server.Apache.User = "nobody-here" },
		"zoo.cfg is missing; install Apache ZooKeeper 3": func(_ *Return, dir string) { must(t, os.Remove(dir+"/zoo.cfg")) },
		"zkctl remove zk1, or install": func(r *Return, dir string) {
			r.Old = discover.Installation{}
			must(t, os.Remove(dir+"/zoo.cfg"))
		},
	} {
		r, dir := newReturn(t, "3.4.13")
		change(&r, dir)
		if _, err := Config(t.Context(), r); err == nil || !strings.Contains(err.Error()+"; "+problem.Remedy(err), want) {
			t.Errorf("got %v; %s\nwant %s", err, problem.Remedy(err), want)
		}
	}
}

func TestPendingReconfigIsNamed(t *testing.T) {
	r, _ := newReturn(t, "3.8.0")
	r.ZooCfg, r.Servers = append(r.ZooCfg, "reconfigEnabled=true\n"...), append(r.Servers, inventory.Server{ID: 4})
	_, err := Config(t.Context(), r)
	if do := strings.Join(problem.Remedies(err), "\n"); !strings.Contains(do, "with zkctl reconfig") {
		t.Errorf("%v: %s", err, do)
	}
}

func TestDirectoriesMustBeThoseOfTheOldServer(t *testing.T) {
	r, _ := newReturn(t, "3.8.0")
	r.Old.DataDir, r.Old.DataLogDir, r.Server.Apache.DataDir, r.Server.Apache.DataLogDir = "/old", "/old", "/old", "/old"
	_, err := Config(t.Context(), r)
	must(t, err)
	r.Server.Apache.DataLogDir = "/typo"
	if _, err := Config(t.Context(), r); err == nil || !strings.Contains(err.Error(), "apache.dataLogDir /typo") {
		t.Errorf("got %v", err)
	}
}

func TestStandaloneServerKeepsItsOwnLine(t *testing.T) {
	r, dir := newReturn(t, "3.8.0")
	put(t, dir+"/zoo.cfg", oldText[:strings.Index(oldText, "server.2")])
	r.replace(threeServers, "")
	r.Servers = r.Servers[:1]
	if files, err := Config(t.Context(), r); len(files) > 0 || err != nil {
		t.Errorf("got %q, %v", files, err)
	}
}
