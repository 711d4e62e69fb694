package config

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/server/storage/disk"
	"github.com/zkctl/zkctl/pkg/server/storage/disk/faultdisk"
)

// faultTest is a membership change whose files are written to a faultdisk. The real directory of
// zoo.cfg gets copies of them, because a start reads real files.
type faultTest struct {
	file          string            // zoo.cfg
	start         map[string]string // the files before the change
	before, after string            // member lists
	next          Membership
	files         string // names after the change
}

// faultTests returns a change to a list with this server, and one to a list without it.
func faultTests(t *testing.T) map[string]faultTest {
	t.Helper()
	all := members(t, plainThree)
	others := all
	others.Servers = all.Servers[1:]
	const files = "myid zoo.cfg zoo.cfg.bak zoo.cfg.dynamic.100000000"
	list := map[string]faultTest{
		"listed":     {file: ensembleFile(t), next: all, files: files},
		"not listed": {file: ensembleFile(t), next: others, files: files + " zoo.cfg.dynamic.self"},
	}
	write(t, list["listed"].file+selfSuffix, "server.1=old:1:2\n") // the change removes this file
	for name, c := range list {
		c.before, c.after = started(t, c.file).QuorumText(), c.next.Text()
		c.start = map[string]string{}
		for base := range strings.FieldsSeq(names(t, filepath.Dir(c.file))) {
			file := filepath.Join(filepath.Dir(c.file), base)
			c.start[file] = string(read(t, file))
		}
		list[name] = c
	}
	return list
}

// newDisk returns a disk with the files before the change. The real directory has them too.
func (c faultTest) newDisk(t *testing.T) *faultdisk.Disk {
	t.Helper()
	d := faultdisk.New()
	testutil.Must(t, d.MkdirAll(filepath.Dir(c.file), 0o755))
	for file, text := range c.start {
		testutil.Must(t, disk.WriteAtomic(d, file, []byte(text), 0o600))
	}
	c.copyFrom(t, d)
	return d
}

// copyFrom makes the real directory contain the files of d.
func (c faultTest) copyFrom(t *testing.T, d *faultdisk.Disk) {
	t.Helper()
	dir := filepath.Dir(c.file)
	for name := range strings.FieldsSeq(names(t, dir)) {
		testutil.Must(t, os.Remove(filepath.Join(dir, name)))
	}
	infos, err := d.ReadDir(dir)
	testutil.Must(t, err)
	for _, in := range infos {
		file := filepath.Join(dir, in.Name)
		text, err := disk.ReadFile(d, file, in.Size)
		testutil.Must(t, err)
		write(t, file, string(text))
	}
}

// run does what WriteNextMembership and ActivateMembership do, and returns their errors. A server
// calls the second even if the first failed, because its log has the list too.
func (c faultTest) run(fsys disk.FS) (proposed, activated error) {
	w := writer{fsys}
	return w.writeNext(c.file, c.next), w.activate(c.file, c.next, me)
}

// check reads the configuration as a server does that starts after a power failure, or after the
// end of the process. Of the changes that are not durable, a power failure keeps none, the first,
// the first two and so on. Each start must find a complete list, and the new one if
// ActivateMembership had succeeded. Another call of ActivateMembership must complete the change.
func (c faultTest) check(t *testing.T, d *faultdisk.Disk, proposed, activated error) {
	t.Helper()
	for kept, all := 0, false; !all; kept++ {
		left := kept
		crashed := d.Crash(func() bool { left--; return left >= 0 })
		all = left >= 0
		c.checkStart(t, fmt.Sprintf("after a power failure that keeps %d changes", kept), crashed, proposed, activated)
	}
	d.StopAfter(1 << 40) // the disk works again
	d.Restart()
	c.checkStart(t, "after the end of the process", d, proposed, activated)
}

