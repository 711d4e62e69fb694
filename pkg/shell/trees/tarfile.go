package trees

import (
	"archive/tar"
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"path"
	"strings"
	"time"

	"github.com/zkctl/zkctl/internal/acl"
	"github.com/zkctl/zkctl/internal/limit"
	"github.com/zkctl/zkctl/internal/zpath"
	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/pkg/textfile"
)

// znodeList is the content of listFile: what files cannot tell about znodes.
type znodeList struct {
	Version int                 `json:"zkctlExport"`
	From    string              `json:"from"`
	ACL     []string            `json:"acl"`    // of all znodes that are not in ACLs
	ACLs    map[string][]string `json:"acls"`   // by path
	NoData  []string            `json:"noData"` // znodes whose data is missing, which is not the same as empty
	// Counters has the numbers of the next sequential children, by path.
	Counters map[string]int64 `json:"counters,omitempty"`
}

// tarExporter writes a file for each znode with its data. A znode with children is a directory, and its data is in valueFile.
type tarExporter struct {
	w    *tar.Writer
	list znodeList
	// dirs are the directories of the current znode's parents, and alike their children whose names need care.
	dirs []tarDir
}

type tarDir struct {
	path  string // of the znode
	name  string // of the directory, with a slash at the end unless it is empty
	alike map[string]bool
}

func newTarExporter(w io.Writer, from string) *tarExporter {
	return &tarExporter{w: tar.NewWriter(w), list: znodeList{
		Version: exportVersion, From: from, ACL: acl.Texts(client.WorldACL()), ACLs: map[string][]string{}, NoData: []string{},
		Counters: map[string]int64{},
	}}
}

func (x *tarExporter) add(e *entry) error {
	if !sameACL(e.acl, client.WorldACL()) {
		x.list.ACLs[e.path] = acl.Texts(e.acl)
	}
	if e.data == nil {
		x.list.NoData = append(x.list.NoData, e.path)
	}
	if e.counter > 0 {
		x.list.Counters[e.path] = e.counter
	}
	name := ""
	if e.path != "/" {
		parent := path.Dir(e.path)
		for x.dirs[len(x.dirs)-1].path != parent {
			x.dirs = x.dirs[:len(x.dirs)-1]
		}
		dir := x.dirs[len(x.dirs)-1]
		own := path.Base(e.path)
		name = dir.name + fileName(own, dir.alike[own])
		if len(e.kids) == 0 {
			return x.file(name, e.data, e.stat.Modified())
		}
		name += "/"
		if err := x.w.WriteHeader(&tar.Header{Typeflag: tar.TypeDir, Name: name, Mode: 0o700, ModTime: e.stat.Modified()}); err != nil {
			return err
		}
	}
	x.dirs = append(x.dirs, tarDir{path: e.path, name: name, alike: alike(e.kids)})
	if e.data == nil {
		return nil
	}
	return x.file(name+valueFile, e.data, e.stat.Modified())
}

func (x *tarExporter) file(name string, data []byte, modified time.Time) error {
	h := &tar.Header{Typeflag: tar.TypeReg, Name: name, Mode: 0o600, Size: int64(len(data)), ModTime: modified.Truncate(time.Second)}
	if err := x.w.WriteHeader(h); err != nil {
		return err
	}
	_, err := x.w.Write(data)
	return err
}

func (x *tarExporter) end() error {
	b, err := json.MarshalIndent(x.list, "", "  ")
	if err != nil {
		return err
	}
	if err := x.file(listFile, append(b, '\n'), time.Unix(0, 0)); err != nil {
		return err
	}
	return x.w.Close()
}

// fileSet collects the files of a tar file or a directory.
type fileSet struct {
	name  string // for errors
	files []diskFile
	root  string // the directory with listFile
	list  *diskFile
	left  int64 // bytes that may still be read
}

type diskFile struct {
	name string
	dir  bool
	data []byte
}

