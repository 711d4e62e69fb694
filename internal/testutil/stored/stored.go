// Package stored opens the data of a server for tests.
package stored

import (
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/server/storage"
)

// Recover opens a store, and reads what it has. The caller closes it.
func Recover(t testing.TB, o storage.Options) (*storage.Store, *storage.Recovered) {
	t.Helper()
	s, err := storage.Open(o)
	testutil.Must(t, err)
	r, err := s.Recover(t.Context())
	testutil.Must(t, err)
	return s, r
}
