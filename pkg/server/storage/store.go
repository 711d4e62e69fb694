package storage

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/zkctl/zkctl/pkg/server/metrics"
	"github.com/zkctl/zkctl/pkg/server/storage/disk"
	"github.com/zkctl/zkctl/pkg/server/tree"
)

// Errors of a Store.
var (
	// ErrFailed is wrapped by all errors that a Store returns after a disk failure. Only a new
	// process, which reads what is really on the disk, may continue.
	ErrFailed = errors.New("storage has failed and refuses further work")
	// ErrCannotTruncate means that the files on disk do not lead to exactly the requested zxid.
	// Nothing was changed.
	ErrCannotTruncate = errors.New("cannot truncate")
	// ErrOutOfOrder means that a record does not follow its predecessor.
	ErrOutOfOrder = errors.New("record out of order")
	// ErrLayout means that the data directories are missing or mixed up.
	ErrLayout = errors.New("data directories are not usable")
)

// Options configure a Store. The names in parentheses are those of zoo.cfg and of Apache's system
// properties.
type Options struct {
	DataDir string // dataDir: its version-2 has the snapshots and epochs
	LogDir  string // dataLogDir: its version-2 has the logs; "" means DataDir

	// PreAllocKB is the step in which log files grow, in KiB (preAllocSize; Apache's default is
	// 65536). 0 disables preallocation.
	PreAllocKB int64
	// ForceSync makes Sync wait for the disk (forceSync; Apache's default is
	// yes). Without it a power failure loses acknowledged transactions.
	ForceSync bool
	// FsyncWarn is the duration after which a sync is logged as slow (fsync.warningthresholdms;
	// Apache's default is 1 s). 0 disables the warning.
	FsyncWarn time.Duration
	// MaxRecord is the length in bytes of the longest record that an Apache server with the same
	// jute.maxbuffer can read. Longer ones are logged as a warning. 0 disables the warning.
	MaxRecord int

	// TrustEmpty lets Recover replay logs without a snapshot (snapshot.trust.empty; Apache's
	// default is false).
	TrustEmpty bool
	// NoAutoCreate prevents Recover from creating a database in an empty directory, unless DataDir
	// has a file "initialize" (db.autocreate=false).
	NoAutoCreate bool
	// Member is true if the server is a member of an ensemble. With an empty directory it then has
	// no vote (see RejoinName), unless DataDir has a file "initialize".
	Member bool
	// NoMakeDirs makes Open fail when a directory is missing
	// (datadir.autocreate=false).
	NoMakeDirs bool

	// WindowCount and WindowBytes limit how many of the newest records Recover returns
	// (commitLogCount). With 0 bytes only the count limits them.
	WindowCount int
	WindowBytes int64

	// Compression is the format of new snapshots (snapshot.compression.method). All formats can be
	// read.
	Compression Compression

	// CheckEvery makes the Store watch its files, which must be those of the operating system: see
	// [Store.Check]. Sync then fails if they are gone for longer than this. 0 disables it.
	CheckEvery time.Duration

	// Reserve is called before WriteSnapshot writes about so many bytes, without compression, and done afterwards. After
	// an error, the snapshot is not written. It may be nil.
	Reserve func(size int64) (done func(), err error)

	Tree   tree.Options
	FS     disk.FS      // nil means that of the operating system
	Logger *slog.Logger // nil discards the messages

	Metrics *metrics.Metrics // nil discards the values
}

// Store owns a pair of data directories. Only one goroutine at a time may call Append, Sync, Roll,
// Recover, Truncate, Install and WriteEpochs. WriteSnapshot may run concurrently with them; Stats,
// DirSizes and OpenHistory may be called from any goroutine.
type Store struct {
	o       Options
	fs      disk.FS
	log     *slog.Logger
	snapDir string // including version-2
	logDir  string
	locks   []io.Closer
	watch   *watcher // nil without Options.CheckEvery

	recovered bool
	rejoin    bool  // see RejoinName
	last      int64 // zxid of the last record appended or recovered
	seg       *segment
	reached   reached // as in its file
	members   Members // as in its file
	origin    Origin  // as in its file
	buf       []byte
	sinceRoll LogVolume
	ahead     atomic.Int64 // see LimitPreAlloc

	snapshots  sync.Mutex    // held while a snapshot is written
	generation atomic.Uint64 // of the history; incremented when it is cut
	stopping   atomic.Bool   // no snapshots are written any more
	restEnds   chan struct{} // see endRest
	base       atomic.Int64  // zxid of the snapshot that was recovered or installed last

	mu      sync.Mutex
	failed  error
	stats   Stats
	slowest time.Duration // see TakeSlowest
}

// LogVolume is an amount of data in the log.
type LogVolume struct {
	Txns  int64
	Bytes int64
}

// Stats are the statistics of a Store since Open.
type Stats struct {
	LastSnapshot SnapshotInfo  // the newest known one; zero if there is none
	Appended     LogVolume     // to the log
	Syncs        int64         // of the log
	SyncTotal    time.Duration // duration of all Syncs
	SyncMax      time.Duration
	SyncLast     time.Duration
	SlowSyncs    int64 // syncs that took longer than Options.FsyncWarn
}

