package server

import (
	"fmt"
	"io"
	"net/http"
	"runtime"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/internal/testutil/zkclient"
	"github.com/zkctl/zkctl/pkg/client"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
)

// TestListsCopyNoWatches compares the memory that the server allocates for an answer with the length of the answer.
func TestListsCopyNoWatches(t *testing.T) {
	const watches, pathSize = 1000, 4000
	port := freePort(t)
	r := run(t, t.TempDir(), freePort(t), fmt.Sprintf("admin.serverPort=%d\n", port))
	c := zkclient.Visit(t, client.Config{Servers: []string{r.address}})
	for i := range watches {
		if _, w, err := c.StatW(t.Context(), fmt.Sprintf("/%0*d", pathSize, i)); w == nil {
			t.Fatal(err)
		}
	}
	for _, word := range []string{fourletter.Wchc, fourletter.Wchp, "wchq"} {
		for way, ask := range map[string]func() (io.ReadCloser, error){
			"word": func() (io.ReadCloser, error) {
				conn, err := fourletter.Client{}.Dial(t.Context(), r.address)
				if err == nil {
					_, err = io.WriteString(conn, word+"\n")
				}
				return conn, err
			},
			"command": func() (io.ReadCloser, error) {
				resp, err := http.Get(fmt.Sprintf("http://127.0.0.1:%d/commands/%s", port, word))
				if err != nil {
					return nil, err
				}
				return resp.Body, nil
			},
		} {
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			answer, err := ask()
			testutil.Must(t, err)
			n, err := io.Copy(io.Discard, answer)
			_ = answer.Close()
			runtime.ReadMemStats(&after)
			if used := after.TotalAlloc - before.TotalAlloc; err != nil || n < watches*pathSize || used > watches*pathSize/2 {
				t.Errorf("%s %s: %d bytes were allocated for an answer of %d: %v", way, word, used, n, err)
			}
		}
	}
}
