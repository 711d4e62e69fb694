package input

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"os/signal"
	"sync"
	"syscall"

	"github.com/zkctl/zkctl/internal/parallel"
)

// taken has the pipes that this process reads. They stay open, so that no other file gets their identity.
var taken struct {
	sync.Mutex
	pipes []*pipe
}

// A pipe is read no further than its readers ask, so wrong content is refused without waiting for its end.
type pipe struct {
	kind Kind
	name string
	info fs.FileInfo

	mu     sync.Mutex
	file   *os.File // nil before the first read
	pieces [][]byte // what has been read; nil for pieces that are not kept
	err    error    // what follows them
}

// take returns the pipe with a name, unless it has been used up.
func take(k Kind, name string) (*pipe, error) {
	next := &pipe{kind: k, name: name}
	var err error
	if IsStdin(name) {
		next.file = os.Stdin
		next.info, err = os.Stdin.Stat()
	} else {
		next.info, err = os.Stat(name)
	}
	if err != nil {
		return nil, err
	}
	taken.Lock()
	defer taken.Unlock()
	for _, p := range taken.pipes {
		switch {
		case !os.SameFile(p.info, next.info):
		case p.kind != k:
			return nil, fmt.Errorf("%s and %s cannot both come from %s; name a file for one of them", p.kind, k, Name(name))
		case !p.keeps():
			return nil, fmt.Errorf("%s has been read already, and a pipe can be read only once; name a file", Name(name))
		default:
			return p, nil
		}
	}
	taken.pipes = append(taken.pipes, next)
	return next, nil
}

func (p *pipe) keeps() bool { return p.kind != Data && p.kind != Commands }

// piece returns the piece with an index, which is at most the number of those that have been read.
func (p *pipe) piece(i int) ([]byte, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if i < len(p.pieces) {
		return p.pieces[i], nil
	}
	if p.err != nil {
		return nil, p.err
	}
	// zkctl catches these signals, so they would not end the wait for a writer.
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	piece, err := parallel.Await(ctx, p.read)
	if err != nil {
		if p.err = err; ctx.Err() != nil {
			p.err = fmt.Errorf("wait for %s: %w", Name(p.name), err)
		}
		return nil, p.err
	}
	if p.pieces = append(p.pieces, nil); p.keeps() {
		p.pieces[i] = piece
	}
	return piece, nil
}

// read waits for the next bytes.
func (p *pipe) read() (_ []byte, err error) {
	if p.file == nil {
		if p.file, err = os.Open(p.name); err != nil {
			return nil, err
		}
	}
	var room [64 << 10]byte
	n, err := p.file.Read(room[:])
	return append([]byte(nil), room[:n]...), err
}

// A reader reads a pipe from its beginning.
type reader struct {
	pipe *pipe
	next int    // the index of the next piece
	rest []byte // of the last one
}

func (r *reader) Read(b []byte) (_ int, err error) {
	if len(r.rest) == 0 {
		if r.rest, err = r.pipe.piece(r.next); err != nil {
			return 0, err
		}
		r.next++
	}
	n := copy(b, r.rest)
	r.rest = r.rest[n:]
	return n, nil
}
