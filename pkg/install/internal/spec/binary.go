package spec

import (
	"context"
	"crypto/sha256"
	"debug/buildinfo"
	"debug/elf"
	"debug/macho"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/zkctl/zkctl/internal/input"
	"github.com/zkctl/zkctl/internal/limit"
	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/transport"
	"github.com/zkctl/zkctl/pkg/program"
)

// A Binary is the zkctl executable that is installed on the hosts.
type Binary struct {
	Path    string // on this machine
	OS      string // as GOOS
	Arch    string // as GOARCH
	Size    int64  // bytes
	SHA256  string // hex, lower case
	Dynamic bool   // it needs shared libraries on the host

	// Program is the version. It is the zero value if it is not known before the program runs on a host.
	Program program.Info

	file *os.File
	next *Binary // the same version for another architecture; a slice would keep programs from comparing a Binary
}

// ErrNoBinary is the error of an operation that must copy zkctl to a host, and has none.
var ErrNoBinary = errors.New("install: Options.Binary is not set: open the zkctl executable with OpenBinary")

// linuxPrograms matches the executables that an archive of zkctl has for hosts, seen from the directory of its own.
const linuxPrograms = "../libexec/zkctl/zkctl-linux-*"

// OpenBinary opens the executable at path and reads for which platform it was built. The caller must close it.
//
// If path is bin/zkctl of an archive, hosts of other architectures get the executables of the same version in
// libexec/zkctl. The executable for macOS cannot be installed, so the result is then one of those.
func OpenBinary(path string) (*Binary, error) {
	if err := input.NeedFile(path, "it is run and uploaded"); err != nil {
		return nil, &problem.Problem{Op: "read the binary", Err: err}
	}
	if f, err := macho.Open(path); err == nil {
		_ = f.Close() // only its header is needed
		return openForMac(path, map[macho.Cpu]string{macho.CpuAmd64: "amd64", macho.CpuArm64: "arm64"}[f.Cpu])
	}
	b, err := openLinux(path)
	if err != nil {
		return nil, err
	}
	if b.Program.Version != "" {
		others, _ := openBeside(path, b.Program) // the check of a host names the one that it needs
		AddArchitectures(b, others)
	}
	return b, nil
}

// openForMac opens the Linux executables that belong to the one for macOS at path.
func openForMac(path, arch string) (*Binary, error) {
	found, err := openBeside(path, (&Binary{Path: path, OS: "darwin", Arch: arch}).ask())
	if found == nil {
		return nil, &problem.Problem{Op: "find a zkctl for Linux hosts", Err: errors.Join(fmt.Errorf("%s is for macOS, and there is no %s of its version", path, besidePattern(path)), err),
			Do: "unpack the whole archive of zkctl, with bin and libexec, or name a zkctl for Linux with --binary"}
	}
	return found, nil
}

// besidePattern returns the pattern of the Linux executables that belong to the one at path, which may be a link.
func besidePattern(path string) string {
	if target, err := filepath.EvalSymlinks(path); err == nil {
		path = target
	}
	return filepath.Join(filepath.Dir(path), linuxPrograms)
}

// openBeside opens the Linux executables that belong to the one at path, and returns the first. They must have the version
// want, or that of the first one if want is the zero value. The error describes those that were left out.
func openBeside(path string, want program.Info) (found *Binary, err error) {
	last := &found
	dir, pattern := filepath.Split(besidePattern(path))
	names, _ := fs.Glob(os.DirFS(dir), pattern) // the pattern is valid
	for _, name := range names {
		b, openErr := openLinux(filepath.Join(dir, name))
		if openErr != nil {
			err = errors.Join(err, openErr)
			continue
		}
		if want.Version == "" {
			want = b.Program
		}
		if b.Program.String() != want.String() {
			err = errors.Join(err, fmt.Errorf("%s is %s instead of %s", b.Path, b.Program, want), b.Close())
			continue
		}
		*last, last = b, &b.next
	}
	return found, err
}

// ForArch returns the executable for an architecture, or b if there is none.
func ForArch(b *Binary, arch string) *Binary {
	for o := b; o != nil; o = o.next {
		if o.Arch == arch {
			return o
		}
	}
	return b
}

