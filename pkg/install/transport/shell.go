package transport

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"path"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/zkctl/zkctl/internal/fileattr"
	"github.com/zkctl/zkctl/internal/limit"
)

// A store accesses the files of a host as one user. Paths are absolute and clean. Errors are those of the operating
// system, with the path. The caller adds the host.
type store interface {
	stat(ctx context.Context, path string) (FileInfo, error)
	readFile(ctx context.Context, path string) ([]byte, error)
	readDir(ctx context.Context, path string) ([]FileInfo, error)
	sum(ctx context.Context, path string) (string, error)
	put(ctx context.Context, f newFile) error
	setMeta(ctx context.Context, path string, meta FileMeta) error
	mkdirAll(ctx context.Context, path string, meta FileMeta) error
	remove(ctx context.Context, path string) error
	removeAll(ctx context.Context, path string) error
	rename(ctx context.Context, oldPath, newPath string) error
	symlink(ctx context.Context, target, path, temp string) error
}

// newFile is a file to write.
type newFile struct {
	path   string
	temp   string           // temporary file in the same directory
	open   func() io.Reader // returns its content from the start
	sha256 string           // expected SHA-256 of salt and content, in hex
	salt   string           // only for a shellStore; may be empty
	size   int64
	meta   FileMeta
}

// In the scripts, tools access the paths and not the shell itself, because dash does not print why it cannot open a file or
// enter a directory.

// shellStore accesses files with scripts for /bin/sh and the common tools of a Linux host (coreutils or busybox). Each
// operation is one command. So it takes one round trip and works with sudo as well. Content is sent over standard input
// and output.
type shellStore struct {
	engine *engine
	log    *slog.Logger                               // may be nil
	upload func(ctx context.Context, f newFile) error // writes f.temp faster than the script; if it is nil or returns errNoUpload, the script does it
}

// errNoUpload means that the file must be sent with the script.
var errNoUpload = errors.New("not sent by sftp")

// exitChecksum is the exit status of putScript if the checksum differs.
const exitChecksum = 46

func (s *shellStore) do(ctx context.Context, op, path, script string, args ...string) ([]byte, error) {
	cmd := shell(op+" "+path, script, args...)
	cmd.Reads = op == "read" || op == "stat"
	return s.run(ctx, op, path, cmd)
}

func (s *shellStore) run(ctx context.Context, op, path string, cmd Command) ([]byte, error) {
	res, err := s.engine.run(ctx, cmd)
	var exit *ExitError
	if errors.As(err, &exit) {
		res, err = Result{}, &fs.PathError{Op: op, Path: path, Err: errnoOf(exit)}
	}
	if !errors.Is(err, fs.ErrNotExist) { // that is an answer
		logFailure(ctx, s.log, s.engine.host, cmd, err)
	}
	return res.Stdout, err
}

// errnoOf derives the cause of an error from the tools' messages in the C locale.
func errnoOf(exit *ExitError) error {
	if exit.Code == exitChecksum {
		return ErrChecksum
	}
	if fenced(exit.Code, exit.Stdout) {
		return errFenced
	}
	last := lastLine(exit.Stderr)
	for _, errno := range []syscall.Errno{
		syscall.ENOENT, syscall.EACCES, syscall.EPERM, syscall.ENOSPC, syscall.EDQUOT, syscall.EROFS, syscall.EEXIST,
		syscall.ENOTEMPTY, syscall.EISDIR, syscall.ENOTDIR, syscall.EBUSY, syscall.ELOOP, syscall.ENAMETOOLONG, syscall.EIO,
	} {
		if bytes.Contains(bytes.ToLower(exit.Stderr), []byte(errno.Error())) {
			return errno
		}
	}
	if strings.HasSuffix(last, ": Already exists") { // uutils
		return syscall.EEXIST
	}
	if last == "" {
		return fmt.Errorf("exit status %d", exit.Code)
	}
	return errors.New(last)
}

// statFormat ends with a slash, which cannot occur in a name. This separates names that contain newlines.
const statFormat = `'%f %s %u %g %U %G %Y %n/'`

func (s *shellStore) stat(ctx context.Context, p string) (FileInfo, error) {
	out, err := s.do(ctx, "stat", p, `stat -c `+statFormat+` -- "$1" || exit; if [ -L "$1" ]; then readlink -- "$1"; fi`, p)
	if err != nil {
		return FileInfo{}, err
	}
	record, target, _ := strings.Cut(string(out), "/\n")
	info, err := parseStat(record)
	if err != nil {
		return FileInfo{}, &fs.PathError{Op: "stat", Path: p, Err: err}
	}
	info.Name, info.Target = path.Base(p), strings.TrimSuffix(target, "\n")
	return info, nil
}

