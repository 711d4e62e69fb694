package install

import (
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/secure/authplan"
	"github.com/zkctl/zkctl/test/need"
	"github.com/zkctl/zkctl/test/sample"
)

var (
	serversFile    = regexp.MustCompile(`(?m)=(.*/managed-auth/jaas-\d+\.conf)$`)
	serverPassword = regexp.MustCompile(`_zkctl-server="([^"]*)"`)
)

// accepted returns the passwords with which other servers can join that of a host.
func (h *fakeHost) accepted() (passwords []string) {
	cfg := h.files["/etc/zkctl/zoo.cfg"].data
	if m := serversFile.FindStringSubmatch(cfg); m != nil && strings.Contains(cfg, "serverRequireSasl=true") {
		for _, found := range serverPassword.FindAllStringSubmatch(h.files[m[1]].data, -1) {
			passwords = append(passwords, found[1])
		}
	}
	return passwords
}

// sharedPassword returns the one password that all hosts require.
func sharedPassword(t *testing.T, f fakes) (password string) {
	t.Helper()
	for name, h := range f {
		got := h.accepted()
		if len(got) != 1 || len(got[0]) < 26 || password != "" && got[0] != password {
			t.Fatalf("%s requires one of %q, and another host %q", name, got, password)
		}
		password = got[0]
	}
	return password
}

// withKeys returns the inventory of n hosts with further keys at its top level.
func withKeys(t *testing.T, n int, keys string) *inventory.Inventory {
	t.Helper()
	text := "name: test\n" + keys + "\nhosts:\n"
	for i := 1; i <= n; i++ {
		text += fmt.Sprintf("  - {id: %d, name: zk%[1]d, address: 127.0.0.1, ssh: {address: host%[1]d}, ports: {client: %[1]d0, quorum: %[1]d1, election: %[1]d2}, "+
			"config: {clientPortAddress: 127.0.0.1}}\n", i)
	}
	return parse(t, text)
}

func TestGeneratedPasswordStaysOnTheHosts(t *testing.T) {
	testutil.NoRace(t)
	need.Integration(t)
	f := runFakes(t, 3)
	password := sharedPassword(t, f)
	if other := sharedPassword(t, runFakes(t, 3)); other == password {
		t.Error("two ensembles have the same password")
	}
	for file, has := range f["zk1"].files {
		if strings.Contains(has.data, password) && (!strings.HasPrefix(file, "/etc/zkctl/managed-auth/") || has.mode.Perm() != 0o600) {
			t.Errorf("%s has the password, and the mode %o", file, has.mode.Perm())
		}
	}
	mustBeInstalled(t, f.session(t, f.inventory(t, 3), nil), "again")
	f["zk4"] = newFakeHost(t, "zk4", true)
	applyAll(t, f.session(t, f.inventory(t, 4), nil))
	if sharedPassword(t, f) != password {
		t.Error("a new host has changed the password")
	}
}

func TestHostThatLeavesLosesThePassword(t *testing.T) {
	testutil.NoRace(t)
	need.Integration(t)
	remove := func(t *testing.T, f fakes) {
		c, err := planRemove(t, f, 5, "zk5")
		must(t, err)
		must(t, errOf(c.Apply(t.Context())))
	}
	for name, leave := range map[string]func(*testing.T, fakes){
		"removed":               remove,
		"removed while away":    func(t *testing.T, f fakes) { remove(t, f.without("zk5")) },
		"deleted from the list": func(t *testing.T, f fakes) { applyAll(t, f.session(t, f.inventory(t, 4), nil)) },
		"removed while two are away": func(t *testing.T, f fakes) {
			remove(t, f.without("zk4", "zk5"))
			applyAll(t, f.session(t, f.inventory(t, 4), nil))
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := runFakes(t, 5)
			leave(t, f)
			password := sharedPassword(t, f.without("zk5"))
			for file, has := range f["zk5"].files {
				if strings.Contains(has.data, password) {
					t.Errorf("%s on the host that has left has the password", file)
				}
			}
			mustBeInstalled(t, f.session(t, f.inventory(t, 4), nil), "afterwards")
		})
	}
}