func (c faultTest) checkStart(t *testing.T, when string, d *faultdisk.Disk, proposed, activated error) {
	t.Helper()
	c.copyFrom(t, d)
	got := started(t, c.file).QuorumText()
	if got != c.after && (got != c.before || activated == nil) {
		t.Errorf("%s, the member list is\n%s", when, got)
	}
	if m, ok, err := ReadNextMembership(c.file); err != nil || ok && m.Text() != c.after || !ok && got != c.after && proposed == nil {
		t.Errorf("%s, the proposed list is %v %t %v", when, m, ok, err)
	}
	if err := (writer{d}).activate(c.file, c.next, me); err != nil {
		t.Fatalf("%s, another call of ActivateMembership: %v", when, err)
	}
	c.copyFrom(t, d.Crash(faultdisk.Nothing))
	files := slices.DeleteFunc(strings.Fields(names(t, filepath.Dir(c.file))), func(name string) bool { return strings.HasSuffix(name, ".tmp") })
	if got := strings.Join(files, " "); got != c.files || started(t, c.file).QuorumText() != c.after {
		t.Errorf("%s and another call of ActivateMembership, the files are %s", when, got)
	}
}

// TestEveryOperationOfMembershipChangeFails makes each operation of a membership change fail.
func TestEveryOperationOfMembershipChangeFails(t *testing.T) {
	testutil.Repeating(t)
	modifying := []string{"create", "write", "sync", "rename", "remove", "syncdir"}
	for name, c := range faultTests(t) {
		for _, f := range []faultdisk.Fault{
			{Err: syscall.EIO, Effect: faultdisk.EffectNone},
			{Err: syscall.EIO, Effect: faultdisk.EffectHalf},
			{Err: syscall.EIO, Effect: faultdisk.EffectAll},
			{Err: syscall.EIO, Effect: faultdisk.EffectNone, Stays: true},
			{Err: syscall.ENOSPC, Effect: faultdisk.EffectHalf, Stays: true},
		} {
			t.Run(fmt.Sprintf("%s, %v, effect %d, stays %t", name, f.Err, f.Effect, f.Stays), func(t *testing.T) {
				for n, hit := 0, true; hit; n++ {
					d := c.newDisk(t)
					nth := d.FailNth(n, f)
					proposed, activated := c.run(nth)
					for _, err := range []error{proposed, activated} {
						if err != nil && (!errors.Is(err, f.Err) || !strings.Contains(err.Error(), filepath.Dir(c.file))) {
							t.Fatalf("operation %d, %v: %v", n, nth, err)
						}
					}
					var op string
					op, _, hit = nth.Hit()
					failed := proposed != nil || activated != nil
					if failed && !hit || !failed && slices.Contains(modifying, op) {
						t.Fatalf("operation %d, %v: the errors are %v and %v", n, nth, proposed, activated)
					}
					c.check(t, d, proposed, activated)
					if t.Failed() {
						t.Fatalf("operation %d, %v", n, nth)
					}
				}
			})
		}
	}
}

// TestEveryCrashPointOfMembershipChange stops a membership change at each operation that modifies
// the disk.
func TestEveryCrashPointOfMembershipChange(t *testing.T) {
	testutil.Repeating(t)
	for name, c := range faultTests(t) {
		t.Run(name, func(t *testing.T) {
			for n, stopped := 0, true; stopped; n++ {
				d := c.newDisk(t)
				d.StopAfter(n)
				proposed, activated := c.run(d)
				stopped = d.Stopped()
				if stopped != errors.Is(activated, faultdisk.ErrStopped) || !stopped && errors.Join(proposed, activated) != nil {
					t.Fatalf("stopped at operation %d: the errors are %v and %v", n, proposed, activated)
				}
				c.check(t, d, proposed, activated)
				if t.Failed() {
					t.Fatalf("stopped at operation %d", n)
				}
				if !stopped && n < 4*5 { // create, write, sync, rename and syncdir for four files
					t.Errorf("the change has only %d operations", n)
				}
			}
		})
	}
}

// TestMembershipChangeInUnreadableDirectory: a directory that is writable but not readable cannot
// be synced.
func TestMembershipChangeInUnreadableDirectory(t *testing.T) {
	c := faultTests(t)["listed"]
	d := c.newDisk(t)
	d.Fail("syncdir", "*", syscall.EACCES)
	if err := errors.Join(c.run(d)); err != nil {
		t.Error(err)
	}
}
