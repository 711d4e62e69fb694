package limit

import (
	"context"
	"io"
	"time"
)

const (
	// Answer is the most bytes in the answer to a four-letter word or to a command of an AdminServer.
	Answer = 1<<31 - 2
	// pace is how much of a long answer must arrive within a timeout.
	pace = 256 << 10
)

// Paced returns a context that ends with the cause [context.DeadlineExceeded] after timeout. The time starts again with
// every 256 KiB that are read through a reader from watch, so a long answer may take as long as it keeps arriving.
func Paced(parent context.Context, timeout time.Duration) (ctx context.Context, watch func(io.Reader) io.Reader, stop func()) {
	ctx, cancel := context.WithCancelCause(parent)
	timer := time.AfterFunc(timeout, func() { cancel(context.DeadlineExceeded) })
	watch = func(r io.Reader) io.Reader { return &pacedReader{r: r, timer: timer, timeout: timeout} }
	return ctx, watch, func() { timer.Stop(); cancel(nil) }
}

type pacedReader struct {
	r       io.Reader
	timer   *time.Timer
	timeout time.Duration
	read    int // since the timer was set
}

func (p *pacedReader) Read(b []byte) (int, error) {
	n, err := p.r.Read(b)
	if p.read += n; p.read >= pace {
		p.read = 0
		p.timer.Reset(p.timeout)
	}
	return n, err
}
