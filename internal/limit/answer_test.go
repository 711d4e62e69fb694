package limit

import (
	"bytes"
	"context"
	"errors"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
)

func TestPaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, watch, stop := Paced(t.Context(), 5*time.Second)
		defer stop()
		r := watch(bytes.NewReader(make([]byte, 11*pace)))
		for _, n := range []int64{pace, 1} {
			for range 10 {
				time.Sleep(4 * time.Second)
				_, err := io.CopyN(io.Discard, r, n)
				testutil.Must(t, err)
			}
			if ended := errors.Is(context.Cause(ctx), context.DeadlineExceeded); ended != (n == 1) {
				t.Errorf("with %d bytes at a time: %v", n, context.Cause(ctx))
			}
		}
	})
}