func TestServerLoginsOfAnInstalledEnsemble(t *testing.T) {
	testutil.NoRace(t)
	need.Integration(t)
	const open, guard = "auth: {servers: {open: true}}", "/etc/zkctl/managed-auth/" + authplan.GuardName
	t.Setenv("SERVERS", "the password of the inventory")
	f := runFakes(t, 3)
	generated := sharedPassword(t, f)
	apply := func(keys string) { applyAll(t, f.session(t, withKeys(t, 3, keys), revert)) }

	apply("auth: {servers: {password: {env: SERVERS}}}")
	if got := sharedPassword(t, f); got == generated || f["zk1"].files[guard] != nil {
		t.Errorf("with a password in the inventory, the hosts have %q and %v", got, f["zk1"].files[guard])
	}
	apply("")
	if got := sharedPassword(t, f); got == "the password of the inventory" || f["zk1"].files[guard] == nil {
		t.Errorf("without the key, the hosts have %q and %v", got, f["zk1"].files[guard])
	}
	apply(open)
	if cfg := f["zk1"].files["/etc/zkctl/zoo.cfg"].data; strings.Contains(cfg, "auth") || f["zk1"].files[filepath.Dir(guard)] != nil {
		t.Errorf("an open server has logins:\n%s", cfg)
	}

	c, err := f.session(t, f.inventory(t, 3), revert).PlanRemove(t.Context(), "zk3", f.inventory(t, 2), Credentials{})
	must(t, err)
	if slices.ContainsFunc(lines(c.Plan), func(line string) bool { return strings.Contains(line, "jaas") }) {
		t.Errorf("a repair introduces the password: %q", lines(c.Plan))
	}
	must(t, c.Close())
	apply("")
	sharedPassword(t, f)
}

func TestPasswordIsNotLostByAccident(t *testing.T) {
	f := runFakes(t, 3)
	mustFail(t, errOf(f.session(t, withKeys(t, 3, "config: {quorum.auth.enableSasl: true}"), nil).Plan(t.Context())), "would remove the password")

	password := sharedPassword(t, f)
	lose := func(names ...string) {
		for _, name := range names {
			must(t, f[name].RemoveAll(t.Context(), "/etc/zkctl/managed-auth"))
		}
	}
	lose("zk1", "zk2")
	applyAll(t, f.session(t, f.inventory(t, 3), nil))
	if sharedPassword(t, f) != password {
		t.Error("the password of the last host was not used")
	}
	lose("zk1", "zk2", "zk3")
	mustFail(t, errOf(f.session(t, f.inventory(t, 3), nil).Plan(t.Context())), "no host has zoo.cfg and the JAAS file")
}

func TestDefaultsOfZooCfg(t *testing.T) {
	const empty, quota = "db.autocreate=false", "enforceQuota=true"
	const words, admin, address, login = "4lw.checkACL=true", "admin.checkLogin=true", "quorum.checkAddress=true", "quorum.auth.serverRequireSasl=true"
	for keys, want := range map[string][]string{
		"":                              {words, admin, address, login, empty, quota},
		"config: {4lw.checkACL: false}": {admin, address, login, empty, quota},
		"config: {zookeeper.admin.checkLogin: false}": {words, address, login, empty, quota},
		"config: {quorum.checkAddress: false}":        {words, admin, login, empty, quota},
		"auth: {servers: {open: true}}":               {words, admin, address, empty, quota},
		"config: {quorum.auth.enableSasl: false}":     {words, admin, address, empty, quota},
		"config: {db.autocreate: true}":               {words, admin, address, login, quota},
		"config: {enforceQuota: false}":               {words, admin, address, login, empty},
		"version: 0.6.0":                              nil,
	} {
		f := newFakes(t, 3)
		applyAll(t, f.session(t, withKeys(t, 3, keys), func(o *Options) { o.Binary = smallBinary(t, `{"version": "v0.6.0"}`) }))
		cfg := f["zk1"].files["/etc/zkctl/zoo.cfg"].data
		if got := lists.Filter([]string{words, admin, address, login, empty, quota}, func(line string) bool { return strings.Contains(cfg, line) }); !slices.Equal(got, want) {
			t.Errorf("with %q, zoo.cfg has %q, want %q", keys, got, want)
		}
	}
}

// An operator's own JAAS file has the clients, and the servers keep their password beside it.
func TestGeneratedPasswordBesideOwnLogins(t *testing.T) {
	testutil.Repeating(t)
	sample.Omit(t)
	t.Parallel()
	inv, dir, ports := installLocal(t, 3)
	conf := filepath.Join(dir, "zk1", "conf", "zoo.cfg")
	jaas := testutil.TempFile(t, "jaas.conf", `Server { org.apache.zookeeper.server.auth.DigestLoginModule required user_bob="secret"; };`)
	own := localInventory(t, dir, 3, ports, "  java.security.auth.login.config: "+jaas+"\n")
	for _, step := range []struct {
		inv   *inventory.Inventory
		apart bool
	}{{own, true}, {inv, false}} {
		if plan := install(t, step.inv, revert); len(plan.Then) > 0 {
			t.Errorf("the plan has further stages: %+v", plan.Then)
		}
		cfg := string(testutil.ReadFile(t, conf))
		if !strings.Contains(cfg, "serverRequireSasl=true") || strings.Contains(cfg, "="+jaas) != step.apart || strings.Contains(cfg, authplan.KeyServersJAAS) != step.apart {
			t.Errorf("zoo.cfg is\n%s", cfg)
		}
		mustBeInstalled(t, session(t, step.inv, revert), step.apart)
	}
}
