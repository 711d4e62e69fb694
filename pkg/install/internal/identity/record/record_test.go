package record

import (
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

const (
	testID = "00112233aabbccdd"
	two    = "hosts:\n- {name: zk1, address: a1}\n- {name: zk2, address: a2}\n"
	three  = two + "- {name: zk3, address: a3}\n"
	moved  = two + "- {name: zk3, address: a4}\n"
	four   = three + "- {name: zk4, address: a5}\n"
)

func load(t testing.TB, text string, lookup func(string) (string, bool)) (*inventory.Inventory, []inventory.Server) {
	t.Helper()
	inv, err := inventory.Parse(inventory.Options{Home: "/home/ana", LookupEnv: lookup}, inventory.Source{Name: "hosts.yaml", Dir: "/checkout", Text: []byte(text)})
	if err != nil {
		t.Fatalf("%v in\n%s", err, text)
	}
	servers, err := inv.Resolve(nil)
	testutil.Must(t, err)
	return inv, servers
}

func revision(t testing.TB, text string) Revision {
	t.Helper()
	inv, servers := load(t, text, nil)
	r, err := NewRevision(testID, inv, servers)
	testutil.Must(t, err)
	r.Author, r.Done = "ana@laptop", true
	return r
}

func add(t *testing.T, list []Revision, next Revision) []Revision {
	t.Helper()
	list, err := Add(list, next)
	testutil.Must(t, err)
	return list
}

func history(t *testing.T, texts ...string) []Revision {
	t.Helper()
	var list []Revision
	for _, text := range texts {
		list = add(t, list, revision(t, text))
	}
	return list
}

// undone describes the result of Undone, one line for each revision.
func undone(t *testing.T, list []Revision, next Revision) string {
	t.Helper()
	found, err := Undone(list, next)
	testutil.Must(t, err)
	var lines []string
	for _, u := range found {
		line := string(rune('0' + u.Revision.Number))
		for _, topic := range u.Topics {
			line += " " + string(topic)
		}
		lines = append(lines, line+": "+strings.Join(u.Changes, "; "))
	}
	return strings.Join(lines, "\n")
}

func TestUndone(t *testing.T) {
	const tick, tls, all = "config: {tickTime: 500}\n", "tls: {managed: true}\n", "zk1, zk2, zk3: "
	const back = "2 members: zk3: address would be a3 again, instead of a4"
	super := func(value string) string {
		return "config: {DigestAuthenticationProvider.superDigest: " + value + "}\n" + three
	}
	for name, c := range map[string]struct {
		applied    []string
		file, want string
	}{
		"the same":                 {[]string{three, moved}, moved, ""},
		"another operator's login": {[]string{three, moved}, "# mine\nssh: {user: bo}\n" + moved, ""},
		"a new change":             {[]string{three, moved}, tick + moved, ""},
		"a first removal":          {[]string{three}, two, ""},
		"before a replacement":     {[]string{three, moved}, three, back},
		"and edited since":         {[]string{three, moved}, tick + three, back},
		"with a later edit copied": {[]string{three, moved, tick + moved}, tick + three, back},
		"before a removal":         {[]string{three, two}, three, "2 members: zk3: would be a member again"},
		"before an addition":       {[]string{three, four}, three, "2 members: zk4: would be removed"},
		"a later removal by hand":  {[]string{three, four, tick + four}, tick + three, ""},
		"before TLS":               {[]string{three, tls + three}, three, "2 TLS: " + all + "TLS would be switched off"},
		"before TLS was off":       {[]string{tls + three, three}, tls + three, "2 TLS: " + all + "TLS would be switched on again"},
		"a role":                   {[]string{three, two + "- {name: zk3, address: a3, role: observer}\n"}, three, "2 members: zk3: role would be participant again, instead of observer"},
		"before SASL": {[]string{three, "config: {zookeeper.sessionRequireClientSASLAuth: true}\n" + three}, three,
			"2 authentication: " + all + "config.sessionRequireClientSASLAuth would be removed"},
		"an old password": {[]string{super("a:old"), super("a:new")}, super("a:old"),
			"2 authentication: " + all + "config.DigestAuthenticationProvider.superDigest would have its former value again"},
		"a new password": {[]string{super("a:old"), super("a:new")}, super("a:newer"), ""},
		"the last step of TLS by hand": {[]string{three, "config: {portUnification: true}\n" + three, "config: {portUnification: true, sslQuorum: true}\n" + three},
			"config: {sslQuorum: true}\n" + three, ""},
		"two revisions": {[]string{three, moved, tick + moved}, three, back + "\n3: " + all + "config.tickTime would be 2000 again, instead of 500"},
	} {
		t.Run(name, func(t *testing.T) {
			if got := undone(t, history(t, c.applied...), revision(t, c.file)); got != c.want {
				t.Errorf("got\n%s\nwant\n%s", got, c.want)
			}
		})
	}
}

func TestChangesBeforeTheFirstRevision(t *testing.T) {
	list := history(t, "tls: {managed: true}\nconfig: {snapCount: 7}\n"+three)
	list[0].EarlierUnknown = true
	if got, want := undone(t, list, revision(t, three)), "1 TLS: zk1, zk2, zk3: TLS would be switched off"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestOnlyTheAuthorTakesBackAFailedRun(t *testing.T) {
	failed, own, other := revision(t, four), revision(t, three), revision(t, three)
	failed.Done, other.Author = false, "bo@desk"
	list := add(t, history(t, three), failed)
	if got := undone(t, list, own); got != "" {
		t.Errorf("its author: %s", got)
	}
	if undone(t, list, other) == "" {
		t.Error("another operator may undo it")
	}
	list = add(t, list, own)
	if got := undone(t, list, revision(t, four)); got != "" || list[len(list)-1].Number != 3 {
		t.Errorf("a second attempt after revision %d: %s", list[len(list)-1].Number, got)
	}
}

func TestOldRevisionsAreDropped(t *testing.T) {
	a, b := revision(t, three), revision(t, four)
	var list []Revision
	for i := range keep + 2 {
		list = add(t, list, []Revision{a, b}[i%2])
	}
	if len(list) != keep || list[0].Number != 3 || !list[0].EarlierUnknown {
		t.Errorf("%d revisions, from %+v", len(list), list[0])
	}
	if got := Newest(list[:5], list, nil, list[:7]); len(got) != keep {
		t.Errorf("the newest list has %d revisions", len(got))
	}
}

// A pulled inventory must describe the same servers as the one that was applied.
func TestRevisionMeansTheSame(t *testing.T) {
	texts := []string{
		"connection: local\npaths: {baseDir: 'data/{name}'}\nbackup: {dir: backups}\nhosts: [{name: a, address: 127.0.0.1}]\n",
		"ssh: {connectTimeout: 90s, sudo: false, bastions: [jo@b1:2222]}\npurge: {keepFor: 36h, randomDelay: 5m, schedule: '03:30'}\nservice: {atBoot: false}\n" +
			"config: {skipACL: 'yes', 4lw.commands.whitelist: '*', ensembleAuthName: 'a $${b}: #c', superUser: 'null', snapCount: 010, ssl.keyStore.password: hunter2hunter2}\n" +
			two + "- {name: zk3, address: a3, config: {ssl.keyStore.password: hunter2hunter2}}\n",
		"backup: {dir: /backup, keepFor: 30d, stagger: 90s, copy: hunter2hunter2}\n" + two + "- {name: zk3, address: a3, backup: {copy: hunter2hunter2}}\n",
	}
	files, _ := filepath.Glob("../../../../../inventory/*.yaml")
	for _, file := range files {
		text := testutil.ReadFile(t, file)
		texts = append(texts, string(text))
	}
	for _, text := range texts {
		_, want := load(t, text, nil)
		r := revision(t, text)
		if strings.Contains(r.Inventory, "hunter2") {
			t.Errorf("it has the secret:\n%s", r.Inventory)
		}
		_, got := load(t, r.Inventory, func(name string) (string, bool) { return "hunter2hunter2", r.Secrets[name] != "" })
		if !reflect.DeepEqual(got, want) {
			t.Errorf("got\n%+v\nwant\n%+v\nfrom\n%s", got, want, r.Inventory)
		}
	}
}

func TestFiles(t *testing.T) {
	ctx, host, dir := t.Context(), transport.Local("here", nil), filepath.Join(t.TempDir(), "host")
	e := Ensemble{ID: testID, Name: "orders", Servers: []Server{{Name: "zk1"}}, Revisions: history(t, three)}
	testutil.Must(t, Write(ctx, host, dir, e))
	if info, err := os.Stat(File(dir, testID)); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("%v, %v", info, err)
	}
	other := File(dir, "ffffffffffffffff")
	for text, fails := range map[string]bool{"": false, `{"id": "ff`: false, `{"format": 2}`: true} {
		testutil.Must(t, os.WriteFile(other, []byte(text), 0o600))
		found, damaged, err := Read(ctx, host, dir)
		if fails != (err != nil) || !fails && (len(found) != 1 || found[0].Name != "orders" || !slices.Equal(damaged, []string{other})) {
			t.Errorf("beside %q: %+v, %q, %v", text, found, damaged, err)
		}
	}
	e.Servers = nil
	testutil.Must(t, Write(ctx, host, dir, e))
	if entries, err := os.ReadDir(dir); err != nil || len(entries) != 1 {
		t.Errorf("a record without servers must be removed, and no other: %v, %v", entries, err)
	}
}

// Earlier releases stored some values that are secrets now. Their inventory must still count as the applied one.
func TestRevisionWithPlainSecret(t *testing.T) {
	const text = "config: {vault.token: hush}\n" + three
	now, old := revision(t, text), Revision{Number: 1, Inventory: text}
	if strings.Contains(now.Inventory, "hush") {
		t.Errorf("the secret is stored:\n%s", now.Inventory)
	}
	if same, err := Same(old, now); !same || err != nil {
		t.Errorf("the same inventory: %t, %v", same, err)
	}
	if same, err := Same(old, revision(t, strings.Replace(text, "hush", "other", 1))); same || err != nil {
		t.Errorf("another secret: %t, %v", same, err)
	}
}
