package inventory

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"gopkg.in/yaml.v3"

	"github.com/zkctl/zkctl/internal/input"
)

// An Edit is a planned change of one host in the files of an inventory.
type Edit struct {
	Path          string // the file that defines the host
	Before, After []byte // its text

	change  func(Source) ([]byte, error)
	sources []Source // all files, with the changed text
}

// NewEdit plans a change of a host. It finds the file that defines the host and calls change with it. NewEdit writes
// nothing. It fails if the change cannot be made in the files, for example because two of them define the host.
func NewEdit(paths []string, name string, change func(Source) ([]byte, error)) (*Edit, error) {
	e := &Edit{change: change}
	var found []string
	for _, path := range paths {
		if input.IsPipe(path) {
			return nil, fmt.Errorf("the inventory comes from %s, which cannot be changed; name a file with -i", input.Name(path))
		}
		src, err := readSource(Options{}, path)
		if err != nil {
			return nil, err
		}
		text, err := change(src)
		if err != nil && !errors.Is(err, ErrNoHost) {
			return nil, err
		}
		if err == nil {
			found = append(found, path)
			e.Path, e.Before, e.After = path, src.Text, text
			src.Text = text
		}
		e.sources = append(e.sources, src)
	}
	switch len(found) {
	case 0:
		return nil, fmt.Errorf("%s: %w: %s", strings.Join(paths, ", "), ErrNoHost, name)
	case 1:
		return e, e.writable()
	}
	return nil, fmt.Errorf("%s is defined in several files: change it in %s by hand, and run zkctl install", name, strings.Join(found, " and "))
}

// Load parses the changed inventory.
func (e *Edit) Load(opts Options) (*Inventory, error) { return Parse(opts, e.sources...) }

// writable fails if the user may not change the file.
func (e *Edit) writable() error {
	f, err := os.OpenFile(e.Path, os.O_WRONLY, 0)
	if err != nil {
		return fmt.Errorf("the inventory must be changed as well: %w", err)
	}
	return f.Close()
}

// Write changes the file. If the file was changed in the meantime, only the host is changed in it.
func (e *Edit) Write() error {
	now, err := readSource(Options{}, e.Path)
	if err != nil {
		return err
	}
	text := e.After
	if !bytes.Equal(now.Text, e.Before) {
		text, err = e.change(now)
		if errors.Is(err, ErrNoHost) {
			return nil // someone else has made the change
		}
		if err != nil {
			return err
		}
	}
	path, err := filepath.EvalSymlinks(e.Path)
	if err != nil {
		return err
	}
	return overwrite(path, text)
}

// overwrite replaces the content of a file in one step. The file keeps its mode. If its directory does not permit a new
// file, as with a single file that is mounted into a container, the file itself is written.
func overwrite(path string, text []byte) error {
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	f, err := os.CreateTemp(filepath.Dir(path), "."+filepath.Base(path)+".*")
	if err != nil {
		return os.WriteFile(path, text, info.Mode().Perm())
	}
	defer os.Remove(f.Name())
	_, err = f.Write(text)
	if err = errors.Join(err, f.Chmod(info.Mode().Perm()), f.Sync(), f.Close()); err != nil {
		return err
	}
	if st, ok := info.Sys().(*syscall.Stat_t); ok {
		err = os.Chown(f.Name(), int(st.Uid), int(st.Gid))
	}
	if err != nil || os.Rename(f.Name(), path) != nil {
		return os.WriteFile(path, text, info.Mode().Perm())
	}
	return nil
}

// editLast is [NewEdit] for a key of the ensemble. It changes the last file for which change does not return [ErrNoHost].
func editLast(paths []string, key string, change func(Source) ([]byte, error)) (*Edit, error) {
	target := ""
	for _, path := range paths {
		if path == Stdin {
			continue // NewEdit reports it
		}
		src, err := readSource(Options{}, path)
		if err != nil {
			return nil, err
		}
		if _, err := change(src); !errors.Is(err, ErrNoHost) {
			target = path
		}
	}
	return NewEdit(paths, key, func(src Source) ([]byte, error) {
		if src.Name != target {
			return nil, ErrNoHost
		}
		return change(src)
	})
}

// parseRoot prepares the change of a key of the ensemble, in a file that is not empty.
func (e *editor) parseRoot() error {
	var root yaml.Node
	if err := yaml.Unmarshal(e.doc.text, &root); err != nil {
		return err // not reached: parseTree has parsed it
	}
	e.root = root.Content[0]
	return nil
}
