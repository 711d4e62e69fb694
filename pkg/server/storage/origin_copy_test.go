package storage

import (
	"errors"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/server/storage/disk/faultdisk"
)

// TestOriginHasACopy checks that a server keeps the origin of its history if one of the two files
// with it is lost or damaged, and that it repairs that file.
func TestOriginHasACopy(t *testing.T) {
	want := Origin{Database: 7, Served: "server.1=a:2888:3888"}
	for what, damage := range map[string]func(*faultdisk.Disk, string) bool{
		"lost":    (*faultdisk.Disk).Lose,
		"empty":   (*faultdisk.Disk).Empty,
		"flipped": func(d *faultdisk.Disk, path string) bool { return d.Flip(path, 3, 1) },
	} {
		t.Run(what, func(t *testing.T) {
			d := faultdisk.New()
			o := testOptions(d)
			s, _ := mustOpen(t, o)
			testutil.Must(t, s.KeepOrigin(want))
			testutil.Must(t, s.Close())
			for _, name := range []string{OriginName, OriginCopyName, OriginName} {
				if !damage(d, "/data/"+VersionDir+"/"+name) {
					t.Fatalf("there is no %s", name)
				}
				if r := start(t, o); r.Origin != want {
					t.Fatalf("without %s: %+v, want %+v", name, r.Origin, want)
				}
			}
		})
	}
}

// TestOriginCopyOfAnotherHistory checks that a server does not use the copy after an earlier release
// has set the history aside, and has left the copy.
func TestOriginCopyOfAnotherHistory(t *testing.T) {
	d := faultdisk.New()
	o := testOptions(d)
	o.Member = true
	s, _ := mustOpen(t, o) // an empty member has the file RejoinName
	testutil.Must(t, s.KeepOrigin(Origin{Database: 7}))
	testutil.Must(t, s.Close())
	if !d.Lose("/data/" + VersionDir + "/" + OriginName) {
		t.Fatal("there is no such file")
	}
	if r := start(t, o); !r.Rejoin || r.Origin != (Origin{}) {
		t.Errorf("rejoin %t, %+v", r.Rejoin, r.Origin)
	}
}

// TestOriginLostAndCopyDamaged checks that the server does not start. As a leader, it would give the
// history another number, and the other servers would refuse it.
func TestOriginLostAndCopyDamaged(t *testing.T) {
	d := faultdisk.New()
	o := testOptions(d)
	s, _ := mustOpen(t, o)
	testutil.Must(t, errors.Join(s.KeepOrigin(Origin{Database: 7}), s.Close()))
	if dir := "/data/" + VersionDir + "/"; !d.Lose(dir+OriginName) || !d.Flip(dir+OriginCopyName, 3, 1) {
		t.Fatal("there is no such file")
	}
	s, err := Open(o)
	testutil.Must(t, err)
	defer s.Close()
	if _, err := s.Recover(t.Context()); !errors.Is(err, ErrCorrupt) || !strings.Contains(err.Error(), OriginCopyName) {
		t.Errorf("%v, want an error that names the damaged file", err)
	}
}
