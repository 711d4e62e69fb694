package config

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"unicode/utf16"

	"github.com/zkctl/zkctl/internal/limit"
	"github.com/zkctl/zkctl/pkg/server/storage/disk"
	"github.com/zkctl/zkctl/pkg/textfile"
)

// The dynamic files are in the directory of zoo.cfg and are named after it:
//
//	zoo.cfg.dynamic.next    a proposed list, with its version
//	zoo.cfg.dynamic.<hex>   a list that is or was in force; zoo.cfg names the current one
//	zoo.cfg.dynamic.self    this server's own line, while the current list does not have it
//
// Apache reads and writes the first two (QuorumPeerConfig.java, writeDynamicConfig and
// editStaticConfig). The third is an extension.
const (
	dynamicSuffix = ".dynamic"
	nextSuffix    = dynamicSuffix + ".next"
	selfSuffix    = dynamicSuffix + ".self"
)

// WriteNextMembership stores a proposed list durably. A server that stops before the decision can
// then read it again with [ReadNextMembership]. cfgFile is the name of zoo.cfg. It also fails if
// [ActivateMembership] could not write its files, so that this is noticed before the decision.
func WriteNextMembership(cfgFile string, m Membership) error {
	return writer{disk.OS{}}.writeNext(cfgFile, m)
}

// ReadNextMembership reads the list that [WriteNextMembership] stored; the result is false if there
// is none. cfgFile is the name of zoo.cfg.
func ReadNextMembership(cfgFile string) (Membership, bool, error) {
	return writer{disk.OS{}}.readNext(cfgFile)
}

// ActivateMembership makes m the list that the next start reads. It writes
// zoo.cfg.dynamic.<version>, sets dynamicConfigFile in zoo.cfg (cfgFile) to that file, and removes
// a proposed list that is not newer. self is this server's last line in a member list.
//
// A server that is not in m follows without a vote: it has not joined yet, or was removed. Its line
// is stored in zoo.cfg.dynamic.self, so that it can start again ([Config.ReadMyID]). Apache's
// servers cannot.
//
// These keys are removed from zoo.cfg: server., group and weight keys, peerType, and, if self's
// line has a client port, clientPort and clientPortAddress. All other lines stay unchanged. If
// zoo.cfg had members, a copy is stored in zoo.cfg.bak, like Apache ZooKeeper does.
//
// Each file is replaced atomically, and keeps its mode and, if this user may set it, its owner.
// After an interruption at any point zoo.cfg names a complete list, either the new or the former
// one. Another call completes the work. A further call changes nothing.
func ActivateMembership(cfgFile string, m Membership, self Server) error {
	return writer{disk.OS{}}.activate(cfgFile, m, self)
}

// NameDynamicFile returns the text of zoo.cfg after [ActivateMembership]: it names the dynamic file
// and has none of the keys in that file. clients is true if this server's line there has the client
// port. The argument text is not modified.
func NameDynamicFile(text []byte, dynamic string, clients bool) []byte {
	return editStatic(text, dynamic, clients).text
}

// DynamicFile returns the dynamic file that the text of a zoo.cfg names, and the version in that
// name. The version is 0 if a server did not write the name. The name is "" if there is none.
func DynamicFile(text []byte) (name string, version int64) {
	props, _ := ParseProperties(text) // invalid lines are ignored
	for _, p := range props {
		if trim(p.Key) == "dynamicConfigFile" {
			name = trim(p.Value)
		}
	}
	if _, hex, ok := strings.Cut(filepath.Base(name), dynamicSuffix+"."); ok {
		if v, err := strconv.ParseInt(hex, 16, 64); err == nil && v > 0 {
			version = v
		}
	}
	return name, version
}

// maxFileSize is more than any file here has.
const maxFileSize = 64 << 20

// writer reads and writes the files of a membership change. Tests replace the file system.
type writer struct{ disk.FS }

// SyncDir makes the names in a directory durable. It accepts a directory that is writable but not
// readable, which cannot be synced.
func (w writer) SyncDir(dir string) error {
	if err := w.FS.SyncDir(dir); err != nil && !errors.Is(err, fs.ErrPermission) {
		return fmt.Errorf("make the names in %s durable: %w", dir, err)
	}
	return nil
}

