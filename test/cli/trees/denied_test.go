package trees

import (
	"errors"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/client"
)

// TestReportsGoOnAfterDenial uses a tree with a znode whose stat may not be read.
func TestReportsGoOnAfterDenial(t *testing.T) {
	t.Parallel()
	u := newUser(t, start(t, nil), client.Config{})
	hidden := client.WithACL(anyone(client.PermCreate))
	_, err := u.c.Multi(u.ctx, create("/app", ""), create("/app/a", "secret", hidden), create("/app/b", "12345"))
	testutil.Must(t, err)
	for line, want := range map[string]string{
		"tree -s /app":         "├── a (no permission)\n└── b (5B)\n",
		"tree -d=1 /app":       "├── a (no permission)\n└── b\n",
		"du /app":              "/app/b\n",
		"find -smaller=9 /app": "/app\n/app/b\n",
		"find -content=3 /app": "/app/b\n",
	} {
		out, err := u.run(strings.Fields(line)...)
		if !strings.Contains(out, want) || !errors.Is(err, client.ErrNoAuth) || !strings.Contains(err.Error(), "no permission to read 1 znode:") {
			t.Errorf("%s: %v\n%s\nwant a missing permission for 1 znode, and\n%s", line, err, out, want)
		}
	}
	if out, err := u.run("du", "/app/a"); out != "" || !errors.Is(err, client.ErrNoAuth) {
		t.Errorf("du of the protected znode: %v\n%s", err, out)
	}
}
