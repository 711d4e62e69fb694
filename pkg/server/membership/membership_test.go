package membership

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/server/config"
	"github.com/zkctl/zkctl/pkg/server/proto"
	"github.com/zkctl/zkctl/pkg/server/storage"
	"github.com/zkctl/zkctl/pkg/server/tree"
	"github.com/zkctl/zkctl/pkg/server/txn"
	"github.com/zkctl/zkctl/pkg/server/zab"
)

const three = "server.1=a:2888:3888:participant;0.0.0.0:2181\n" +
	"server.2=b:2888:3888:participant;0.0.0.0:2181\n" +
	"server.3=c:2888:3888:participant;0.0.0.0:2181\n"

// describe lists the ids of the servers, with "o" for observers, and their groups and weights.
func describe(m config.Membership) string {
	z := m.Zab()
	var words []string
	for _, s := range m.Servers {
		word := fmt.Sprint(s.ID)
		if s.Role == config.Observer {
			word += "o"
		}
		if sid := zab.Sid(s.ID); len(m.Groups) > 0 {
			word += fmt.Sprintf("(group %d, weight %d)", z.Groups[sid], z.Weights[sid])
		}
		words = append(words, word)
	}
	return strings.Join(words, " ")
}

// TestNewerThan checks that memberships newer than the one in zoo.cfg are found in the data
// directory, unless an operator has changed zoo.cfg since.
func TestNewerThan(t *testing.T) {
	const four = "server.4=127.0.0.1:2894:3894:participant\n"
	list := func(text string) config.Membership {
		m, err := config.ParseMembership(text)
		testutil.Must(t, err)
		return m
	}
	unnumbered, numbered := list(three), list(three+"version=100000000")
	used := storage.Members{Listed: unnumbered.Text()}
	for _, tt := range []struct {
		name       string
		list       config.Membership
		kept       storage.Members
		before, is string // /zookeeper/config
		want       string // in force; proposed
	}{
		{"an ensemble that never changed", numbered, storage.Members{}, "", "", "-; -"},
		{"the same", numbered, storage.Members{}, "", three + "version=100000000", "-; -"},
		{"older", numbered, storage.Members{}, "", three + "version=1", "-; -"},
		{"proposed", numbered, storage.Members{}, three + "version=100000000", three + four + "version=100000005", "-; 0x100000005"},
		{"proposed behind one that came into force", numbered, storage.Members{}, four + "version=100000003", three + four + "version=100000005", "0x100000003; 0x100000005"},
		{"in force, and not written", numbered, storage.Members{Listed: numbered.Text(), InForce: four + "version=100000003"}, "", four + "version=100000003", "0x100000003; -"},
		{"in force, and not written, then another proposed", numbered, storage.Members{Listed: numbered.Text(), InForce: four + "version=100000003"}, "", three + "version=100000005", "0x100000003; 0x100000005"},
		{"kept for another list", numbered, storage.Members{Listed: unnumbered.Text(), InForce: four + "version=100000003"}, "", "", "-; -"},
		{"proposed while it joined for the first time", unnumbered, used, "", three + four + "version=100000005", "-; 0x100000005"},
		{"zoo.cfg written anew", unnumbered, storage.Members{}, four + "version=100000003", three + four + "version=100000005", "-; -"},
		{"zoo.cfg written anew, and started before", unnumbered, storage.Members{Listed: unnumbered.Text(), After: 0x100000009}, "", three + four + "version=100000005", "-; -"},
		{"zoo.cfg written anew, and changed since", unnumbered, storage.Members{Listed: unnumbered.Text(), After: 0x100000009}, three + "version=200000000", three + four + "version=200000005", "0x200000000; 0x200000005"},
		{"in force and not written, on files with later zxids", unnumbered, storage.Members{Listed: unnumbered.Text(), After: 0x900000000, InForce: four + "version=200000000"},
			"", four + "version=200000000", "0x200000000; -"},
		{"no list", numbered, storage.Members{}, "", "garbage", "error"},
		{"no list, whatever its version", numbered, storage.Members{}, "", "garbage\nversion=1", "error"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			r := &storage.Recovered{Tree: holding(tt.is), ConfigBefore: []byte(tt.before), Members: tt.kept, LastZxid: 0x100000009}
			inForce, proposed, err := NewerThan(tt.list, r)
			version := func(m *config.Membership) string {
				if m == nil {
					return "-"
				}
				return zab.Zxid(m.Version).String()
			}
			got := version(inForce) + "; " + version(proposed)
			if err != nil {
				got = "error"
			}
			if got != tt.want {
				t.Errorf("%s (%v), want %s", got, err, tt.want)
			}
		})
	}
}

// holding is a tree whose configuration is data, as a recovered log leaves it.
func holding(data string) *tree.Tree {
	t := tree.New(tree.Options{})
	if data != "" {
		t.Apply(&txn.Txn{
			Header: txn.Header{Zxid: 1, Type: proto.OpReconfig},
			Body:   &txn.SetData{Path: tree.ConfigPath, Data: []byte(data), Version: -1},
		})
	}
	return t
}

