// Package zkclient connects tests with the project's own client.
package zkclient

import (
	"context"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/client"
)

// patience limits the wait for a session, on a busy machine.
const patience = 3 * time.Minute

// Open returns a client with a session, which is closed with the test.
func Open(t testing.TB, cfg client.Config) *client.Client {
	t.Helper()
	c := open(t, cfg)
	t.Cleanup(func() { _ = c.Close() })
	return c
}

// Visit is [Open] for servers that may be gone when the test ends. The client leaves without waiting for them.
func Visit(t testing.TB, cfg client.Config) *client.Client {
	t.Helper()
	c := open(t, cfg)
	t.Cleanup(c.Leave)
	return c
}

func open(t testing.TB, cfg client.Config) *client.Client {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	c, err := client.Open(ctx, cfg)
	testutil.Must(t, err)
	return c
}
