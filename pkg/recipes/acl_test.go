package recipes_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/acl"
	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/internal/testutil/zkclient"
	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/pkg/recipes"
)

// The digests of the users, whose password is pw.
var digests = strings.NewReplacer("ANN", "digest:ann:RYbu6l5aZwqon8VWmkcGvezdzfc=", "BOB", "digest:bob:ikIaKsbtGweaHnb/jKn7OHqbunM=")

func login(t *testing.T, user string) *client.Client {
	t.Helper()
	cfg := client.Config{Servers: servers}
	if user != "" {
		cfg.Auth = []client.Auth{{Scheme: "digest", Data: []byte(user + ":pw")}}
	}
	return zkclient.Open(t, cfg)
}

// withACL creates a znode below the root, and returns its path.
func withACL(t *testing.T, text string) string {
	t.Helper()
	list, err := acl.Parse(digests.Replace(text))
	testutil.Must(t, err)
	path, err := session(t).Create(t.Context(), "/acl-", nil, client.Sequential, client.WithACL(list...))
	testutil.Must(t, err)
	return path
}

func TestLockInheritsACL(t *testing.T) {
	for name, c := range map[string]struct{ parent, user, want, refusal string }{
		"open parent":           {parent: "world:anyone:cdrwa,ANN:r", want: "world:anyone:cdrwa"},
		"protected parent":      {parent: "ANN:cdrwa,BOB:r", user: "ann", want: "ANN:cdrwa,BOB:r"},
		"own digest is hidden":  {parent: "ANN:cdrw,world:anyone:r", user: "ann", want: "ANN:cdrw,world:anyone:r"},
		"others may do less":    {parent: "ANN:cdrwa,world:anyone:cr", user: "ann", want: "ANN:cdrwa,world:anyone:cr"},
		"address may do more":   {parent: "ip:127.0.0.0/8:cdr,world:anyone:cr", want: "ip:127.0.0.0/8:cdr,world:anyone:cr"},
		"could not release":     {parent: "world:anyone:cr", user: "ann", want: "world:anyone:cr,ANN:d"},
		"and has no login":      {parent: "world:anyone:cr", refusal: "no login"},
		"other digest":          {parent: "ANN:cdrw,BOB:cdrwa", user: "ann", refusal: "hide the digest of bob"},
		"namesake of the admin": {parent: "world:anyone:cdrw,digest:ann:other:cdrwa", user: "ann", refusal: "hide the digest of ann"},
		"unreadable ACL":        {parent: "ANN:c,BOB:cdrwa", user: "ann", refusal: "may not read"},
	} {
		t.Run(name, func(t *testing.T) {
			parent, user := withACL(t, c.parent), login(t, c.user)
			hold, err := recipes.Lock(t.Context(), user, parent+"/a/lock", recipes.Options{})
			if c.refusal != "" {
				if e, ok := errors.AsType[*client.InheritError](err); !ok || !strings.Contains(e.Reason, c.refusal) {
					t.Errorf("got %v, want a refusal with %q", err, c.refusal)
				}
				if _, err := user.Stat(t.Context(), parent+"/a"); !errors.Is(err, client.ErrNoNode) {
					t.Errorf("the refused lock has left a znode: %v", err)
				}
				return
			}
			testutil.Must(t, err)
			for _, path := range []string{parent + "/a", parent + "/a/lock", hold.Node()} {
				wantACL(t, user, path, c.want)
			}
			testutil.Must(t, hold.Release())
		})
	}
}

// wantACL compares an ACL with one in which the digests are hidden, if the client may not see them.
func wantACL(t *testing.T, c *client.Client, path, want string) {
	t.Helper()
	list, _, err := c.ACL(t.Context(), path)
	testutil.Must(t, err)
	got, hidden := strings.Join(acl.Texts(list), ","), strings.ReplaceAll(want, "ANN", "digest:ann:x")
	if !slices.Contains([]string{digests.Replace(want), hidden}, got) {
		t.Errorf("%s has the ACL %s, want %s", path, got, want)
	}
}

func TestStrangerGetsTheServersRefusal(t *testing.T) {
	_, err := session(t).Create(t.Context(), withACL(t, "ANN:cdrwa")+"/a", nil, client.Inherit(client.PermRead))
	if !errors.Is(err, client.ErrNoAuth) || errors.As(err, new(*client.InheritError)) {
		t.Errorf("got %v, want only that the permission is missing", err)
	}
}

func TestSemaphoreAndRegistrationInheritACL(t *testing.T) {
	parent, ann := withACL(t, "ANN:cdrwa"), login(t, "ann")
	hold, err := recipes.Semaphore(t.Context(), ann, parent+"/slots", 2, recipes.Options{})
	testutil.Must(t, err)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	r := recipes.Registration{
		Path: parent + "/members", Name: "a",
		Open: func(context.Context) (*client.Client, error) { return ann, nil },
		Changed: func(err error) {
			defer cancel()
			testutil.Must(t, err)
			for _, path := range []string{parent + "/slots", parent + "/slots-__lock__", hold.Node(), parent + "/members", parent + "/members/a"} {
				wantACL(t, ann, path, "ANN:cdrwa")
			}
			testutil.Must(t, hold.Release())
		},
	}
	testutil.Must(t, r.Keep(ctx))
}
