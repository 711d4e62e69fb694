package acl

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/zkctl/zkctl/pkg/client"
)

// NewPolicy returns the policy for a value of --acl: an ACL, or "inherit".
func NewPolicy(text string) (client.ACLPolicy, error) {
	if text == "inherit" {
		return policy(nil), nil
	}
	list, err := ParseTyped(text)
	if err != nil {
		return nil, fmt.Errorf("%w; inherit takes the ACL of the parent", err)
	}
	return policy(list), nil
}

// policy is the ACL for new znodes, or nil for that of their parents.
type policy []client.ACL

func (p policy) Choose(ctx context.Context, c *client.Client, znodes []client.NewZnode) error {
	for i, z := range znodes {
		if znodes[i].Needs = 0; !z.HasACL && p != nil { // whoever asks for the parent's ACL gets nothing in addition
			znodes[i].ACL = p
		}
	}
	if p != nil {
		return nil
	}
	return inherit(ctx, c, znodes)
}

// inherit gives znodes the ACLs of their parents, or says what to do instead.
func inherit(ctx context.Context, c *client.Client, znodes []client.NewZnode) error {
	err := c.InheritACLs(ctx, znodes)
	if errors.As(err, new(*client.InheritError)) {
		return fmt.Errorf("%w; %s", err, Remedy)
	}
	return err
}

// Remedy says what to do about a [client.InheritError].
const Remedy = "name the ACL with --acl, or log in as a user with all permissions there"

func (policy) Created(context.Context, *client.Client, []client.NewZnode) {}

// Read returns the ACL of a znode so that it can be given to another one.
func Read(ctx context.Context, c *client.Client, path string) ([]client.ACL, error) {
	list, _, err := c.ACL(ctx, path)
	for _, a := range list {
		if a.ID.Scheme == "digest" && strings.HasSuffix(a.ID.ID, ":x") {
			return nil, fmt.Errorf("get the ACL of %s: %w: servers hide the digests from clients that may not change the ACL", path, client.ErrNoAuth)
		}
	}
	return list, err
}

// Everybody reports whether an ACL gives everybody one of the permissions.
func Everybody(list []client.ACL, perms int32) bool {
	return slices.ContainsFunc(list, func(a client.ACL) bool { return a.ID.Scheme == "world" && a.Perms&perms != 0 })
}

const (
	// maxKnown limits the paths that a Warner remembers.
	maxKnown = 10_000
	// patience is how long a command waits for the ACL of a parent, which only a warning needs.
	patience = time.Second
)

// A Warner is the policy without --acl. A znode that brings no ACL inherits that of its parent. The Warner warns once, of the
// first znode whose own ACL lets everybody change it although its parent is protected.
type Warner struct {
	Warn func(text string)

	mu       sync.Mutex
	warned   bool
	writable map[string]bool // by everybody
}

// Choose inherits ACLs. Unless the caller needs something else, it must be able to read and change its znodes.
func (*Warner) Choose(ctx context.Context, c *client.Client, znodes []client.NewZnode) error {
	for i := range znodes {
		znodes[i].Needs = cmp.Or(znodes[i].Needs, client.PermRead|client.PermWrite)
	}
	return inherit(ctx, c, znodes)
}

// Created compares the znodes with their parents.
func (w *Warner) Created(ctx context.Context, c *client.Client, znodes []client.NewZnode) {
	w.mu.Lock()
	defer w.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	if w.writable == nil || len(w.writable) > maxKnown {
		w.writable = make(map[string]bool)
	}
	for _, z := range znodes {
		w.writable[z.Path] = Everybody(z.ACL, client.PermWrite)
		parent := path.Dir(z.Path)
		if w.warned || !z.HasACL || !w.writable[z.Path] || !w.protected(ctx, c, parent) {
			continue
		}
		w.warned = true
		w.Warn(fmt.Sprintf("everybody may change the new znode %s, although %s is protected; zkctl znode setAcl changes its ACL", z.Path, parent))
	}
}

// protected reports whether a znode is known not to be writable by everybody.
func (w *Warner) protected(ctx context.Context, c *client.Client, path string) bool {
	if _, known := w.writable[path]; !known {
		list, _, err := c.ACL(ctx, path)
		if err != nil && !errors.Is(err, client.ErrNoAuth) {
			return false
		}
		w.writable[path] = Everybody(list, client.PermWrite)
	}
	return !w.writable[path]
}
