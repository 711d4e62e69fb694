package simulation

import (
	"context"
	"sync"
	"time"

	"github.com/zkctl/zkctl/pkg/server/pipeline"
	"github.com/zkctl/zkctl/pkg/server/proto"
	"github.com/zkctl/zkctl/pkg/server/quorum"
)

// A moment is a time, and the state of a server at that time.
type moment struct {
	time    time.Time
	serving bool
	term    int   // how often the server has begun to serve
	epoch   int64 // in which it served last
}

// now returns the server's state. It is safe for concurrent use.
func (s *server) now() moment {
	s.mu.Lock()
	defer s.mu.Unlock()
	m := s.term
	m.time = time.Now()
	return m
}

// tell passes a term to the pipeline. The pipeline may write to clients from
// the call that begins a term until the call that ends it has returned.
func (s *server) tell(t quorum.Term) {
	if !t.Serving {
		s.pipe.Term(t)
	}
	s.mu.Lock()
	if s.term.serving = t.Serving; t.Serving {
		s.term.term++
		s.term.epoch = t.Epoch
	}
	s.mu.Unlock()
	if t.Serving {
		s.pipe.Term(t)
		s.beginContact()
	}
}

// connection is a client's connection to a server.
type connection struct {
	transcript
	at            *server
	pipe          *pipeline.Conn
	out           *sink
	in            chan []byte // requests that the server has not read yet
	began, latest moment      // of the answer to the handshake, and of the newest frame
	heard, spoke  time.Time
}

// open connects a client. One goroutine passes its frames to the pipeline, as
// in package front.
func (s *server) open(client int, r proto.ConnectRequest) *connection {
	c := &connection{transcript: transcript{client: client}, at: s, out: &sink{at: s}, in: make(chan []byte, 64), heard: time.Now(), spoke: time.Now()}
	c.pipe = s.pipe.NewConn(c.out, pipeline.Client{Remote: "10.0.0.1:1", IP: "10.0.0.1"})
	go func() {
		err := c.pipe.Connect(context.Background(), r.Append(nil))
		for err == nil {
			frame, ok := <-c.in
			if !ok {
				return
			}
			err = c.pipe.Request(frame)
		}
		c.pipe.Close()
	}()
	return c
}

func (c *connection) send(x *exchange, body []byte) {
	c.exchanges, c.spoke = append(c.exchanges, x), time.Now()
	c.in <- append(proto.RequestHeader{Xid: x.xid, Op: x.op}.Append(nil), body...)
	c.at.collect()
}

// close lets the server notice that the client has gone.
func (c *connection) close() {
	c.end()
	c.at.collect()
}

func (c *connection) end() {
	c.pipe.Close()
	close(c.in)
}

// sink is the client's end of a connection.
type sink struct {
	at     *server
	mu     sync.Mutex
	frames []frame
	closed bool
	unread int    // bytes
	resume func() // not nil while answers wait
	turn   bool   // the next large answer need not wait
}

// frame is what a server wrote to a client, and when.
type frame struct {
	data []byte
	at   moment
}

func (s *sink) Frame(f func([]byte) []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.closed {
		s.frames = append(s.frames, frame{f(nil), s.at.now()})
		s.count(len(s.frames[len(s.frames)-1].data))
	}
}

func (s *sink) Close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closed, s.resume = true, nil
	s.count(-s.unread)
}

func (s *sink) take() (frames []frame, closed bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	frames = s.frames
	s.frames = nil
	s.count(-s.unread)
	return frames, s.closed
}
