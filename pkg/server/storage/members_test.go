package storage

import (
	"errors"
	"fmt"
	"strings"
	"syscall"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/server/proto"
	"github.com/zkctl/zkctl/pkg/server/storage/disk/faultdisk"
	"github.com/zkctl/zkctl/pkg/server/tree"
	"github.com/zkctl/zkctl/pkg/server/txn"
)

var keptMembers = Members{Listed: "server.1=a:1:2:participant\nversion=0", After: 0x100000007, InForce: "server.2=b:1:2:participant\nversion=100000009"}

// TestKeepMembers: after a failed disk operation and a crash there is either the new member list
// or, if that was not confirmed, the former one.
func TestKeepMembers(t *testing.T) {
	later := Members{Listed: keptMembers.InForce}
	for nth := 0; ; nth++ {
		d, s, r := emptyStore(t)
		if r.Members != (Members{}) {
			t.Fatalf("a new directory has %+v", r.Members)
		}
		testutil.Must(t, s.KeepMembers(keptMembers))
		d.StopAfter(nth)
		may := []Members{keptMembers}
		for _, m := range []Members{later, {}} {
			may = append(may, m)
			if err := s.KeepMembers(m); err != nil {
				if !errors.Is(err, ErrFailed) || !strings.Contains(err.Error(), MembersName) || !errors.Is(s.KeepMembers(m), ErrFailed) {
					t.Errorf("operation %d fails: %v", nth, err)
				}
				break
			}
			may = []Members{m}
		}
		stopped := d.Stopped()
		for _, keep := range []faultdisk.Keep{faultdisk.Nothing, faultdisk.All} {
			_, r := mustOpen(t, testOptions(d.Crash(keep)))
			if r.Members != may[0] && r.Members != may[len(may)-1] {
				t.Errorf("operation %d stops the disk: found %+v, want one of %+v", nth, r.Members, may)
			}
		}
		if !stopped {
			return
		}
	}
}

// TestMembersAfterCut: after a truncation or installation, all later membership changes in the log
// are valid, also after a crash in the middle.
func TestMembersAfterCut(t *testing.T) {
	testutil.NoRace(t)
	for name, replace := range map[string]func(*Store) error{
		"truncate": func(s *Store) error { return s.Truncate(5) },
		"install":  func(s *Store) error { return s.Install(treeAt(5).Snapshot(), nil) },
	} {
		t.Run(name, func(t *testing.T) {
			crashPoints(t, func(c *script, s *Store, _ *Recovered) error {
				if err := errors.Join(c.append(s, recs(1, 9)...), s.KeepMembers(Members{Listed: "three", After: 9})); err != nil {
					return err
				}
				c.truncated = 5
				return replace(s)
			}, func(t *testing.T, c *script, r *Recovered) {
				if r.Members.After > r.LastZxid || c.truncated != 0 && r.Members.After != r.LastZxid {
					t.Errorf("%+v after a history up to 0x%x", r.Members, r.LastZxid)
				}
			})
		})
	}
}

// TestMembersDamaged: a damaged file is an error with its name and the remedy.
func TestMembersDamaged(t *testing.T) {
	path := "/data/version-2/" + MembersName
	for _, content := range []string{"", "0x0\nserver.1=a:1:2\n--\n", string(addChecksum(MembersName, "x")), string(addChecksum(MembersName, "0x1\nserver.1=a:1:2"))} {
		d := twoEpochs(t)
		put(t, d, path, []byte(content))
		if err := recoverErr(t, d); !errors.Is(err, ErrCorrupt) || !strings.Contains(err.Error(), path) || !strings.Contains(err.Error(), "zkctl server rejoin") {
			t.Errorf("%q: %v", content, err)
		}
	}
	d := twoEpochs(t)
	put(t, d, path, addChecksum(MembersName, keptMembers.String()))
	d.Fail("read", MembersName, syscall.EIO)
	if err := recoverErr(t, d); !errors.Is(err, syscall.EIO) || !strings.Contains(err.Error(), path) {
		t.Errorf("unreadable: %v", err)
	}
}

// TestConfigBefore: of two membership changes in the log, the first one is in force.
func TestConfigBefore(t *testing.T) {
	change := func(zxid int64, text string) Record {
		x := &txn.Txn{Header: txn.Header{Zxid: zxid, Type: proto.OpReconfig}, Body: &txn.SetData{Path: tree.ConfigPath, Data: []byte(text), Version: -1}}
		return Record{Zxid: zxid, Data: x.Append(nil)}
	}
	d, s, _ := emptyStore(t)
	for i, want := range []string{"", "first", "second"} {
		testutil.Must(t, errors.Join(s.Append([]Record{change(int64(i+1), []string{"first", "second", "third"}[i])}), s.Sync()))
		var r *Recovered
		d = d.Crash(faultdisk.Nothing)
		if s, r = mustOpen(t, testOptions(d)); string(r.ConfigBefore) != want {
			t.Errorf("after %d changes it is %q, want %q", i+1, r.ConfigBefore, want)
		}
	}
}

// FuzzMembers checks that any text is read as Members that are written in the same way, or as
// damage.
func FuzzMembers(f *testing.F) {
	f.Add(keptMembers.String())
	f.Add(fmt.Sprint(Members{}))
	f.Fuzz(func(t *testing.T, text string) {
		m, err := parseMembers(text)
		if err != nil {
			if !errors.Is(err, ErrCorrupt) {
				t.Fatal(err)
			}
			return
		}
		if again, err := parseMembers(m.String()); err != nil || again != m {
			t.Fatalf("%q reads as %+v, then as %+v, %v", text, m, again, err)
		}
	})
}