func parseStat(record string) (FileInfo, error) {
	f := strings.SplitN(record, " ", 8)
	if len(f) != 8 {
		return FileInfo{}, fmt.Errorf("stat printed %q", shorten(record, 80))
	}
	mode, err1 := strconv.ParseUint(f[0], 16, 32)
	size, err2 := strconv.ParseInt(f[1], 10, 64)
	uid, err3 := strconv.Atoi(f[2])
	gid, err4 := strconv.Atoi(f[3])
	mtime, err5 := strconv.ParseInt(f[6], 10, 64)
	if err := errors.Join(err1, err2, err3, err4, err5); err != nil {
		return FileInfo{}, fmt.Errorf("stat printed %q", shorten(record, 80))
	}
	return FileInfo{Name: strings.TrimPrefix(f[7], "./"), Size: size, Mode: fileMode(uint32(mode)), UID: uid, GID: gid,
		Owner: nameOr(f[4], uid), Group: nameOr(f[5], gid), ModTime: time.Unix(mtime, 0)}, nil
}

func nameOr(name string, id int) string {
	if name == "" || name == "UNKNOWN" {
		return strconv.Itoa(id)
	}
	return name
}

// The types of files and the special bits in st_mode.
var (
	fileTypes = map[uint32]fs.FileMode{
		syscall.S_IFDIR: fs.ModeDir, syscall.S_IFLNK: fs.ModeSymlink, syscall.S_IFIFO: fs.ModeNamedPipe,
		syscall.S_IFSOCK: fs.ModeSocket, syscall.S_IFCHR: fs.ModeDevice | fs.ModeCharDevice, syscall.S_IFBLK: fs.ModeDevice,
	}
	specialBits = map[uint32]fs.FileMode{syscall.S_ISUID: fs.ModeSetuid, syscall.S_ISGID: fs.ModeSetgid, syscall.S_ISVTX: fs.ModeSticky}
)

// fileMode converts st_mode to an fs.FileMode.
func fileMode(st uint32) fs.FileMode {
	mode := fs.FileMode(st&0o777) | fileTypes[st&syscall.S_IFMT]
	for bit, flag := range specialBits {
		if st&bit != 0 {
			mode |= flag
		}
	}
	return mode
}

// octal returns the mode for chmod.
func octal(mode fs.FileMode) string {
	m := uint32(mode.Perm())
	for bit, flag := range specialBits {
		if mode&flag != 0 {
			m |= bit
		}
	}
	return fmt.Sprintf("%04o", m)
}

// ownership returns the owner for chown, or "" for no change.
func ownership(meta FileMeta) string {
	if meta.Group == "" {
		return meta.Owner
	}
	return meta.Owner + ":" + meta.Group
}

func (s *shellStore) readFile(ctx context.Context, p string) ([]byte, error) {
	data, err := s.do(ctx, "read", p, `if [ -d "$1" ]; then echo "Is a directory" >&2; exit 1; fi; exec head -c "$2" -- "$1"`, p, strconv.Itoa(limit.Data+1))
	if len(data) > limit.Data {
		return nil, limit.TooLarge(p, limit.Data)
	}
	return data, err
}

func (s *shellStore) readDir(ctx context.Context, p string) ([]FileInfo, error) {
	out, err := s.do(ctx, "read", p,
		`cd -- "$1" 2>/dev/null || { stat -- "$1/." >/dev/null; exit 1; }; if ! [ -r . ]; then echo "Permission denied" >&2; exit 1; fi; `+
			`find . ! -name . -prune -exec stat -c `+statFormat+` -- {} + 2>/dev/null; :`, p)
	if err != nil {
		return nil, err
	}
	return parseStats(string(out))
}

// sumFunction prints the SHA-256 of the file $1. openssl uses the processor's instructions for that, and is then five times
// as fast as sha256sum.
const sumFunction = `sum() { { openssl dgst -sha256 -r <"$1"; } 2>/dev/null | grep '^[0-9a-f]\{64\} ' || sha256sum -- "$1"; }
`

// slowDisk is the number of bytes per second that a disk which works delivers at least.
const slowDisk = 1 << 20

