package transport

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strings"
	"time"

	"github.com/zkctl/zkctl/pkg/install/problem"
)

// A Host is a machine on which commands run as one user. Paths are absolute. Errors name the host
// and the operation. File errors match [fs.ErrNotExist], [fs.ErrPermission], [fs.ErrExist] and errno
// values such as syscall.ENOSPC with [errors.Is]. If the connection is lost, they match
// [ErrConnectionLost]. A Host is safe for concurrent use.
type Host interface {
	// Name returns the host's name in the inventory.
	Name() string

	// Run runs a command until it ends. If the exit status is not 0, or a signal ended the
	// command, Run returns the Result and an [*ExitError]. If ctx ends, the command's process
	// group is terminated, and killed after 2 s. Run does not wait for daemons that the command
	// started.
	Run(ctx context.Context, cmd Command) (Result, error)

	// Stat returns information about a file. It does not follow symbolic links.
	Stat(ctx context.Context, path string) (FileInfo, error)

	// ReadFile returns the content of a file. It follows symbolic links.
	ReadFile(ctx context.Context, path string) ([]byte, error)

	// ReadDir returns the entries of a directory, sorted by name.
	ReadDir(ctx context.Context, path string) ([]FileInfo, error)

	// SHA256 returns the digest of the file's content in lower-case hex. It is computed on the host.
	SHA256(ctx context.Context, path string) (string, error)

	// WriteFile writes a file atomically: it writes a temporary file in the same directory,
	// syncs it, checks its SHA-256, sets its meta and renames it. It replaces a symbolic link at
	// path, and fails for a directory. A file keeps its SELinux label and its extended attributes.
	// It keeps its ACL, unless meta is new and does not let everybody read. A new file gets the
	// label for its path.
	WriteFile(ctx context.Context, path string, data []byte, meta FileMeta) error

	// Upload is WriteFile for large files. It calls progress, if not nil, with the number of
	// bytes sent so far. It never does so concurrently.
	Upload(ctx context.Context, path string, src Source, meta FileMeta, progress func(sent int64)) error

	// SetMeta changes mode and owner of a file or directory. It fails for symbolic links.
	SetMeta(ctx context.Context, path string, meta FileMeta) error

	// MkdirAll creates a directory with the given meta. Missing parents get mode 0755 and belong
	// to the current user. An existing directory is not changed.
	MkdirAll(ctx context.Context, path string, meta FileMeta) error

	// Remove removes a file, a symbolic link (never its target) or an empty directory.
	Remove(ctx context.Context, path string) error

	// RemoveAll removes path and everything below it. It does not follow symbolic links. It is not
	// an error if path does not exist. It fails for "/".
	RemoveAll(ctx context.Context, path string) error

	// Rename moves a file or directory and replaces a file at the new path. Within a file system it
	// is atomic. Labels and attributes are as after WriteFile.
	Rename(ctx context.Context, oldPath, newPath string) error

	// Symlink creates the symbolic link path to target. It atomically replaces a file or link at path.
	Symlink(ctx context.Context, target, path string) error

	// Facts reads facts about the host. They are not cached.
	Facts(ctx context.Context) (Facts, error)

	// Root returns a Host that runs commands on this host as root. This is the same Host if the user is
	// root. Otherwise it uses sudo, which may ask for the password and for a code, over the same
	// connection. Errors are [ErrSudoMissing], [ErrSudoDenied], [ErrSudoPassword] and
	// [ErrSudoTerminal].
	Root(ctx context.Context) (Host, error)

	// Close closes the connection, also for the Host that Root returned. Running commands fail.
	Close() error
}

// Errors for [errors.Is].
var (
	// ErrConnectionLost means that the connection was closed, or that the host does not answer any more.
	ErrConnectionLost error = &problem.Outage{What: "connection lost", Do: "check that the host is up and reachable, and " + runAgain}
	// ErrSudoMissing means that sudo is not installed on the host.
	ErrSudoMissing = errors.New("sudo is not installed")
	// ErrSudoDenied means that sudoers does not allow the user to run commands as root.
	ErrSudoDenied = errors.New("the user may not use sudo")
	// ErrSudoPassword means that sudo needs a password, and that there was none or a wrong one.
	ErrSudoPassword = errors.New("sudo needs a password")
	// ErrSudoTerminal means that sudoers has requiretty for the user.
	ErrSudoTerminal = errors.New("sudo requires a terminal")
	// ErrAuth means that the host accepted none of the keys and passwords.
	ErrAuth = errors.New("permission denied")
	// ErrHostKeyUnknown means that known_hosts has no key of the host.
	ErrHostKeyUnknown = errors.New("host key is unknown")
	// ErrHostKeyChanged means that known_hosts has another key of the host.
	ErrHostKeyChanged = errors.New("host key has changed")
	// ErrHostKeyRevoked means that the key of the host is revoked.
	ErrHostKeyRevoked = errors.New("host key is revoked")
	// ErrChecksum means that the file on the host differs from what was sent.
	ErrChecksum = errors.New("checksum of the written file differs")
	// ErrNotAnswered means that there is no terminal or prompter for a question.
	ErrNotAnswered = errors.New("nobody to ask")
)

