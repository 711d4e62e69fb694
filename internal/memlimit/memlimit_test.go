package memlimit

import (
	"os"
	"runtime"
	"testing"
	"testing/fstest"
)

func files(pairs ...string) fstest.MapFS {
	root := fstest.MapFS{}
	for i := 0; i < len(pairs); i += 2 {
		root[pairs[i]] = &fstest.MapFile{Data: []byte(pairs[i+1] + "\n")}
	}
	return root
}

func TestCgroup(t *testing.T) {
	const (
		groups, mounts = "proc/self/cgroup", "proc/self/mountinfo"
		v2             = "30 23 0:26 / /sys/fs/cgroup rw,nosuid shared:4 - cgroup2 cgroup2 rw,nsdelegate"
		v1             = "40 36 0:36 / /sys/fs/cgroup/memory rw - cgroup cgroup rw,memory\n46 36 0:42 / /sys/fs/cgroup/unified rw - cgroup2 cgroup2 rw"
		slice          = "sys/fs/cgroup/system.slice/"
	)
	for _, tt := range []struct {
		name  string
		root  fstest.MapFS
		limit int64
		file  string
	}{
		{"no cgroups", files(), 0, ""},
		{"no limit", files(groups, "0::/system.slice/zk.service", mounts, v2, slice+"zk.service/memory.max", "max"), 0, ""},
		{"a unit", files(groups, "0::/system.slice/zk.service", mounts, v2, slice+"zk.service/memory.max", "900", slice+"zk.service/memory.high", "700"),
			700, "/" + slice + "zk.service/memory.high"},
		{"its slice", files(groups, "0::/system.slice/zk.service", mounts, v2, slice+"zk.service/memory.max", "900", slice+"memory.max", "500"),
			500, "/" + slice + "memory.max"},
		{"a container", files(groups, "0::/", mounts, v2, "sys/fs/cgroup/memory.max", "300"), 300, "/sys/fs/cgroup/memory.max"},
		{"outside of the namespace", files(groups, "0::/../other", mounts, v2, "sys/fs/cgroup/memory.max", "300"), 0, ""},
		{"version 1", files(groups, "5:cpu,cpuacct:/b\n4:memory:/a\n0::/", mounts, v1,
			"sys/fs/cgroup/memory/a/memory.limit_in_bytes", "200", "sys/fs/cgroup/memory/memory.limit_in_bytes", "9223372036854771712"),
			200, "/sys/fs/cgroup/memory/a/memory.limit_in_bytes"},
		{"version 1 without a limit", files(groups, "4:memory:/", mounts, v1, "sys/fs/cgroup/memory/memory.limit_in_bytes", "9223372036854771712"), 0, ""},
		{"version 1 in a container", files(groups, "4:memory:/docker/1f", mounts, "40 36 0:36 /docker/1f /sys/fs/cgroup/memory ro - cgroup cgroup rw,memory",
			"sys/fs/cgroup/memory/memory.limit_in_bytes", "100"), 100, "/sys/fs/cgroup/memory/memory.limit_in_bytes"},
	} {
		if limit, file := Cgroup(tt.root); limit != tt.limit || file != tt.file {
			t.Errorf("%s: %d in %q, want %d in %q", tt.name, limit, file, tt.limit, tt.file)
		}
	}
}

func TestMachine(t *testing.T) {
	root := files("proc/meminfo", "MemTotal:  9000 kB\nMemAvailable:    1000 kB", "proc/self/status", "VmRSS:\t 50 kB\nRssAnon:\t   24 kB")
	if got := Machine(root); got != 1<<20 {
		t.Errorf("%d bytes, want 1 MiB", got)
	}
	if got := Machine(files()); got != 0 {
		t.Errorf("%d bytes without files", got)
	}
	if got := Machine(os.DirFS("/")); got < 1<<20 && runtime.GOOS == "linux" {
		t.Errorf("%d bytes on this machine", got)
	}
}
