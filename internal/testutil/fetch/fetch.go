// Package fetch asks HTTP servers for tests.
package fetch

import (
	"io"
	"net/http"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
)

// Do sends a request on a connection of its own, and returns the answer with its body. An empty authorization is left out.
func Do(t testing.TB, method, url, authorization string, body io.Reader) (*http.Response, []byte) {
	t.Helper()
	q, err := http.NewRequestWithContext(t.Context(), method, url, body)
	testutil.Must(t, err)
	if q.Close = true; authorization != "" {
		q.Header.Set("Authorization", authorization)
	}
	resp, err := http.DefaultClient.Do(q)
	testutil.Must(t, err)
	defer func() { _ = resp.Body.Close() }()
	text, err := io.ReadAll(resp.Body)
	testutil.Must(t, err)
	return resp, text
}

// Text returns the answer to an anonymous GET.
func Text(t testing.TB, url string) string {
	t.Helper()
	_, text := Do(t, http.MethodGet, url, "", nil)
	return string(text)
}
