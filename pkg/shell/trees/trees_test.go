package trees

import (
	"slices"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/client"
)

func TestParsePlace(t *testing.T) {
	for _, c := range []struct{ arg, servers, path string }{
		{"/app", "", "/app"},
		{"/app/", "", "/app"},
		{"/a:/b", "", "/a:/b"},
		{"/zk1:2181/app", "", "/zk1:2181/app"},
		{"zk1:2181/app", "zk1:2181", "/app"},
		{"zk1:2181,zk2:2181/", "zk1:2181,zk2:2181", "/"},
		{"zk1,zk2:/app", "zk1,zk2", "/app"},
		{"zk1:2181/chroot:/app", "zk1:2181/chroot", "/app"},
		{"[::1]:2181:/app", "[::1]:2181", "/app"},
		{"envs/staging.yaml:/app", "envs/staging.yaml", "/app"},
		{"//etc/hosts.yaml:/app", "/etc/hosts.yaml", "/app"},
		{"app", "", ""},
		{"envs/staging.yaml", "", ""},
		{"//etc/hosts.yaml", "", ""},
		{":/app", "", ""},
		{"zk1:2181/a//b", "", ""},
		{"", "", ""},
	} {
		p, err := parsePlace(c.arg)
		if c.path == "" {
			if err == nil {
				t.Errorf("%q is %q on %q, want an error", c.arg, p.path, p.servers)
			}
			continue
		}
		if err != nil || p.servers != c.servers || p.path != c.path {
			t.Errorf("%q is %q on %q (%v), want %q on %q", c.arg, p.path, p.servers, err, c.path, c.servers)
		}
	}
}

func TestCompare(t *testing.T) {
	want := []string{"/", "/a", "/a/b", "/a/b/c", "/a/b-", "/a!", "/a-b", "/a0", "/b"}
	got := slices.Clone(want)
	slices.Reverse(got)
	slices.SortFunc(got, compare)
	if !slices.Equal(got, want) {
		t.Errorf("%q", got)
	}
}

func TestHasIdentity(t *testing.T) {
	acl, err := parseACL([]string{"world:anyone:rw", "digest:ann:sEcrEt=:cdrwa", "ip:::1:r"})
	testutil.Must(t, err)
	for typed, want := range map[string]bool{
		"world:anyone": true, "world:anyone:w": true, "world:anyone:wr": true, "world:anyone:wa": false, "world:any": false,
		"digest:ann": true, "digest:ann:sEcrEt=": true, "digest:ann:a": true, "digest:a": false, "digest:bob": false,
		"ip:::1": true, "ip:::1:r": true, "ip:::1:w": false,
	} {
		if hasIdentity(acl, typed) != want {
			t.Errorf("%q: got %v", typed, !want)
		}
	}
}

func TestSearch(t *testing.T) {
	now := time.UnixMilli(100 * 24 * 3600 * 1000)
	var s client.Stat
	s.Mtime, s.DataLength, s.EphemeralOwner = now.Add(-3*time.Hour).UnixMilli(), 2048, -1
	for _, c := range []struct {
		option, value string
		want          bool
	}{
		{"name", "lock-*", true},
		{"name", "*app*", false},
		{"regex", "^/app/.*-[0-9]+$", true},
		{"older", "2h", true},
		{"older", "1d", false},
		{"newer", "0.5d", true},
		{"newer", "90m", false},
		{"larger", "2k", false},
		{"larger", "2047", true},
		{"smaller", "1M", true},
		{"ephemeral", "", true},
		{"owner", "0xFFFFFFFFFFFFFFFF", true},
		{"owner", "1", false},
		{"empty", "", false},
		{"content", "abc", true}, // the data is not known yet
	} {
		q, err := newSearch(map[string]string{c.option: c.value}, now)
		if err != nil || q.matchesStat("/app/lock-1", s) != c.want {
			t.Errorf("-%s %s: error %v, or not %v", c.option, c.value, err, c.want)
		}
	}
	for option, value := range map[string]string{
		"name": "[", "regex": "(", "older": "-1h", "newer": "yesterday", "larger": "x", "smaller": "-1", "owner": "x", "content": "", "acl": "world",
	} {
		if _, err := newSearch(map[string]string{option: value}, now); err == nil {
			t.Errorf("-%s %s: no error", option, value)
		}
	}
}
