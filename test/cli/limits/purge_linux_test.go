package limits

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/pkg/server"
	"github.com/zkctl/zkctl/pkg/server/config"
	"github.com/zkctl/zkctl/test/ensemble"
	"github.com/zkctl/zkctl/test/freeport"
	"github.com/zkctl/zkctl/test/need"
)

const diskSize = 6 << 20

// smallDisk mounts a file system of diskSize.
func smallDisk(t *testing.T) string {
	t.Helper()
	need.Root(t)
	dir := t.TempDir()
	if err := syscall.Mount("tmpfs", dir, "tmpfs", 0, fmt.Sprint("size=", diskSize)); err != nil {
		t.Fatalf("cannot mount a file system: %v", err)
	}
	t.Cleanup(func() { check(t, syscall.Unmount(dir, syscall.MNT_DETACH)) })
	return dir
}

// TestPurgeWhenDiskFills writes three times the size of the disk. It waits whenever 85% are used, so the result does not
// depend on how fast the server is. History may fill the disk further, but must not stop the server.
func TestPurgeWhenDiskFills(t *testing.T) {
	for name, tt := range map[string]struct {
		settings  string
		scheduled int
		keep      int
		keepFor   time.Duration
	}{
		"autopurge": {settings: "autopurge.purgeInterval=24\nautopurge.snapRetainCount=5\n", keep: 5},
		"scheduled": {scheduled: 4, keep: 4},
		"history":   {scheduled: 4, keep: 4, keepFor: 48 * time.Hour},
		"disabled":  {settings: "autopurge.snapRetainCount=5\n"},
	} {
		t.Run(name, func(t *testing.T) {
			dir, address := smallDisk(t), freeport.Address(t)
			_, port, _ := net.SplitHostPort(address)
			text := "tickTime=100\nmaxSessionTimeout=60000\nclientPortAddress=127.0.0.1\nadmin.enableServer=false\npreAllocSize=64\nsnapCount=10\n"
			cfg, _, err := config.Parse("zoo.cfg", strings.NewReader(text+tt.settings+"dataDir="+dir+"\nclientPort="+port))
			check(t, err)
			asked := make(chan struct{}, 1)
			s := server.New(cfg, server.Options{Logger: slog.New(slog.DiscardHandler), ScheduledPurge: func(context.Context) int {
				select {
				case asked <- struct{}{}:
				default:
				}
				return tt.scheduled
			}, ScheduledKeepFor: func(context.Context) time.Duration { return tt.keepFor }})
			ctx, stop := context.WithCancel(t.Context())
			ended := make(chan error, 1)
			go func() { ended <- s.Run(ctx) }()
			defer func() { stop(); check(t, <-ended) }()
			c := open(t, address)
			_, err = c.Create(ctx, "/a", nil)
			check(t, err)
			full := func() bool {
				var st syscall.Statfs_t
				check(t, syscall.Statfs(dir, &st))
				return st.Bavail*100 < st.Blocks*15 && (tt.keepFor == 0 || st.Bavail*100 < st.Blocks*4)
			}
			snapshots := func() []string { list, _ := filepath.Glob(dir + "/version-2/snapshot.*"); return list }
			most := 0
			for range 3 * diskSize / (16 << 10) {
				_, err := c.Set(ctx, "/a", make([]byte, 16<<10), client.AnyVersion)
				check(t, err)
				n := len(snapshots())
				if most = max(most, n); n < min(most, tt.keep) || tt.keep == 0 && n < most {
					t.Fatalf("%d of %d snapshots are left", n, most)
				}
				if tt.keep == 0 && full() {
					break
				}
				ensemble.Eventually(t, "a purge", func() bool { return !full() })
			}
			if tt.keep == 0 {
				ensemble.Eventually(t, "the server to look for a schedule", func() bool { return len(asked) > 0 })
				if n := len(snapshots()); n < most {
					t.Errorf("%d of %d snapshots are left", n, most)
				}
			}
		})
	}
}