// parseTar reads a tar file, also one that was made by tar or by git archive from the extracted files.
func parseTar(name string, r io.Reader, most int64) ([]*entry, error) {
	s := &fileSet{name: name, left: most}
	t := tar.NewReader(r)
	for {
		h, err := t.Next()
		if errors.Is(err, io.EOF) {
			return s.entries()
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
		switch h.Typeflag {
		case tar.TypeXGlobalHeader:
			continue
		case tar.TypeReg, tar.TypeDir:
		default:
			return nil, fmt.Errorf("%s: %s is neither a file nor a directory", name, h.Name)
		}
		if s.left -= h.Size; s.left < 0 { // a sparse file is larger than its archive
			return nil, fmt.Errorf("%s is %w", name, limit.Exceeded(most))
		}
		data, err := io.ReadAll(t)
		if err == nil {
			err = s.add(h.Name, h.Typeflag == tar.TypeDir, data)
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %s: %w", name, h.Name, err)
		}
	}
}

func (s *fileSet) add(name string, dir bool, data []byte) error {
	clean := path.Clean(name)
	if strings.HasPrefix(clean, "/") || clean == ".." || strings.HasPrefix(clean, "../") {
		return errors.New("it is outside of the exported tree")
	}
	if clean == "." {
		return nil
	}
	for part := range strings.SplitSeq(clean, "/") {
		if strings.HasPrefix(part, ".git") {
			return nil
		}
	}
	f := diskFile{name: clean, dir: dir, data: data}
	if path.Base(clean) == listFile {
		if s.list != nil {
			return fmt.Errorf("there is %s, too", s.list.name)
		}
		s.list, s.root = &f, path.Dir(clean)
		return nil
	}
	s.files = append(s.files, f)
	return nil
}

// entries returns the znodes of the files.
func (s *fileSet) entries() ([]*entry, error) {
	known := make(map[string]*entry)
	for _, f := range s.files {
		e, err := s.entry(f)
		if err != nil {
			return nil, fmt.Errorf("%s: %.200s: %w", s.name, f.name, err)
		}
		if e == nil {
			continue
		}
		if other := known[e.path]; other != nil && !other.implied && !e.implied {
			return nil, fmt.Errorf("%s: %s is the same znode as %s", s.name, f.name, other.at)
		}
		if known[e.path] == nil || !e.implied {
			known[e.path] = e
		}
	}
	if err := s.applyList(known); err != nil {
		return nil, fmt.Errorf("%s: %s: %w", s.name, s.list.name, err)
	}
	list := make([]*entry, 0, len(known))
	for _, e := range known {
		list = append(list, e)
	}
	return arrange(list)
}

// entry returns the znode of a file or directory, or nil if it is the directory of the root, or above it.
func (s *fileSet) entry(f diskFile) (*entry, error) {
	name := f.name
	if s.list != nil && s.root != "." {
		if f.dir && (name == s.root || strings.HasPrefix(s.root, name+"/")) {
			return nil, nil
		}
		var inside bool
		if name, inside = strings.CutPrefix(name, s.root+"/"); !inside {
			return nil, fmt.Errorf("it is not in %s, the directory with %s", s.root, listFile)
		}
	}
	if err := limit.CheckPath(name); err != nil && len(name) > 4*limit.PathLength { // arrange checks the decoded path
		return nil, err
	}
	parts := strings.Split(name, "/")
	value := parts[len(parts)-1] == valueFile && !f.dir
	if value {
		parts = parts[:len(parts)-1]
	}
	p, begun := "/", ""
	more := false
	for _, part := range parts {
		own, continues, err := decodeFileName(part)
		if err != nil {
			return nil, err
		}
		if begun, more = begun+own, continues; !more {
			p, begun = zpath.Child(p, begun), ""
		}
	}
	if more {
		if f.dir {
			return nil, nil
		}
		return nil, fmt.Errorf("the name of the znode continues after %s, so this has to be a directory", continuation)
	}
	if err := cmp.Or(client.CheckPath(p), limit.CheckPath(p)); err != nil {
		return nil, err
	}
	return &entry{path: p, data: f.data, implied: f.dir, at: f.name}, nil
}

// applyList adds what listFile tells.
func (s *fileSet) applyList(known map[string]*entry) error {
	if s.list == nil {
		return nil
	}
	var list znodeList
	d := json.NewDecoder(bytes.NewReader(textfile.Decode(s.list.data)))
	d.DisallowUnknownFields()
	if err := d.Decode(&list); err != nil {
		return explainType(err)
	}
	if list.Version != exportVersion {
		return fmt.Errorf("this is format %d; this zkctl reads format %d", list.Version, exportVersion)
	}
	for _, p := range list.NoData {
		if err := client.CheckPath(p); err != nil {
			return err
		}
		switch e := known[p]; {
		case e == nil && p == "/":
			known[p] = &entry{path: p, at: s.list.name}
		case e != nil && len(e.data) == 0: // unless the file got data later
			e.data, e.implied = nil, false
		}
	}
	for p, counter := range list.Counters {
		if known[p] == nil && p == "/" {
			known[p] = &entry{path: p, implied: true, at: s.list.name}
		}
		if e := known[p]; e != nil { // the file may have been deleted
			if err := e.stateCounter(counter); err != nil {
				return err
			}
		}
	}
	var common []client.ACL
	var err error
	if list.ACL != nil {
		if common, err = parseACL(list.ACL); err != nil {
			return err
		}
	}
	for _, e := range known {
		e.acl = common
	}
	for p, texts := range list.ACLs {
		acl, err := parseACL(texts)
		if err != nil {
			return fmt.Errorf("%s: %w", p, err)
		}
		if e := known[p]; e != nil { // the file may have been deleted
			e.acl = acl
		}
	}
	return nil
}