func (w writer) readNext(cfgFile string) (Membership, bool, error) {
	name := cfgFile + nextSuffix
	text, err := disk.ReadFile(w, name, maxFileSize)
	if errors.Is(err, fs.ErrNotExist) {
		return Membership{}, false, nil
	}
	if err != nil {
		return Membership{}, false, fmt.Errorf("read the proposed member list: %w; make it a file that this user can read", err)
	}
	m, err := ParseMembership(string(text))
	if err != nil {
		return Membership{}, false, fmt.Errorf("read the proposed member list %s: %w; remove the file if it was not written by a server", name, err)
	}
	return m, true, nil
}

func (w writer) writeNext(cfgFile string, m Membership) error {
	target, err := checkWritable(cfgFile)
	if err != nil {
		return err
	}
	return w.replace(cfgFile+nextSuffix, []byte(m.fileText(true)), target)
}

func (w writer) activate(cfgFile string, m Membership, self Server) error {
	target, err := checkWritable(cfgFile)
	if err != nil {
		return err
	}
	me, listed := m.Server(self.ID)
	if !listed {
		if err := w.replace(cfgFile+selfSuffix, fmt.Appendf(nil, "server.%d=%s\n", self.ID, self), target); err != nil {
			return err
		}
	}
	dynamic := fmt.Sprintf("%s%s.%x", cfgFile, dynamicSuffix, uint64(m.Version))
	if err := w.replace(dynamic, []byte(m.fileText(false)), target); err != nil {
		return err
	}
	old, err := disk.ReadFile(w, target, maxFileSize)
	if err != nil {
		return fmt.Errorf("read configuration: %w", err)
	}
	dir, err := fullPath(filepath.Dir(cfgFile))
	if err != nil {
		return fmt.Errorf("find the full name of %s: %w", dynamic, err)
	}
	edit := editStatic(old, filepath.Join(dir, filepath.Base(dynamic)), me.ClientPort != 0)
	if edit.hadMembers {
		if err := w.replace(cfgFile+".bak", old, target); err != nil {
			return err
		}
	}
	if err := w.replace(target, edit.text, target); err != nil {
		return err
	}
	if listed {
		if err := w.remove(cfgFile + selfSuffix); err != nil {
			return fmt.Errorf("remove the line of a server that was no member: %w", err)
		}
	}
	return w.removeNext(cfgFile, m.Version)
}

// readSelf reads this server's own line, which [ActivateMembership] stored. The result is false if
// there is none, or if it belongs to another server.
func readSelf(cfgFile string, id int64) (Server, bool, error) {
	name := cfgFile + selfSuffix
	text, err := limit.ReadFile(name, limit.Settings)
	if errors.Is(err, fs.ErrNotExist) {
		return Server{}, false, nil
	}
	if err != nil {
		return Server{}, false, err
	}
	props, bad := ParseProperties(text)
	if len(bad) > 0 || len(props) != 1 {
		return Server{}, false, fmt.Errorf("%s: one line server.%d=... is expected", name, id)
	}
	if props[0].Key != fmt.Sprintf("server.%d", id) {
		return Server{}, false, nil
	}
	s, err := parseMember(id, props[0].Value)
	if err != nil {
		return Server{}, false, fmt.Errorf("%s: %s=%s: %w", name, props[0].Key, props[0].Value, err)
	}
	return s, true, nil
}

// fileText returns the list in the format of dynamic files: sorted lines, without a newline at the
// end.
func (m Membership) fileText(version bool) string {
	text := m.Lines()
	if version {
		text = m.Text()
	}
	lines := strings.Split(strings.TrimSuffix(text, "\n"), "\n")
	slices.Sort(lines)
	return strings.Join(lines, "\n")
}

// removeNext removes a proposed list that is decided or unreadable. A list that is newer than the
// current one is not decided yet.
func (w writer) removeNext(cfgFile string, version int64) error {
	name := cfgFile + nextSuffix
	if next, ok, err := w.readNext(cfgFile); err == nil && (!ok || next.Version > version) {
		return nil
	}
	if err := w.remove(name); err != nil {
		return fmt.Errorf("remove the proposed member list: %w", err)
	}
	return nil
}

// remove removes a file durably. It is no error if the file does not exist.
func (w writer) remove(name string) error {
	if err := w.Remove(name); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return w.SyncDir(filepath.Dir(name))
}