// TestReconfigure is the rules of a request: whose version it names, who stays, and what
// the answer to one that cannot be met is.
func TestReconfigure(t *testing.T) {
	const present = three + "version=10"
	grouped := three + "group.1=1:2:3\nversion=10"
	strict, alone := Rules{Standalone: true}, Rules{}
	ask := func(joining, leaving string) proto.ReconfigRequest {
		return proto.ReconfigRequest{Joining: joining, Leaving: leaving, ConfigID: -1}
	}
	whole := func(members string) proto.ReconfigRequest {
		return proto.ReconfigRequest{Members: members, Whole: true, ConfigID: -1}
	}
	at := func(r proto.ReconfigRequest, version int64) proto.ReconfigRequest {
		r.ConfigID = version
		return r
	}
	for _, tt := range []struct {
		name    string
		rules   Rules
		present string
		ask     proto.ReconfigRequest
		want    string // see describe
		err     error
	}{
		{"nothing makes a new version", strict, present, ask("", ""), "1 2 3", nil},
		{"joins", strict, present, ask("server.4=d:1:2;3", ""), "1 2 3 4", nil},
		{"leaves", strict, present, ask("", "3"), "1 2", nil},
		{"of the present version", strict, present, at(ask("", "3"), 0x10), "1 2", nil},
		{"of an older version", strict, present, at(ask("", "3"), 0xf), "", proto.ErrBadVersion},
		{"of no version", strict, present, at(ask("", "3"), 0), "", proto.ErrBadVersion},
		{"the version comes before the request", strict, present, at(ask("", "x"), 7), "", proto.ErrBadVersion},
		{"one participant", strict, present, ask("", "2,3"), "", proto.ErrBadArguments},
		{"one participant, standaloneEnabled=false", alone, present, ask("", "2,3"), "1", nil},
		{"nobody", alone, present, ask("", "1,2,3"), "", proto.ErrBadArguments},
		{"two addresses", strict, present, ask("server.4=d:1:2|e:1:2;3", ""), "", proto.ErrBadArguments},
		{"two addresses, multiAddress.enabled", Rules{MultiAddress: true, Standalone: true}, present, ask("server.4=d:1:2|e:1:2;3", ""), "1 2 3 4", nil},
		{"two addresses in a whole list", strict, present, whole(strings.ReplaceAll(three, "c:2888:3888", "c:2888:3888|d:2888:3888")), "", proto.ErrBadArguments},
		{"one by one among groups", strict, grouped, ask("", "3"), "", proto.ErrBadArguments},
		{"a whole list instead of groups", strict, grouped, whole(three), "1 2 3", nil},
		{"groups", strict, present, whole(three + "group.4=1:2:3"), "1(group 4, weight 1) 2(group 4, weight 1) 3(group 4, weight 1)", nil},
		{"a participant in no group", strict, present, whole(three + "group.4=1:2"), "", proto.ErrBadArguments},
		{"a number that is none", strict, present, ask("", "x"), "", proto.ErrMarshalling},
		{"only observers", strict, present, whole("server.1=a:1:2:observer;3"), "", proto.ErrMarshalling},
		{"an empty list", strict, present, whole(""), "", proto.ErrBadArguments},
		{"no present list", strict, "", ask("", "3"), "", proto.ErrSystem},
		{"blanks for a present list", strict, " \n", ask("", "3"), "", proto.ErrSystem},
		{"a present list that cannot be read", strict, "garbage", ask("", "3"), "", proto.ErrSystem},
	} {
		t.Run(tt.name, func(t *testing.T) {
			text, err := tt.rules.Reconfigure(tt.present, tt.ask, 0x200000003)
			if !errors.Is(err, tt.err) || tt.err == nil && err != nil {
				t.Fatalf("%q, %v; want %v", text, err, tt.err)
			}
			if tt.err != nil {
				if text != "" {
					t.Errorf("refused, with the text %q", text)
				}
				return
			}
			m, err := config.ParseMembership(text)
			if err != nil || describe(m) != tt.want || m.Version != 0x200000003 {
				t.Errorf("%s of version %v (%v), want %s", describe(m), m.Version, err, tt.want)
			}
		})
	}
}

// FuzzReconfigure: whatever a client asks for, the answer is one of Apache's codes, or a
// list that every server reads, of the version it was given, with a participant.
func FuzzReconfigure(f *testing.F) {
	f.Add(three, "server.4=d:1:2|e:1:2;3", "1, 9", "", false, int64(-1), true)
	f.Add(three+"group.1=1:2:3\nversion=5", "", "", three+"group.1=1:2:3:9\nweight.9=0", true, int64(5), false)
	f.Add("", "x", "", "server.1=a:1:2:observer", true, int64(0), false)
	f.Fuzz(func(t *testing.T, present, joining, leaving, members string, whole bool, id int64, loose bool) {
		ask := proto.ReconfigRequest{Joining: joining, Leaving: leaving, Members: members, Whole: whole, ConfigID: id}
		text, err := Rules{MultiAddress: loose, Standalone: !loose}.Reconfigure(present, ask, 0x100000002)
		if err != nil {
			for _, code := range []proto.Code{proto.ErrSystem, proto.ErrBadVersion, proto.ErrBadArguments, proto.ErrMarshalling} {
				if errors.Is(err, code) {
					return
				}
			}
			t.Fatalf("the error is no answer: %v", err)
		}
		m, err := config.ParseMembership(text)
		if err != nil || m.Version != 0x100000002 {
			t.Fatalf("%q cannot be read, or is of version %v: %v", text, m.Version, err)
		}
		if len(m.Zab().Voters) == 0 {
			t.Fatalf("nobody decides: %q", text)
		}
		if again := m.Text(); again != text {
			t.Fatalf("%q becomes %q", text, again)
		}
	})
}
