package migrate

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/apache/compare"
	"github.com/zkctl/zkctl/pkg/install/internal/apache/discover"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/transport"
	"github.com/zkctl/zkctl/pkg/server/config"
)

// says checks that an error has all these words in its text and its advice. No words stand for no error.
func says(t *testing.T, err error, words ...string) {
	t.Helper()
	text := fmt.Sprint(err)
	if p := new(problem.Problem); errors.As(err, &p) {
		text += p.Do
	}
	if (err == nil) != (len(words) == 0) {
		t.Errorf("error %v, want %q", err, words)
	}
	for _, w := range words {
		if !strings.Contains(text, w) {
			t.Errorf("%q lacks %q", text, w)
		}
	}
}

func TestUnclearStatesAreRefused(t *testing.T) {
	for want, s := range map[string]State{
		"Apache ZooKeeper runs, but": {Engine: zkctl, Phase: Migrated, Runs: true, Both: true},
		"zkctl's server runs, but":   {Engine: java, Phase: Migrated, Both: true},
		"its zoo.cfg is gone":        {Engine: java, Phase: Migrated}, // and the package with the fence was purged
		"writes the file again":      {Engine: java, Phase: Prepared, Fenced: true},
		"zoo.cfg exists":             {Engine: zkctl, Phase: Returning, Fenced: true},
	} {
		for _, to := range []inventory.Engine{zkctl, java} {
			_, err := Decide(s, to)
			says(t, err, want)
		}
	}
	_, err := Decide(State{Engine: java}, zkctl)
	says(t, err, "does not run", "zkctl start")
	says(t, CheckServing([]Action{Nothing, Replace}, false, java), "does not serve", "zkctl stop")
	says(t, CheckServing([]Action{ReplaceDown, Replace}, false, java))
}

func TestFinishAndBackExcludeEachOther(t *testing.T) {
	done := State{Name: "zk1", Engine: zkctl, Phase: Migrated}
	says(t, CheckFinish([]State{done, {Engine: zkctl, Phase: Finished}, {Engine: zkctl}}))
	says(t, CheckFinish([]State{done, {Name: "zk2", Engine: java}, {Name: "zk3", Engine: zkctl, Phase: Returning}}), "zk2", "zk3", "zkctl migrate first")
	says(t, CheckOpen([]State{done}))
	says(t, CheckOpen([]State{done, {Engine: zkctl, Phase: Finished}}), "was finished")
}

func TestManagedOrOtherServersAreRefused(t *testing.T) {
	v := inventory.Server{Name: "zk1", ID: 1}
	v.Apache = inventory.Apache{Version: "3.8.0", DataDir: "/d", DataLogDir: "/l", User: "zk"}
	old := discover.Installation{Version: "3.8.0", DataDir: "/d", DataLogDir: "/l", User: "zk", ID: 1}
	old.Manager = discover.Manager{Name: "Puppet", Advice: "puppet agent --disable"}
	notes, err := Check(v, old)
	if says(t, err); len(notes) != 1 || !strings.Contains(notes[0], "--disable") {
		t.Errorf("notes %q", notes)
	}
	old.Manager.Blocks = true
	_, err = Check(v, old)
	says(t, err, "Puppet controls", "puppet agent --disable")
	old.Manager, old.DataLogDir, old.ID, old.Version = discover.Manager{}, "/other", 2, "3.4.13"
	_, err = Check(v, old)
	says(t, err, "apache.dataLogDir /l, but the server has /other", "id 1, but the server has 2", "3.4.13")
}

func TestDifferencesNeedAcceptance(t *testing.T) {
	kept, lost := compare.Setting{Key: "tickTime"}, compare.Setting{Key: "authProvider.1", ClientsNotice: true, Note: "a Java class"}
	other := compare.Setting{Key: "skipACL", ClientsNotice: true}
	merge := func(accepted ...string) []Setting {
		return Merge(Merge(nil, "zk1", []compare.Setting{kept, lost}, accepted), "zk2", []compare.Setting{kept, lost, other}, accepted)
	}
	if all := merge(); len(all) != 3 || len(all[1].Servers) != 2 || len(all[2].Servers) != 1 {
		t.Errorf("%+v", all)
	}
	says(t, CheckAccepted(merge("tickTime")), "a Java class", "--accept authProvider.1 --accept skipACL")
	says(t, CheckAccepted(merge("skipAcl"), "skipAcl"), "--accept skipAcl matches no setting")
	says(t, CheckAccepted(merge("skipACL")), "go on with --accept authProvider.1")
	says(t, CheckAccepted(merge("zookeeper.skipACL", "authProvider.1")))
}

func TestRecordsAddToTheInventory(t *testing.T) {
	const digest = "DigestAuthenticationProvider.superDigest"
	old := discover.Installation{ConfigFile: "/etc/zoo.cfg", Version: "3.10.0",
		Flags: []config.Property{{Key: "zookeeper." + digest, Value: "super:x"}, {Key: "jute.maxbuffer", Value: "4000000"}}}
	r := Record{Phase: Migrated, Old: old, Apache: inventory.Apache{Version: "3.10.0"}, Secrets: old.Secrets(), Paths: map[string]string{"/old/jaas": "/new/jaas"}}
	servers := []inventory.Server{{Name: "zk1"}, {Name: "zk2"}, {Name: "added"}}
	servers[0].Config = inventory.Config{{Key: "jaas", Value: "/old/jaas"}}
	servers[1].Config, servers[1].Apache = inventory.Config{{Key: digest, Value: "own"}}, inventory.Apache{Version: "3.4.13"}
	check := func(rs Records, want string) {
		t.Helper()
		var got []string
		for _, v := range rs.Apply(servers) {
			for _, s := range v.Config {
				got = append(got, s.Value)
			}
			got = append(got, "|")
		}
		if text := strings.Join(got, " "); text != want {
			t.Errorf("settings %s, want %s", text, want)
		}
	}
	check(Records{"zk1": r, "zk2": r}, "/new/jaas super:x 3.4.13 | own 3.4.13 | super:x 3.4.13 |")
	check(Records{"zk1": r, "zk2": r.In(Finished)}, "/new/jaas super:x | own | super:x |")
	if v := (Records{"zk1": r}).Apply(servers)[0]; v.Apache != r.Apache || r.WithOldPaths(v.Config)[0] != servers[0].Config[0] {
		t.Errorf("%+v", v)
	}
}

func TestRecordIsPrivateAndChecked(t *testing.T) {
	h, v := transport.Local("host", nil), inventory.Server{}
	v.Paths.ConfDir = t.TempDir()
	if r, err := Read(t.Context(), h, v); err != nil || r.Phase != "" {
		t.Fatalf("without a file: %+v, %v", r, err)
	}
	says(t, Record{Phase: Added, Secrets: inventory.Config{{Key: "k", Value: "v"}}}.Write(t.Context(), h, v))
	r, err := Read(t.Context(), h, v)
	if info, statErr := os.Stat(File(v)); err != nil || statErr != nil || info.Mode().Perm() != 0o600 || r.Secrets[0].Value != "v" {
		t.Errorf("%+v, %v, %v, %v", r, info, err, statErr)
	}
	for _, text := range []string{"{", `{"phase":"later"}`} {
		says(t, os.WriteFile(File(v), []byte(text), 0o600))
		_, err = Read(t.Context(), h, v)
		says(t, err, "is damaged")
	}
}