func (s *shellStore) sum(ctx context.Context, p string) (string, error) {
	cmd := reader("read "+p, sumFunction+`if [ -d "$1" ]; then echo "Is a directory" >&2; exit 1; fi; sum "$1"`, p)
	out, err := s.run(ctx, "read", p, cmd)
	if _, silent := errors.AsType[errTimeout](err); silent { // a large file takes longer
		if info, statErr := s.stat(ctx, p); statErr == nil && info.Size > int64(readPatience/time.Second)*slowDisk {
			cmd.Patience = time.Duration(info.Size/slowDisk) * time.Second
			out, err = s.run(ctx, "read", p, cmd)
		}
	}
	if err != nil {
		return "", err
	}
	digest, _, _ := strings.Cut(string(out), " ")
	return strings.TrimPrefix(digest, `\`), nil // the backslash means that the name after it is escaped
}

// putScript takes path, temp, sha256, mode and ownership. If $6 is "stdin", it first writes its standard input to temp. $7 is
// the salt. $8 checks the fence a second time, because the input may have arrived late.
const putScript = sumFunction + fileattr.Script + `t=$2; trap 'rm -f -- "$t"' EXIT; trap 'exit 1' HUP INT TERM
if [ -d "$1" ] && ! [ -L "$1" ]; then echo "Is a directory" >&2; exit 1; fi
d=${1%/*}
if [ "$6" = stdin ]; then stat -- "${d:-/}/." >/dev/null || exit; rm -f -- "$t"; (umask 077; set -C; exec cat >"$t") || exit; fi
sync "$t" 2>/dev/null || sync
if [ -n "$7" ]; then s=$({ printf %s "$7"; cat -- "$t"; } | sha256sum)
elif [ "$6" = stdin ]; then s=$(sha256sum <"$t"); else s=$(sum "$t") && s=${s#\\}; fi || exit
if [ "${s%% *}" != "$3" ]; then exit 46; fi
if [ -n "$5" ]; then chown -- "$5" "$t" || exit; fi
chmod -- "$4" "$t" && eval "$8" && replace "$t" "$1" || exit
trap - EXIT; sync "${d:-/}" 2>/dev/null || sync`

func (s *shellStore) put(ctx context.Context, f newFile) error {
	how := "stdin"
	if s.upload != nil {
		switch err := s.upload(ctx, f); {
		case err == nil:
			how = "there"
		case !errors.Is(err, errNoUpload):
			return err
		}
	}
	cmd := shell("write "+f.path, putScript, f.path, f.temp, f.sha256, octal(f.meta.Mode), ownership(f.meta), how, f.salt, s.engine.fence.script())
	if how == "stdin" {
		cmd.Stdin = f.open()
	}
	if f.size <= keptInput {
		text, err := io.ReadAll(f.open())
		if err != nil {
			return err
		}
		cmd.Stdin = bytes.NewReader(text)
	}
	_, err := s.run(ctx, "write", f.path, cmd)
	if errors.Is(err, errFenced) {
		s.engine.fence.remove()
		return s.put(ctx, f)
	}
	return err
}

func (s *shellStore) setMeta(ctx context.Context, p string, meta FileMeta) error {
	_, err := s.do(ctx, "chmod", p, `if [ -L "$1" ]; then echo "is a symbolic link" >&2; exit 1; fi
if [ -n "$3" ]; then chown -- "$3" "$1" || exit; fi; exec chmod -- "$2" "$1"`, p, octal(meta.Mode), ownership(meta))
	return err
}

func (s *shellStore) mkdirAll(ctx context.Context, p string, meta FileMeta) error {
	_, err := s.do(ctx, "mkdir", p, fileattr.Script+`if [ -d "$1" ]; then exit 0; fi
if [ -e "$1" ] || [ -L "$1" ]; then echo "Not a directory" >&2; exit 1; fi
d=${1%/*}; mkdir -p -- "${d:-/}" && (umask 077; mkdir -- "$1") || { [ -d "$1" ]; exit; }; relabel "$1"
if [ -n "$3" ]; then chown -- "$3" "$1" || { rmdir -- "$1"; exit 1; }; fi; exec chmod -- "$2" "$1"`,
		p, octal(meta.Mode), ownership(meta))
	var pathErr *fs.PathError
	if errors.As(err, &pathErr) && pathErr.Err == syscall.EEXIST {
		pathErr.Err = syscall.ENOTDIR // mkdir -p reports "File exists" if a parent is a file
	}
	return err
}

func (s *shellStore) remove(ctx context.Context, p string) error {
	_, err := s.do(ctx, "remove", p, `if [ -d "$1" ] && ! [ -L "$1" ]; then exec rmdir -- "$1"; fi
[ -e "$1" ] || [ -L "$1" ] || exec stat -c %n -- "$1"; exec rm -f -- "$1"`, p)
	return err
}

func (s *shellStore) removeAll(ctx context.Context, p string) error {
	_, err := s.do(ctx, "remove", p, `exec rm -rf -- "$1"`, p)
	return err
}

func (s *shellStore) rename(ctx context.Context, oldPath, newPath string) error {
	_, err := s.do(ctx, "rename", oldPath, fileattr.Script+`replace "$1" "$2" || exit; sync "${2%/*}/" 2>/dev/null || sync`, oldPath, newPath)
	return err
}

func (s *shellStore) symlink(ctx context.Context, target, p, temp string) error {
	_, err := s.do(ctx, "symlink", p, `if [ -d "$2" ] && ! [ -L "$2" ]; then echo "Is a directory" >&2; exit 1; fi
ln -s -- "$1" "$3" || exit; mv -f -T -- "$3" "$2" || { rm -f -- "$3"; exit 1; }`, target, p, temp)
	return err
}
