package vm

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os/exec"
	"regexp"
	"strconv"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/internal/testutil/gozk"
	"github.com/zkctl/zkctl/test/need"
)

var cuts = flag.Int("vm.cuts", 20, "number of power cuts")

// TestPowerCuts has a server on each file system. They change their logs and write snapshots all the time.
func TestPowerCuts(t *testing.T) {
	p := newPowered(t, "snapCount=40")
	for cut := 1; cut <= *cuts; cut++ {
		p.cutUnderWrites(t)
		for _, s := range p.servers {
			if s.lost > 0 {
				t.Errorf("cut %d: %s has lost %d acknowledged writes", cut, s.fs, s.lost)
			}
		}
		if t.Failed() {
			return
		}
	}
	for _, s := range p.servers {
		found := regexp.MustCompile(s.fs + ` has (\d+) snapshots`).FindStringSubmatch(p.output())
		t.Logf("%s, and %d acknowledged writes", found[0], s.load.acked())
		if n, _ := strconv.Atoi(found[1]); n <= *cuts {
			t.Errorf("%s: too few to meet the cuts", found[0])
		}
	}
}

// TestPowerCutWithoutSync shows that a cut loses what was not synced.
func TestPowerCutWithoutSync(t *testing.T) {
	p := newPowered(t, "forceSync=no")
	p.cutUnderWrites(t)
	for _, s := range p.servers {
		if s.lost == 0 {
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
	fs     string
	port   int
	disk   *disk
	load   load
	failed <-chan error // of the writers
	lost   int64        // acknowledged writes, by the last cut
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
	for _, s := range p.servers {
		conn := p.connect(t, patient, s.port)
		s.load = newLoad(t, conn, 0, 6)
		conn.Close()
	}
	return p
}

// cutUnderWrites cuts the power at some point after 50 writes to each server, boots the guest, and counts the lost writes.
func (p *powered) cutUnderWrites(t *testing.T) {
	t.Helper()
	var stops []func()
	goals := make(map[*diskServer]int64)
	for _, s := range p.servers {
		goals[s] = s.load.acked() + 50 + rand.Int64N(100)
		stop, failed := s.load.start(p.connect(t, patient, s.port))
		stops, s.failed = append(stops, stop), failed
	}
	p.await(t, "writes", func() bool {
		enough := true
		for s, goal := range goals {
			if len(s.failed) > 0 {
				t.Fatalf("a write to %s before the cut: %v", s.fs, <-s.failed)
			}
			enough = enough && s.load.acked() >= goal
		}
		return enough
	})
	p.cutPower()
	var sectors []int
	for i, s := range p.servers {
		stops[i]()
		sectors = append(sectors, s.disk.losePower(t))
	}
	p.powerOn(t)
	for i, s := range p.servers {
		conn, acked := p.connect(t, patient, s.port), s.load.acked()
		s.lost = s.load.lost(t, conn)
		conn.Close()
		t.Logf("%s: the disk lost %d sectors, and the server %d of %d acknowledged writes", s.fs, sectors[i], s.lost, acked)
	}
}