// OtherArch is the remedy if there is no executable for the architecture of a host.
const OtherArch = "use a zkctl built for this platform: --binary FILE; or use an archive of zkctl, whose libexec has the same version for amd64 and arm64"

// openLinux opens one executable for Linux.
func openLinux(path string) (*Binary, error) {
	fail := func(err error) (*Binary, error) {
		return nil, &problem.Problem{Op: "read the binary " + path, Err: err,
			Do: "name a zkctl executable for the hosts with --binary"}
	}
	f, err := os.Open(path)
	if err != nil {
		return fail(err)
	}
	b := BinaryIn(f)
	if err := b.read(); err != nil {
		f.Close()
		return fail(err)
	}
	if b.Program, err = program.Read(f); err != nil {
		b.Program = b.ask()
	}
	return b, nil
}

func (b *Binary) read() error {
	if n, _ := b.file.ReadAt(make([]byte, 1), limit.Program); n > 0 {
		return fmt.Errorf("it is %w", limit.Exceeded(limit.Program))
	}
	head, err := elf.NewFile(b.file)
	if err != nil {
		return fmt.Errorf("it is not a Linux executable: %w", err)
	}
	if b.Arch = goArch(head); b.Arch == "" {
		return fmt.Errorf("it is for an unknown machine (%s)", head.Machine)
	}
	sum := sha256.New()
	if b.Size, err = io.Copy(sum, io.NewSectionReader(b.file, 0, math.MaxInt64)); err != nil {
		return err
	}
	for _, p := range head.Progs {
		b.Dynamic = b.Dynamic || p.Type == elf.PT_INTERP
		if end := int64(p.Off + p.Filesz); end > b.Size {
			return fmt.Errorf("it is incomplete: it has %d bytes instead of at least %d", b.Size, end)
		}
	}
	b.SHA256 = hex.EncodeToString(sum.Sum(nil))
	return nil
}

// ask returns the version that the program prints. It is for macOS and the first releases, whose files are not
// read for it. The result is the zero value if the program is not zkctl or does not run on this machine.
func (b *Binary) ask() program.Info {
	info, err := buildinfo.ReadFile(b.Path)
	if err != nil || !strings.HasSuffix(info.Path, program.Path) || b.Arch != runtime.GOARCH || b.OS != runtime.GOOS {
		return program.Info{}
	}
	path, err := filepath.Abs(b.Path)
	if err != nil {
		return program.Info{}
	}
	ctx, cancel := context.WithTimeout(context.Background(), VersionPatience)
	defer cancel()
	out, _, err := limit.Output(exec.CommandContext(ctx, path, "version"), limit.Settings)
	found, invalid := program.Parse(out)
	if err != nil || invalid != nil {
		return program.Info{}
	}
	return found.Complete(info)
}

// Headers has, for each GOARCH, what identifies its programs in the first 20 bytes of an ELF file: the class, the byte
// order and the machine, in hex.
var Headers = map[string]string{
	"386": "01010300", "amd64": "02013e00", "arm": "01012800", "arm64": "0201b700", "loong64": "02010201",
	"ppc64": "02020015", "ppc64le": "02011500", "riscv64": "0201f300", "s390x": "02020016",
}

// goArch returns the GOARCH of an ELF file, or "" if Go does not support the machine.
func goArch(f *elf.File) string {
	head := []byte{byte(f.Class), byte(f.Data), 0, 0}
	f.ByteOrder.PutUint16(head[2:], uint16(f.Machine))
	return lists.First(slices.Collect(maps.Keys(Headers)), func(arch string) bool { return Headers[arch] == hex.EncodeToString(head) })
}

// Close closes the files.
func (b *Binary) Close() error {
	err := b.file.Close()
	if b.next != nil {
		err = errors.Join(err, b.next.Close())
	}
	return err
}

// Source returns the content of a program for an upload.
func Source(b *Binary) transport.Source {
	return transport.Source{Reader: b.file, Size: b.Size, SHA256: b.SHA256}
}

// BinaryIn returns the program for Linux in a file that has not been read yet.
func BinaryIn(f *os.File) *Binary { return &Binary{Path: f.Name(), OS: "linux", file: f} }

// AddArchitectures lets hosts of other architectures get the same version.
func AddArchitectures(b, others *Binary) { b.next = others }

// VersionPatience limits how long a program may take to print its version.
const VersionPatience = 30 * time.Second