// Open creates the version-2 directories, unless Options.NoMakeDirs is set, and locks them for this
// process. Call Recover next.
func Open(o Options) (*Store, error) {
	if o.DataDir == "" {
		return nil, fmt.Errorf("%w: no dataDir given", ErrLayout)
	}
	if o.LogDir == "" {
		o.LogDir = o.DataDir
	}
	if o.FS == nil {
		o.FS = disk.OS{}
	}
	o.Metrics = metrics.OrNew(o.Metrics)
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	s := &Store{
		o: o, fs: o.FS, log: o.Logger,
		snapDir: filepath.Join(o.DataDir, VersionDir), logDir: filepath.Join(o.LogDir, VersionDir),
		restEnds: make(chan struct{}, 1),
	}
	if err := s.prepare(); err != nil {
		s.unlock()
		return nil, err
	}
	return s, nil
}

func (s *Store) prepare() error {
	for _, dir := range s.dirs() {
		if err := s.makeDir(dir); err != nil {
			return err
		}
		l, err := s.fs.Lock(filepath.Join(filepath.Dir(dir), lockName))
		if errors.Is(err, disk.ErrLocked) {
			return fmt.Errorf("another server uses %s: %w; stop it, or give this server its own directory", filepath.Dir(dir), err)
		}
		if err != nil {
			return fmt.Errorf("lock %s: %w", filepath.Dir(dir), err)
		}
		s.locks = append(s.locks, l)
	}
	if err := s.checkNotFenced(); err != nil {
		return err
	}
	if err := s.checkLayout(); err != nil {
		return err
	}
	if s.o.CheckEvery > 0 {
		var err error
		if s.watch, err = newWatcher(s.dirs()); err != nil {
			return err
		}
		s.fs = guardedFS{s.fs, s.watch}
	}
	return s.removePartial()
}

// dirs returns the directories with files. It is one directory if snapshots and logs share it,
// otherwise two.
func (s *Store) dirs() []string {
	if s.snapDir == s.logDir {
		return []string{s.snapDir}
	}
	return []string{s.snapDir, s.logDir}
}

func (s *Store) makeDir(dir string) error {
	_, err := s.fs.Stat(dir)
	switch {
	case err == nil:
		return nil
	case !errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("%w: %w", ErrLayout, err)
	case s.o.NoMakeDirs:
		return fmt.Errorf("%w: %s is missing and datadir.autocreate is false; make it, or correct dataDir and dataLogDir", ErrLayout, dir)
	}
	if err := s.fs.MkdirAll(dir, 0o755); err != nil {
		return fmt.Errorf("%w: make %s: %w", ErrLayout, dir, err)
	}
	return nil
}

// checkLayout returns an error if a directory has files of the wrong kind, as after dataDir and
// dataLogDir were exchanged (FileTxnSnapLog.java).
func (s *Store) checkLayout() error {
	if s.snapDir == s.logDir {
		return nil
	}
	for dir, prefix := range map[string]string{s.snapDir: logPrefix, s.logDir: snapshotPrefix} {
		infos, err := s.fs.ReadDir(dir)
		if err != nil {
			return fmt.Errorf("%w: list %s: %w", ErrLayout, dir, err)
		}
		for _, in := range infos {
			if strings.HasPrefix(in.Name, prefix) {
				return fmt.Errorf("%w: %s holds %s, which belongs in the other directory; check dataDir and dataLogDir, or move the %s* files",
					ErrLayout, dir, in.Name, prefix)
			}
		}
	}
	return nil
}

// removePartial removes snapshots that a crash left unfinished.
func (s *Store) removePartial() error {
	infos, err := s.fs.ReadDir(s.snapDir)
	if err != nil {
		return fmt.Errorf("%w: list %s: %w", ErrLayout, s.snapDir, err)
	}
	for _, in := range infos {
		if strings.HasPrefix(in.Name, partialPrefix+snapshotPrefix) {
			if err := s.fs.Remove(filepath.Join(s.snapDir, in.Name)); err != nil {
				return fmt.Errorf("remove unfinished snapshot: %w", err)
			}
		}
	}
	return nil
}

// Close syncs the log and unlocks the directories.
func (s *Store) Close() error {
	err := s.closeSegment()
	s.unlock()
	_ = s.fail(errors.New("closed"))
	return err
}

func (s *Store) unlock() {
	for _, l := range s.locks {
		_ = l.Close() // the lock ends with the process at the latest
	}
	s.locks = nil
	s.watch.close()
}

// fail stores the first failure. It returns err wrapped in ErrFailed.
func (s *Store) fail(err error) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.failed == nil {
		s.failed = err
	}
	return fmt.Errorf("%w: %w", ErrFailed, err)
}

// usable returns an error if the Store has failed.
func (s *Store) usable() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.failed != nil {
		return fmt.Errorf("%w: %w", ErrFailed, s.failed)
	}
	return nil
}

// Stats returns the current statistics.
func (s *Store) Stats() Stats {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.stats
}

// DirSizes returns the sizes of all files in the snapshot directory and in the log directory, in
// bytes. The two are equal if it is the same directory.
func (s *Store) DirSizes() (data, logs int64, err error) {
	if data, err = s.dirSize(s.snapDir); err != nil {
		return 0, 0, err
	}
	logs, err = s.dirSize(s.logDir)
	return data, logs, err
}

func (s *Store) dirSize(dir string) (int64, error) {
	infos, err := s.fs.ReadDir(dir)
	if err != nil {
		return 0, fmt.Errorf("size of %s: %w", dir, err)
	}
	var sum int64
	for _, in := range infos {
		if !in.Dir {
			sum += in.Size
		}
	}
	return sum, nil
}
