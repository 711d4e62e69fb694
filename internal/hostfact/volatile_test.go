package hostfact

import (
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
)

// host is the output of the function storage, without the directories of the server.
const host = "temporary\t/tmp\t/tmp\ntemporary\t/var/tmp\t/big/tmp\ntemporary\t/run\t/run\nupper\t/run/rw/upper\t\nupper\t/big/upper\t\n" +
	`1 0 8:1 / / rw shared:1 - ext4 /dev/sda1 rw
2 1 0:20 / /run rw - tmpfs tmpfs rw
3 1 8:17 / /big rw - xfs /dev/sdb1 rw
4 1 8:1 /tmp/kept /srv/bound rw - ext4 /dev/sda1 rw
5 2 8:33 / /run/media/disk rw - ext4 /dev/sdc1 rw
6 1 252:0 / /fast\040disk rw - ext4 /dev/zram0 rw
7 1 0:30 / /live rw - overlay overlay rw,lowerdir=/a,upperdir=/run/rw/upper,workdir=/run/rw/work
8 1 0:31 / /layered rw - overlay overlay rw,lowerdir=/a,upperdir=/big/upper,workdir=/big/work
9 1 0:32 / /container rw - overlay overlay rw,lowerdir=/a,upperdir=/run/of/another/namespace,workdir=/w
10 1 0:33 / /covered rw - ramfs none rw
11 10 8:49 / /covered rw - ext4 /dev/sdd1 rw
`

func TestVolatile(t *testing.T) {
	for dir, want := range map[string]string{
		"/tmp":               "below /tmp: a reboot",
		"/tmp/zookeeper":     "below /tmp: a reboot",
		"/srv/bound/data":    "below /tmp",
		"/big/tmp/zk":        "below /var/tmp: the cleaner",
		"/run/zk":            "in memory (tmpfs at /run)",
		"/fast disk/zk":      "in memory (/dev/zram0 at /fast disk)",
		"/live/zk":           "in memory (an overlay on tmpfs at /live)",
		"/tmpdata":           "",
		"/big/zk":            "",
		"/run/media/disk/zk": "",
		"/layered/zk":        "",
		"/container/zk":      "",
		"/covered/zk":        "",
	} {
		got := Volatile("dataDir\t"+dir+"\t"+dir+"\n"+host, false)
		if (want == "") != (len(got) == 0) || want != "" && !strings.HasPrefix(got[0].What, "dataDir "+dir+" is "+want) {
			t.Errorf("%s: got %q, want %q", dir, got, want)
		}
	}
}

func TestVolatileAdvice(t *testing.T) {
	const dirs = "dataDir\t/data\t/tmp/a\ndataLogDir\t/tmp/b\t/tmp/b\nbackup.dir\t/run/c\t/run/c\n"
	got := Volatile(dirs+host, true)
	if len(got) != 2 {
		t.Fatalf("got %q", got)
	}
	testutil.Contains(t, got[0].What+got[0].Remedy, "dataDir /data (really /tmp/a) and dataLogDir /tmp/b are below", "in its zoo.cfg")
	testutil.Contains(t, got[1].Remedy, "a disk for backup.dir")
}

// The script follows a link whose target does not exist yet.
func TestStorageScript(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("hosts run Linux")
	}
	link := filepath.Join(t.TempDir(), "a link")
	testutil.Must(t, os.Symlink("/dev/shm/not yet", link))
	out, err := exec.Command("/bin/sh", "-c", StorageScript, "sh", "", link+"/log/", "").Output()
	if got := Volatile(string(out), false); err != nil || len(got) != 1 || !strings.Contains(got[0].What, "shm/not yet/log) is ") {
		t.Errorf("got %q, %v", got, err)
	}
}
