package datacopy

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/zkctl/zkctl/pkg/server/storage"
	"github.com/zkctl/zkctl/pkg/server/storage/disk"
)

// Names in version-2; see the package comment.
const (
	incomingName = "zkctl.incoming"
	asideName    = "zkctl.aside"
	currentName  = "currentEpoch"
)

// ReadyName is the file that marks a complete copy behind a fence.
const ReadyName = "zkctl.ready"

// IsLeftover reports whether a name in version-2 is that of a directory which no server reads.
func IsLeftover(name string) bool { return name == incomingName || strings.HasPrefix(name, asideName) }

const fenceText = `This is not a transaction log. zkctl migrate has put it here, so that no server starts with this directory.
The current data are in %s. A server that starts without them can make the ensemble lose writes.
Do not delete this file. Use zkctl migrate, or zkctl migrate --back.
`

// A copier changes the directories of one request.
type copier struct {
	Request
	uid, gid int          // of the files that it creates
	crash    func() error // for tests: it is called before each change
}

func (c copier) run(ctx context.Context) error {
	held, err := lock(ctx, filepath.Dir(c.Switch))
	if err != nil {
		return err
	}
	defer func() { _ = held.Close() }()
	if c.uid, c.gid, err = owner(ctx, c.To); err != nil {
		return err
	}
	switched := exists(c.Switch) == (c.To.Version == "")
	switch {
	case c.Action == Unfence:
		return c.unfence(ctx)
	case c.Action == Fence && switched:
		return c.fence()
	case c.Action == Fence:
		return fmt.Errorf("the host still starts the server in %s", c.From.DataDir)
	case c.Action != Prepare && c.Action != Complete:
		return fmt.Errorf("unknown action %q", c.Action)
	case switched:
		return fmt.Errorf("the host already starts the server in %s", c.To.DataDir)
	}
	if c.From.fenced() {
		return outdated(c.From)
	}
	if c.Action == Complete {
		return c.complete(ctx)
	}
	if err := c.closeTarget(); err != nil {
		return err
	}
	err = again(ctx, liveAttempts, func() error { _, err := c.stage(ctx, true); return err })
	if err != nil {
		return errors.Join(err, c.removeIncoming()) // the running server may need the space
	}
	return nil
}

// reversed returns the copier for the other direction.
func (c copier) reversed(ctx context.Context) (_ copier, err error) {
	c.From, c.To = c.To, c.From
	c.uid, c.gid, err = owner(ctx, c.To)
	return c, err
}

func (s Side) ready() string { return filepath.Join(s.snapshots(), ReadyName) }

func (s Side) fenced() bool {
	return slices.ContainsFunc(s.versions(), func(dir string) bool { return exists(filepath.Join(dir, storage.FenceName)) })
}

func outdated(s Side) error {
	return fmt.Errorf("%s does not have the current data: see %s", s.DataDir, filepath.Join(s.logs(), storage.FenceName))
}

// putFence keeps servers out of the directories of s. The other side has the data.
func (c copier) putFence(s, other Side) error {
	for _, dir := range s.versions() {
		if path := filepath.Join(dir, storage.FenceName); !exists(path) {
			if err := c.write(path, fmt.Appendf(nil, fenceText, other.DataDir)); err != nil {
				return err
			}
		}
	}
	return nil
}

func (c copier) removeFence(s Side) error {
	for _, dir := range slices.Backward(s.versions()) {
		if err := c.remove(filepath.Join(dir, storage.FenceName)); err != nil {
			return err
		}
	}
	return nil
}

