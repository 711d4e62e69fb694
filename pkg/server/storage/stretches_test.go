package storage

import (
	"slices"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/server/storage/disk/faultdisk"
)

func TestStretches(t *testing.T) {
	d := faultdisk.New()
	s := followerOn(t, d, Origin{Database: 7})
	o := testOptions(d)
	v := Surveyor{FS: d, DataDir: o.DataDir, LogDir: o.LogDir}
	want := func(when string, from int64, zxids ...int64) {
		t.Helper()
		var got []int64
		for _, s := range v.Stretches(from) {
			got = append(got, s.First, s.Last)
		}
		if !slices.Equal(got, zxids) {
			t.Errorf("%s: the stretches are %x, want %x", when, got, zxids)
		}
	}
	want("in a log that is open", 0, 0, second+5)
	testutil.Must(t, s.Install(sent(second+900), nil))
	want("after a snapshot", 0, 0, second+5, second+900, second+900)
	for _, zxid := range []int64{third + 1, third + 2, third + 3} {
		mustAppend(t, s, rec(zxid))
		testutil.Must(t, s.Roll())
	}
	want("in the next epoch", 0, 0, second+5, second+900, third+3)
	want("after a purge", 1, second+900, third+3)
	testutil.Must(t, d.Remove(s.logDir+"/"+LogName(third+2)))
	want("without a log", 0)
}
