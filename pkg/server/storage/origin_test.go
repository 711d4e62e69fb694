package storage

import (
	"errors"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/server/storage/disk/faultdisk"
)

// start starts a member once.
func start(t *testing.T, o Options) *Recovered {
	t.Helper()
	s, r := mustOpen(t, o)
	testutil.Must(t, s.Close())
	return r
}

// TestEmptyMember: a member with an empty directory has no vote, also after a restart, until there
// is a file "initialize".
func TestEmptyMember(t *testing.T) {
	o := testOptions(faultdisk.New())
	o.Member = true
	for range 2 {
		if r := start(t, o); !r.Rejoin || !r.Empty || r.LastZxid != 0 || r.Origin.Alone {
			t.Fatalf("rejoin %t, empty %t, last %#x, %+v", r.Rejoin, r.Empty, r.LastZxid, r.Origin)
		}
	}
	put(t, o.FS.(*faultdisk.Disk), "/data/initialize", nil)
	for range 2 {
		if r := start(t, o); r.Rejoin || r.Empty {
			t.Fatalf("with initialize: rejoin %t, empty %t", r.Rejoin, r.Empty)
		}
	}
}

// TestOriginOfAMember: if a server has written its history without an ensemble, Origin says so when
// it becomes a member, until that is changed.
func TestOriginOfAMember(t *testing.T) {
	o := testOptions(faultdisk.New())
	s, _ := mustOpen(t, o)
	mustAppend(t, s, recs(1, 3)...)
	testutil.Must(t, s.Close())
	o.Member = true
	for range 2 {
		if r := start(t, o); r.Rejoin || !r.Origin.Alone {
			t.Fatalf("rejoin %t, %+v", r.Rejoin, r.Origin)
		}
	}
	want := Origin{Database: 7, Proposed: 8, Served: "server.1=a:1:2\n", ServedNext: "server.1=a:1:2\nserver.2=b:1:2\n"}
	s, _ = mustOpen(t, o)
	testutil.Must(t, s.KeepOrigin(want))
	s.Close()
	if r := start(t, o); r.Origin != want {
		t.Errorf("%+v, want %+v", r.Origin, want)
	}
}

// TestFormerMemberAlone: a former member that is started standalone continues with its own history.
// It can lead new servers later, but does not join the former ones.
func TestFormerMemberAlone(t *testing.T) {
	o := testOptions(declaredNew(t))
	o.Member = true
	s, _ := mustOpen(t, o)
	mustAppend(t, s, recs(1, 3)...)
	testutil.Must(t, errors.Join(s.WriteEpochs(Epochs{Accepted: 1, Current: 1}), s.KeepOrigin(Origin{Database: 7}), s.Close()))
	if r := start(t, o); r.Origin.Alone {
		t.Fatalf("a member: %+v", r.Origin)
	}
	o.Member = false
	alone := start(t, o).Origin
	if !alone.Alone || alone.Database == 7 || alone.Database == 0 {
		t.Errorf("started alone: %+v", alone)
	}
	if r := start(t, o); r.Origin != alone {
		t.Errorf("started alone once more: %+v, was %+v", r.Origin, alone)
	}
	o.Member = true
	if r := start(t, o); r.Origin != alone {
		t.Errorf("a member again: %+v, was %+v", r.Origin, alone)
	}
}

func FuzzParseOrigin(f *testing.F) {
	for _, o := range []Origin{{}, {Database: 1, Alone: true}, {Proposed: 2, Served: "server.1=a:1:2\n"}} {
		f.Add(o.String())
	}
	f.Fuzz(func(t *testing.T, text string) {
		if o, err := parseOrigin(text); err == nil && o.String() != text {
			t.Errorf("%q is read as %+v", text, o)
		}
	})
}

// TestEpochsBehindTheHistory: for a member that is damage, unless the server has run standalone since.
func TestEpochsBehindTheHistory(t *testing.T) {
	o := testOptions(declaredNew(t))
	o.Member = true
	s, _ := mustOpen(t, o)
	mustAppend(t, s, rec(1<<32|1), rec(3<<32|1))
	if err := errors.Join(s.WriteEpochs(Epochs{Accepted: 2, Current: 1}), s.KeepOrigin(Origin{Database: 7}), s.Close()); err != nil {
		t.Fatal(err)
	}
	if r := start(t, o); !errors.Is(r.EpochsErr, ErrCorrupt) || r.Origin.Alone {
		t.Fatalf("a member: %v, %+v", r.EpochsErr, r.Origin)
	}
	o.Member = false
	start(t, o)
	o.Member = true
	if r := start(t, o); r.EpochsErr != nil || r.Epochs != (Epochs{3, 3}) || !r.Origin.Alone || r.Origin.Database == 7 {
		t.Errorf("after it ran alone: %v, %+v, %+v", r.EpochsErr, r.Epochs, r.Origin)
	}
	put(t, o.FS.(*faultdisk.Disk), "/data/version-2/"+currentName, []byte("x"))
	if r := start(t, o); !errors.Is(r.EpochsErr, ErrCorrupt) {
		t.Errorf("with a damaged file: %v", r.EpochsErr)
	}
}