// closeTarget creates the target's directories, and fences them.
func (c copier) closeTarget() error {
	if err := checkWhole(c.From); err != nil {
		return err
	}
	for _, dir := range c.To.versions() {
		if same(dir, c.From.logs()) || same(dir, c.From.snapshots()) {
			return refuse("choose new directories in the section paths of the inventory", "both servers would use %s", dir)
		}
		if home := filepath.Dir(dir); !exists(home) {
			if err := c.mkdir(home, 0o750); err != nil {
				return err
			}
		}
		if err := c.mkdir(dir, 0o755); err != nil {
			return err
		}
	}
	for _, s := range []Side{c.To, c.From} { // that of the source is left of an interrupted copy in the other direction
		if err := c.remove(s.ready()); err != nil {
			return err
		}
	}
	return c.putFence(c.To, c.From)
}

func same(a, b string) bool {
	x, errA := os.Stat(a)
	y, errB := os.Stat(b)
	return errA == nil && errB == nil && os.SameFile(x, y)
}

func (c copier) removeIncoming() error {
	for _, dir := range slices.Backward(c.To.versions()) { // the progress goes first
		if err := c.remove(filepath.Join(dir, incomingName, "progress")); err != nil {
			return err
		}
		if err := c.remove(filepath.Join(dir, incomingName)); err != nil {
			return err
		}
	}
	return nil
}

func (c copier) clearIncoming() error {
	err := c.removeIncoming()
	for _, dir := range c.To.versions() {
		if err == nil {
			err = c.mkdir(filepath.Join(dir, incomingName), 0o700)
		}
	}
	return err
}

// fingerprint describes the files of a server. It changes if the server runs.
func fingerprint(s Side) (string, error) {
	var b strings.Builder
	for _, dir := range s.versions() {
		files, err := loose(dir)
		if err != nil {
			return "", err
		}
		for _, f := range files {
			info, err := f.Info()
			if err != nil {
				return "", err
			}
			fmt.Fprintln(&b, f.Name(), info.Size(), info.ModTime().UnixNano())
		}
	}
	return b.String(), nil
}

// complete puts all data of the stopped source into the target, and lifts its fence.
func (c copier) complete(ctx context.Context) error {
	before, err := fingerprint(c.From)
	if err != nil {
		return err
	}
	if err := c.closeTarget(); err != nil {
		return err
	}
	if err := c.stageRest(ctx); err != nil {
		return errors.Join(err, c.removeIncoming())
	}
	if after, err := fingerprint(c.From); err != nil || after != before {
		return refuse("stop the server that uses them, and run the command again", "the files in %s changed during the copy", c.From.DataDir)
	}
	if err := c.install(); err != nil {
		return err
	}
	if err := c.write(c.To.ready(), []byte(before)); err != nil {
		return err
	}
	return c.removeFence(c.To)
}

// stageRest completes the copy in zkctl.incoming. It starts again if that is missing or outdated.
func (c copier) stageRest(ctx context.Context) error {
	if last, err := c.extend(ctx); err == nil {
		return c.stageEpochs(last)
	}
	p, err := c.stage(ctx, false)
	if err != nil || p.empty() {
		return err
	}
	return c.stageEpochs(p.Last)
}

// stageEpochs copies the epochs. Apache ZooKeeper refuses a currentEpoch below that of the last transaction, which a
// crash can leave.
func (c copier) stageEpochs(last int64) error {
	least := last >> 32
	for _, name := range []string{currentName, storage.AcceptedName} {
		path := filepath.Join(c.From.snapshots(), name)
		if !exists(path) { // the server is standalone
			continue
		}
		epoch, ok := storage.ReadEpoch(disk.OS{}, path)
		if !ok {
			return fmt.Errorf("%w: %s has no epoch", storage.ErrCorrupt, path)
		}
		least = max(least, epoch)
		if err := c.write(filepath.Join(c.To.snapshots(), incomingName, name), strconv.AppendInt(nil, least, 10)); err != nil {
			return err
		}
	}
	return nil
}