// A Command is a program with its arguments. No shell interprets them. Every user of the host can see Argv and Env, so
// secrets must be passed on Stdin.
type Command struct {
	Argv  []string          // the program, as a path or a name in PATH, and its arguments
	Stdin io.Reader         // nil for no input
	Env   map[string]string // added to PATH, HOME and a few other variables of the login; LC_ALL is C by default
	Dir   string            // working directory; empty for the login directory
	Reads bool              // the command changes nothing on the host, and leaves no process behind: see [Recall]
	Once  bool              // with Reads: other hosts notice it, so it waits for its turn instead of running a second time
	Brief bool              // it may change the host, but leaves no process behind and prints little, so it needs no SSH session of its own
	Login bool              // it gets all variables that the login and sudo set, unless sudo asks for one-time codes. Not with Reads or Brief

	// Patience is how long the command may neither print nor read anything before it is stopped. The default is 90 s with
	// Reads and without Stdout, an hour with Brief, and a day otherwise.
	Patience time.Duration
	clock    *stopwatch // measures that

	// Stdout receives the output while the command runs, for output that is too large for the memory. Result.Stdout is
	// empty then. If Stdout fails, the command is stopped. nil: the output is in Result.Stdout.
	Stdout io.Writer

	op    string // name for messages; empty for the [Step] of Argv
	fence string // shell commands that run first: see [Fence]
}

// A Result is the output and exit status of a command.
type Result struct {
	Stdout, Stderr []byte
	ExitCode       int // 0 to 255; -1 if a signal ended the command
}

// An ExitError means that a command ended with an exit status other than 0. Its message has one line. The fields have
// the complete output.
type ExitError struct {
	Host           string
	Command        string // the command's [Step]
	Code           int    // 1 to 255; -1 if a signal ended the command
	Signal         string // such as "KILL"; empty if the command exited
	Stdout, Stderr []byte
}

// Error returns the host, the command, its status and the last line of its standard error.
func (e *ExitError) Error() string {
	how := fmt.Sprintf("exit status %d", e.Code)
	if e.Signal != "" {
		how = "ended by signal " + e.Signal
	}
	msg := e.Host + ": " + e.Command + ": " + how
	if last := lastLine(e.Stderr); last != "" {
		msg += ": " + strings.TrimPrefix(last, e.Command+": ") // a shell's own messages start with $0
	}
	return msg
}

// lastLine returns the last line of b that is not blank, shortened to 300 characters.
func lastLine(b []byte) string {
	lines := strings.Split(strings.TrimSpace(string(b)), "\n")
	last := strings.TrimSpace(lines[len(lines)-1])
	return shorten(strings.ToValidUTF8(last, "?"), 300)
}

// shorten cuts s to n characters, with an ellipsis at the end.
func shorten(s string, n int) string {
	r := []rune(s)
	if len(r) <= n {
		return s
	}
	return string(r[:n-1]) + "…"
}

// FileMeta is the mode and owner of a file. Owner and Group are names or numbers. If they are empty, the file keeps its
// owner; a new file belongs to the current user.
type FileMeta struct {
	Mode         fs.FileMode // permission bits, with setuid, setgid and sticky
	Owner, Group string
}

// FileInfo describes a file on a host.
type FileInfo struct {
	Name         string      // last element of the path
	Size         int64       // bytes
	Mode         fs.FileMode // type and permission bits
	UID, GID     int
	Owner, Group string // names, or numbers if the host has no name for them
	ModTime      time.Time
	Target       string // target of a symbolic link; only set by Stat
}

// A Source is content of a known size that is read twice: once for its checksum and once to send it. [bytes.Reader],
// [strings.Reader] and files implement [io.ReaderAt].
type Source struct {
	Reader io.ReaderAt
	Size   int64  // bytes
	SHA256 string // unless it is empty, other content is refused; hex, lower case
}

func (s Source) open() io.Reader { return io.NewSectionReader(s.Reader, 0, s.Size) }
