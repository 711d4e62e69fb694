package client

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/zkctl/zkctl/pkg/server/proto"
)

// framePiece is how much of a large answer must arrive in the time for which a server may be silent.
const framePiece = 64 << 10

// readSize reads the length of the next frame.
func (k *conn) readSize() (int64, error) {
	var head [4]byte
	_, err := io.ReadFull(k.r, head[:])
	if errors.Is(err, io.EOF) {
		err = errors.New("the server closed the connection")
	}
	return int64(binary.BigEndian.Uint32(head[:])), err
}

// readFrame reads a frame before the session is in use. The peer may not be a ZooKeeper server at all.
func (k *conn) readFrame() ([]byte, error) {
	size, err := k.readSize()
	if err != nil {
		return nil, err
	}
	if most := min(k.c.cfg.MaxReply, DefaultMaxReply); size > int64(most) {
		return nil, fmt.Errorf("the server sent an answer of %d bytes; this client accepts %d", size, most)
	}
	frame := make([]byte, size)
	_, err = io.ReadFull(k.r, frame)
	return frame, err
}

// readAnswer reads a frame of the session for as long as it keeps arriving. Of one above MaxReply it returns only the header
// and tooLarge, so that the other requests of the connection go on.
func (k *conn) readAnswer(patience time.Duration) (frame []byte, tooLarge, err error) {
	size, err := k.readSize()
	if err != nil {
		return nil, nil, err
	}
	keep := size
	if size > int64(k.c.cfg.MaxReply) {
		keep = min(size, proto.ReplyHeaderSize)
		tooLarge = &largeAnswer{size: size, most: k.c.cfg.MaxReply}
	}
	frame = make([]byte, keep)
	for done := int64(0); done < size; {
		if done > 0 {
			_ = k.nc.SetReadDeadline(time.Now().Add(patience)) // if the connection is closed, the read fails too
		}
		var n int
		if done < keep {
			n, err = io.ReadFull(k.r, frame[done:min(done+framePiece, keep)])
		} else {
			n, err = k.r.Discard(int(min(size-done, framePiece)))
		}
		if done += int64(n); err != nil {
			return nil, nil, &cutAnswer{done: done, size: size, err: err}
		}
		if size > framePiece {
			k.c.pieces.Add(1)
		}
	}
	return frame, tooLarge, nil
}

// A largeAnswer is the error of an answer above MaxReply.
type largeAnswer struct {
	size int64
	most int
}

func (e *largeAnswer) Error() string {
	return fmt.Sprintf("%v: it has %d bytes, and this client accepts %d", ErrReplyTooLarge, e.size, e.most)
}

func (e *largeAnswer) Unwrap() []error { return []error{ErrReplyTooLarge, ErrConnectionLost} }

// A cutAnswer is the error of a connection that ended within a frame.
type cutAnswer struct {
	done, size int64
	err        error
}

func (e *cutAnswer) Error() string {
	return fmt.Sprintf("%v after %d of the %d bytes of an answer", e.err, e.done, e.size)
}

func (e *cutAnswer) Unwrap() error { return e.err }

// Progress returns a number that grows while large answers arrive. With it, a caller can tell a slow answer from none.
func (c *Client) Progress() int64 { return c.pieces.Load() }