// install replaces the target's files by the copy.
func (c copier) install() error {
	if err := c.remove(c.progressFile()); err != nil {
		return err
	}
	for _, dir := range c.To.versions() {
		if err := c.archive(dir); err != nil {
			return err
		}
		if err := c.move(filepath.Join(dir, incomingName), dir); err != nil {
			return err
		}
	}
	if err := c.removeIncoming(); err != nil {
		return err
	}
	// Debian's myid is a link into the package's configuration. It stays if it leads to the right number.
	path, id := filepath.Join(c.To.DataDir, "myid"), strconv.Itoa(c.ID)
	if text, _ := os.ReadFile(path); c.ID == 0 || strings.TrimRight(string(text), "\r\n") == id {
		return nil
	}
	return c.write(path, []byte(id+"\n"))
}

// archive moves zkctl.aside and the files of a fenced directory to directories that unfence does not use.
func (c copier) archive(dir string) error {
	name := func() string {
		return filepath.Join(dir, asideName+time.Now().UTC().Format("-20060102T150405Z-")+rand.Text()[:6])
	}
	if aside := filepath.Join(dir, asideName); exists(aside) {
		if err := c.change(dir, func() error { return os.Rename(aside, name()) }); err != nil {
			return err
		}
	}
	if files, err := loose(dir); err != nil || len(files) == 0 {
		return err
	}
	return c.setAside(dir, name())
}

func (c copier) setAside(dir, aside string) error {
	if err := c.change(dir, func() error { return os.MkdirAll(aside, 0o755) }); err != nil {
		return err
	}
	return c.move(dir, aside)
}

// fence closes the source. The target may have run since its copy, or may never have given up its data.
func (c copier) fence() error {
	if c.To.fenced() {
		return outdated(c.To)
	}
	if !slices.ContainsFunc(c.From.versions(), exists) { // its package was purged, or nothing was ever copied there
		return nil
	}
	if !c.From.fenced() {
		if files, err := loose(c.To.snapshots()); err != nil || len(files) == 0 && !exists(c.To.ready()) {
			return errors.Join(fmt.Errorf("no data were copied to %s", c.To.DataDir), err)
		}
		copied, missing := os.ReadFile(c.To.ready())
		if now, err := fingerprint(c.From); missing == nil && (err != nil || now != string(copied)) {
			return refuse("find out what has started that server, and migrate in the other direction first", "the files in %s changed after the copy", c.From.DataDir)
		}
	}
	if err := c.putFence(c.From, c.To); err != nil {
		return err
	}
	if err := c.remove(c.From.ready()); err != nil {
		return err
	}
	for _, dir := range c.From.versions() {
		if err := c.setAside(dir, filepath.Join(dir, asideName)); err != nil {
			return err
		}
	}
	return c.remove(c.To.ready())
}

// unfence gives the source its files back. The source keeps the target's promise not to follow
// older leaders.
func (c copier) unfence(ctx context.Context) error {
	r, err := c.reversed(ctx)
	if err != nil {
		return err
	}
	closed := c.From.fenced()
	if closed && !exists(c.To.ready()) && slices.ContainsFunc(c.From.versions(), func(dir string) bool { return !exists(filepath.Join(dir, asideName)) }) {
		return fmt.Errorf("the former data are no longer in %s", filepath.Join(c.From.snapshots(), asideName))
	}
	for _, dir := range c.From.versions() {
		if aside := filepath.Join(dir, asideName); closed && exists(aside) {
			if err := c.move(aside, dir); err != nil {
				return err
			}
		}
	}
	path := filepath.Join(c.From.snapshots(), storage.AcceptedName)
	own, member := storage.ReadEpoch(disk.OS{}, path)
	if promised, _ := storage.ReadEpoch(disk.OS{}, filepath.Join(c.To.snapshots(), storage.AcceptedName)); closed && member && promised > own {
		if err := r.write(path, strconv.AppendInt(nil, promised, 10)); err != nil {
			return err
		}
	}
	if err := c.removeFence(c.From); err != nil {
		return err
	}
	for _, dir := range c.From.versions() {
		_ = os.Remove(filepath.Join(dir, asideName)) // it is empty, and does no harm if it stays
	}
	return c.remove(c.To.ready())
}
