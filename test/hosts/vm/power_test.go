package vm

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/internal/testutil/gozk"
	"github.com/zkctl/zkctl/test/need"
	"github.com/zkctl/zkctl/test/sample"
)

var cuts = flag.Int("vm.cuts", 20, "number of power cuts")

// TestPowerCuts has a server on each file system. They change their logs and write snapshots all the time.
func TestPowerCuts(t *testing.T) {
	sample.Long(t)
	p := newPowered(t, "snapCount=40")
	for cut := 1; cut <= *cuts; cut++ {
		p.cutUnderWrites(t)
		for _, s := range p.servers {
			if s.lost != nil {
				t.Errorf("cut %d: %s: %v", cut, s.fs, s.lost)
			}
		}
		if t.Failed() {
			return
		}
	}
	for _, s := range p.servers {
		found := regexp.MustCompile(s.fs + ` has (\d+) snapshots`).FindStringSubmatch(p.output())
		t.Logf("%s, and %d acknowledged writes", found[0], acked(s.writers...))
		if n, _ := strconv.Atoi(found[1]); n <= *cuts {
			t.Errorf("%s: too few to meet the cuts", found[0])
		}
	}
}

// TestPowerCutWithoutSync shows that a cut loses what was not synced.
func TestPowerCutWithoutSync(t *testing.T) {
	sample.Long(t)
	p := newPowered(t, "forceSync=no")
	p.cutUnderWrites(t)
	for _, s := range p.servers {
		if s.lost == nil {
			t.Errorf("%s has lost nothing, so the cuts prove nothing", s.fs)
		}
	}
}

// powered is a guest with a standalone server on each of its disks.
type powered struct {
	*guest
	servers []*diskServer
}

type diskServer struct {
	fs      string
	port    int
	disk    *disk
	writers []*writer // of all boots
	lost    error     // what the last cut has done to the acknowledged writes
}

var patient = gozk.Client{Timeout: 40 * time.Second}

func newPowered(t *testing.T, config string) *powered {
	image(t)
	p, script := new(powered), serve
	var args []string
	for i, fs := range []struct{ name, packages string }{{"ext4", "e2fsprogs"}, {"xfs", "xfsprogs"}} {
		s := &diskServer{fs: fs.name, port: 2181 + i, disk: newDisk(t)}
		testutil.Run(t, exec.Command(need.Program(t, "mkfs."+s.fs, fs.packages), "-q", s.disk.platter.Name()))
		script += fmt.Sprintf(`fs=%s; mkdir /$fs; mount -t $fs /dev/vd%c /$fs
echo $fs has $(find /$fs -name 'snapshot.*' | wc -l) snapshots
serve /$fs/on-$fs clientPort=%d %s
`, s.fs, 'a'+i, s.port, config)
		p.servers, args = append(p.servers, s), append(args, s.disk.qemuArgs()...)
	}
	p.guest = newBareGuest(t, script, args...)
	p.powerOn(t)
	return p
}

// cutUnderWrites cuts the power at some point after 50 writes to each server, boots the guest, and looks for lost writes.
func (p *powered) cutUnderWrites(t *testing.T) {
	t.Helper()
	var running []*writer
	goals := make(map[*diskServer]int)
	for _, s := range p.servers {
		goals[s] = acked(s.writers...) + 50 + rand.IntN(100)
		p.connect(t, patient, s.port).Close() // it waits for the boot
		for range 6 {
			w := startWriter(t, p.clientConfig(s.port, patient.Timeout), fmt.Sprint("/w", len(s.writers)), 0)
			s.writers, running = append(s.writers, w), append(running, w)
		}
	}
	p.await(t, "writes", func() bool {
		for _, w := range running {
			w.wantNoFailure(t)
		}
		return !slices.ContainsFunc(p.servers, func(s *diskServer) bool { return acked(s.writers...) < goals[s] })
	})
	p.cutPower()
	for _, w := range running {
		w.Leave()
	}
	for _, s := range p.servers {
		t.Logf("%s: the disk lost %d sectors after %d acknowledged writes", s.fs, s.disk.losePower(t), acked(s.writers...))
	}
	p.powerOn(t)
	for _, s := range p.servers {
		s.lost = p.lostOn(t, s.port, s.writers)
	}
}