// checkWritable resolves the symbolic links of cfgFile. It returns an error with a remedy if a
// membership change could not be written to that file and its directory.
func checkWritable(cfgFile string) (string, error) {
	const do = "let the server's user write the file and its directory, or set reconfigEnabled=false"
	target, err := filepath.EvalSymlinks(cfgFile)
	if err != nil {
		return "", fmt.Errorf("a membership change cannot be saved: %w; start the server with a configuration file", err)
	}
	f, err := os.OpenFile(target, os.O_WRONLY, 0)
	if err != nil {
		return "", fmt.Errorf("a membership change cannot be saved: %w; %s", err, do)
	}
	if err := f.Close(); err != nil {
		return "", err
	}
	for _, dir := range []string{filepath.Dir(cfgFile), filepath.Dir(target)} {
		const mayWrite = 2 // W_OK of access(2)
		if err := syscall.Access(dir, mayWrite); err != nil {
			return "", fmt.Errorf("a membership change cannot be saved beside %s: %w; %s", cfgFile, &fs.PathError{Op: "write", Path: dir, Err: err}, do)
		}
	}
	return target, nil
}

// fullPath returns the absolute path of a file or directory without symbolic links.
func fullPath(name string) (string, error) {
	full, err := filepath.Abs(name)
	if err != nil {
		return "", err
	}
	return filepath.EvalSymlinks(full)
}

// replace replaces a file atomically and durably. The new file has the mode and owner of the old
// one, or of like if there is none. A file that already has the content is not written, but made
// durable.
func (w writer) replace(name string, content []byte, like string) error {
	old, err := disk.ReadFile(w, name, int64(len(content)))
	if err == nil && bytes.Equal(old, content) {
		return w.SyncDir(filepath.Dir(name))
	}
	if !errors.Is(err, fs.ErrNotExist) {
		like = name
	}
	if err := disk.WriteAtomicLike(w, name, content, like); err != nil {
		return fmt.Errorf("write %s: %w", name, err)
	}
	return nil
}

// edited is the result of editStatic.
type edited struct {
	text       []byte
	hadMembers bool // the old text had server lines
}

// editStatic sets dynamicConfigFile in the text of zoo.cfg, in its former place or at the end, and
// removes the keys that are now in that file.
func editStatic(text []byte, dynamic string, clients bool) edited {
	text = textfile.Decode(text)
	end := "\n"
	if bytes.Contains(text, []byte("\r\n")) {
		end = "\r\n"
	}
	pointer := "dynamicConfigFile=" + escapeValue(dynamic) + end
	var out bytes.Buffer
	var e edited
	written, copied := false, 0
	s := scanner{text: text, line: 1}
	for {
		logical, _, ok := s.next()
		if !ok {
			break
		}
		rawKey, _ := splitProperty(logical)
		key, err := unescape(rawKey)
		key = trim(key)
		isPointer := key == "dynamicConfigFile"
		gone := isMemberKey(key) || key == "peerType" || clients && (key == "clientPort" || key == "clientPortAddress")
		if err != nil || !isPointer && !gone {
			continue
		}
		e.hadMembers = e.hadMembers || strings.HasPrefix(key, "server.")
		out.Write(text[copied:s.start])
		copied = s.pos
		if isPointer && !written {
			out.WriteString(pointer)
			written = true
		}
	}
	out.Write(text[copied:])
	if !written {
		ensureNewline(&out, end)
		out.WriteString(pointer)
	}
	e.text = out.Bytes()
	if !bytes.Equal(textfile.Decode(e.text), e.text) {
		// Stray bytes have moved to the start or the end of the file, where they would change how it is decoded.
		ensureNewline(&out, end)
		e.text = append([]byte("#"+end), out.Bytes()...)
	}
	return e
}

// ensureNewline ensures that the next output starts a new line, even after a backslash that joins
// lines.
func ensureNewline(out *bytes.Buffer, end string) {
	text := out.Bytes()
	open := len(text) > 0 && text[len(text)-1] != '\n' // a \r and a following \n would end only one line
	joins := continues(bytes.TrimRight(text, "\r\n"))
	if open {
		out.WriteString(end)
	}
	if joins {
		out.WriteString(end)
	}
}

// escapeValue escapes a value for a properties file.
func escapeValue(value string) string {
	var b strings.Builder
	for i, r := range value {
		switch {
		case r == '\\' || r == ' ' && i == 0:
			b.WriteRune('\\')
			b.WriteRune(r)
		case r < ' ' || r > '~':
			for _, unit := range utf16.AppendRune(nil, r) {
				fmt.Fprintf(&b, `\u%04x`, unit)
			}
		default:
			b.WriteRune(r)
		}
	}
	return b.String()
}
