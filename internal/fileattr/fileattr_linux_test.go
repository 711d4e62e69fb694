package fileattr_test

import (
	"bytes"
	"encoding/binary"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/zkctl/zkctl/internal/fileattr"
	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/internal/userfile"
	"github.com/zkctl/zkctl/pkg/server/storage/disk"
)

const aclName = "system.posix_acl_access"

// oldFile returns a file with a mode, an attribute of the user, and an ACL that lets user 4321 read it.
func oldFile(t *testing.T, mode uint16) string {
	t.Helper()
	file := testutil.TempFile(t, "old file", "old")
	acl := binary.LittleEndian.AppendUint32(nil, 2)
	for _, e := range [][2]uint16{{0x01, mode >> 6}, {0x02, 4}, {0x04, 4}, {0x10, mode >> 3 & 7}, {0x20, mode & 7}} { // owner, user, group, mask, others
		acl = binary.LittleEndian.AppendUint32(binary.LittleEndian.AppendUint32(acl, uint32(e[1])<<16|uint32(e[0])), 4321)
	}
	testutil.Must(t, unix.Setxattr(file, aclName, acl, 0))
	testutil.Must(t, unix.Setxattr(file, "user.origin", []byte("puppet"), 0))
	return file
}

func attribute(file, name string) []byte {
	buf := make([]byte, 256)
	n, _ := unix.Getxattr(file, name, buf)
	return buf[:max(n, 0)]
}

func check(t *testing.T, file string, mode fs.FileMode, withACL bool) {
	t.Helper()
	info, err := os.Stat(file)
	testutil.Must(t, err)
	text, origin := testutil.ReadFile(t, file), attribute(file, "user.origin")
	hasACL := bytes.Contains(attribute(file, aclName), binary.LittleEndian.AppendUint32(nil, 4321))
	if info.Mode() != mode || string(text) != "new text" || string(origin) != "puppet" || hasACL != withACL {
		t.Errorf("the file has %q, mode %v, the attribute %q; an ACL: %v", text, info.Mode(), origin, hasACL)
	}
	testutil.WantEntries(t, filepath.Dir(file), 1)
}

func replaceByScript(t *testing.T, next, file string) {
	t.Helper()
	testutil.Run(t, exec.Command("/bin/sh", "-c", fileattr.Script+`replace "$1" "$2"`, "sh", next, file))
}

func TestReplace(t *testing.T) {
	for way, replace := range map[string]func(*testing.T, string, string){
		"script": replaceByScript,
		"Go": func(t *testing.T, next, file string) {
			_, err := fileattr.Keep(file, next)
			testutil.Must(t, err)
			testutil.Must(t, os.Rename(next, file))
		},
	} {
		for _, tt := range []struct {
			was     uint16
			mode    fs.FileMode
			withACL bool
		}{{0o644, 0o644, true}, {0o664, 0o644, true}, {0o640, 0o640, true}, {0o644, 0o640, false}, {0o640, 0o600, false}} {
			t.Run(way+tt.mode.String(), func(t *testing.T) {
				file := oldFile(t, tt.was)
				next := testutil.WriteFile(t, file+".new", "new text", 0o600)
				testutil.Must(t, os.Chmod(next, tt.mode))
				replace(t, next, file)
				check(t, file, tt.mode, tt.withACL)
			})
		}
	}
}

func TestWritersKeepAttributes(t *testing.T) {
	text := []byte("new text")
	for name, write := range map[string]func(file string) error{
		"WriteAtomic":     func(file string) error { return disk.WriteAtomic(disk.OS{}, file, text, 0o600) },
		"WriteAtomicLike": func(file string) error { return disk.WriteAtomicLike(disk.OS{}, file, text, file) },
		"Draft": func(file string) error {
			d, err := userfile.New(file)
			testutil.Must(t, err)
			defer d.Discard()
			_, err = d.Write(text)
			testutil.Must(t, err)
			return d.Commit(0o600)
		},
	} {
		t.Run(name, func(t *testing.T) {
			file := oldFile(t, 0o600)
			testutil.Must(t, write(file))
			check(t, file, 0o600, true)
		})
	}
}

// Scripts stand in for SELinux's tools, which do nothing on a kernel without it.
func TestLabels(t *testing.T) {
	tools, dir := t.TempDir(), t.TempDir()
	for _, tool := range []string{"chcon", "restorecon"} {
		testutil.WriteFile(t, filepath.Join(tools, tool), "#!/bin/sh\necho "+tool+` "$*" >>"${0%/*}/calls"`, 0o755)
	}
	t.Setenv("PATH", tools+":"+os.Getenv("PATH"))
	for range 2 {
		replaceByScript(t, testutil.WriteFile(t, dir+"/next", "", 0o644), dir+"/crontab")
	}
	fileattr.Relabel(t.Context(), dir+"/unit")
	const want = "restorecon -F -- /crontab\nchcon --reference=/crontab -- /next\nrestorecon -F -- /unit\n"
	if got := strings.ReplaceAll(string(testutil.ReadFile(t, tools+"/calls")), dir, ""); got != want {
		t.Errorf("calls:\n%s", got)
	}
}
