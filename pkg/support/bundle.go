package support

import (
	"archive/tar"
	"cmp"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"
	"unicode"

	"github.com/zkctl/zkctl/internal/secret"
	"github.com/zkctl/zkctl/internal/secret/allowlist"
	"github.com/zkctl/zkctl/pkg/install/problem"
)

// A Bundle collects files, in a directory beside the archive, until it writes them. It is safe for concurrent use.
type Bundle struct {
	Contents
	Secrets Secrets

	dir     string
	mu      sync.Mutex
	n       int      // names the files in dir, because the names in the archive differ on no file system
	outages []string // hosts whose outage is in Missing
}

// New returns an empty Bundle. Remove deletes its files, which are below the directory where.
func New(where string) (*Bundle, error) {
	dir, err := os.MkdirTemp(where, ".zkctl-support-")
	return &Bundle{dir: dir}, err
}

// Remove deletes what was collected.
func (b *Bundle) Remove() error { return os.RemoveAll(b.dir) }

// A File is a file of a bundle.
type File struct {
	Name   string // in the archive, with slashes
	About  string // what it is
	Size   int64
	Masked int      // how many secrets were masked
	Names  []string // of the masked settings
	Note   string   // such as what was cut; may be ""

	temp string
}

// Add adds a file with what write writes. Without any text there is no file.
func (b *Bundle) Add(name, about string, form Form, write func(io.Writer) (note string, err error)) error {
	b.mu.Lock()
	b.n++
	temp := filepath.Join(b.dir, fmt.Sprint(b.n))
	b.mu.Unlock()
	f, err := os.OpenFile(temp, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	m := NewMasker(f, form, &b.Secrets)
	note, err := write(m) // what there is before an error is kept
	flushErr := m.Close()
	info, statErr := f.Stat()
	if err := errors.Join(flushErr, statErr, f.Close()); err != nil {
		return err
	}
	if info.Size() == 0 {
		return errors.Join(err, os.Remove(temp))
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.Files = append(b.Files, File{Name: name, About: about, Size: info.Size(), Masked: m.Count(), Names: m.Names(), Note: note, temp: temp})
	return err
}

// Text adds a text.
func (b *Bundle) Text(name, about string, form Form, text string) error {
	return b.Add(name, about, form, func(w io.Writer) (string, error) {
		_, err := io.WriteString(w, text)
		return "", err
	})
}

// Inventory adds an inventory without its comments, and with only those values of config that are known to be harmless.
func (b *Bundle) Inventory(name, text string) error {
	var filter allowlist.Filter
	text, err := filter.Inventory(text)
	if err != nil {
		b.Lacks("", name, err)
		return nil
	}
	b.learn(filter)
	return b.filtered(name, "inventory", Prose, text, filter)
}

// learn adds the secrets that a filter has found.
func (b *Bundle) learn(filter allowlist.Filter) {
	for _, value := range filter.Secrets {
		b.Secrets.Learn(value)
	}
}

// filtered adds a text that has passed a filter, and counts what the filter has masked.
func (b *Bundle) filtered(name, about string, form Form, text string, filter allowlist.Filter) error {
	err := b.Text(name, about, form, text)
	b.mu.Lock()
	defer b.mu.Unlock()
	if i := slices.IndexFunc(b.Files, func(f File) bool { return f.Name == name }); i >= 0 {
		f := &b.Files[i]
		f.Masked += len(filter.Names)
		f.Names = slices.Compact(slices.Sorted(slices.Values(append(f.Names, filter.Names...))))
	}
	return err
}

// Lacks records what is not in the bundle, and why. host may be "".
func (b *Bundle) Lacks(host, what string, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	text := problem.Without(host, err)
	if errors.As(err, new(*problem.Outage)) {
		if slices.Contains(b.outages, host) {
			text = "for the same reason"
		}
		b.outages = append(b.outages, host)
	}
	why := strings.Map(func(r rune) rune { // it may have what a host printed
		if !unicode.IsPrint(r) {
			return ' '
		}
		return r
	}, secret.Text(secret.Prose, text))
	b.Missing = append(b.Missing, Missing{host, what, strings.Join(strings.Fields(why), " ")})
}

// Write writes the archive: the table of contents, and then all files, below a directory with the name of the archive.
func (b *Bundle) Write(w io.Writer, top string) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	slices.SortFunc(b.Files, func(a, b File) int { return cmp.Compare(a.Name, b.Name) })
	slices.SortStableFunc(b.Missing, func(a, b Missing) int { return cmp.Compare(a.Host, b.Host) })
	zip := gzip.NewWriter(w)
	out := tar.NewWriter(zip)
	text := b.Contents.String()
	if err := add(out, top+"/README.txt", int64(len(text)), b.Time, strings.NewReader(text)); err != nil {
		return err
	}
	for _, file := range b.Files {
		f, err := os.Open(file.temp)
		if err != nil {
			return err
		}
		err = add(out, top+"/"+file.Name, file.Size, b.Time, f)
		if err := errors.Join(err, f.Close()); err != nil {
			return err
		}
	}
	return errors.Join(out.Close(), zip.Close())
}

func add(out *tar.Writer, name string, size int64, at time.Time, from io.Reader) error {
	if err := out.WriteHeader(&tar.Header{Typeflag: tar.TypeReg, Name: name, Size: size, Mode: 0o600, ModTime: at.Truncate(time.Second)}); err != nil {
		return err
	}
	_, err := io.Copy(out, from)
	return err
}

// Save writes the archive to a new file that only its owner can read, and returns its size. It does not replace a file.
func (b *Bundle) Save(file string) (int64, error) {
	temp := filepath.Join(b.dir, "archive")
	f, err := os.OpenFile(temp, os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o600)
	if err != nil {
		return 0, err
	}
	err = b.Write(f, TopOf(file))
	info, statErr := f.Stat()
	if err := errors.Join(err, f.Sync(), statErr, f.Close()); err != nil {
		return 0, err
	}
	if err := os.Link(temp, file); err == nil || errors.Is(err, os.ErrExist) { // unlike Rename, it never replaces
		return info.Size(), err
	}
	if _, err := os.Lstat(file); err == nil { // a file system without hard links
		return 0, &os.PathError{Op: "create", Path: file, Err: os.ErrExist}
	}
	return info.Size(), os.Rename(temp, file)
}

// TopOf returns the name of the directory in an archive.
func TopOf(file string) string {
	return SafeName(strings.TrimSuffix(strings.TrimSuffix(filepath.Base(file), ".gz"), ".tar"))
}

// reserved are names of devices, which Windows does not accept for files.
var reserved = []string{"con", "prn", "aux", "nul", "com1", "com2", "com3", "com4", "com5", "com6", "com7", "com8", "com9",
	"lpt1", "lpt2", "lpt3", "lpt4", "lpt5", "lpt6", "lpt7", "lpt8", "lpt9"}

// SafeName converts the name of a host to a name for a file, on Windows too.
func SafeName(name string) string {
	const most = 100
	out := strings.Map(func(r rune) rune {
		if r < 128 && (r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9' || strings.ContainsRune("-_.", r)) {
			return r
		}
		return '_'
	}, name)
	out = strings.TrimRight(out[:min(len(out), most)], ".")
	stem, _, _ := strings.Cut(out, ".")
	if out == "" || out[0] == '.' || out[0] == '-' || slices.Contains(reserved, strings.ToLower(stem)) {
		out = "_" + out
	}
	return out
}

// SafeNames converts names so that no two are equal, also where upper and lower case are the same.
func SafeNames(names []string) []string {
	seen := make(map[string]bool)
	out := make([]string, len(names))
	for i, name := range names {
		safe := SafeName(name)
		for n := 2; seen[strings.ToLower(safe)]; n++ {
			safe = fmt.Sprintf("%s_%d", SafeName(name), n)
		}
		seen[strings.ToLower(safe)] = true
		out[i] = safe
	}
	return out
}
