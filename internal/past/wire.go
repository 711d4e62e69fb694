package past

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"time"
)

// The stream of a host is
//
//	magic
//	a frame with the header
//	the znodes, as tree.Read expects them    these three are absent after a refusal,
//	a frame for each operation               and in the answer to request.JoinsFrom
//	an empty frame of the kind frameEnd
//
// and a frame is kind (1) | length (4) | contents. Increase version with every change of it or of request,
// unless that only adds a field which both sides can do without.
const (
	version = 1
	magic   = "zkctl past\n"

	frameHeader = 'H' // JSON
	frameOp     = 'O' // a transaction that is not a multi
	framePart   = 'P' // a part of a multi, as a transaction with the zxid of the multi
	frameEnd    = 'E'

	bufferSize = 64 << 10
)

// A request asks a host for a stream.
type request struct {
	Version int   `json:"version"`
	Serving bool  `json:"serving,omitzero"`
	Applied int64 `json:"applied,omitzero"` // committed, and in the epoch of this host's history
	Newest  int64 `json:"newest,omitzero"`  // the last zxid that any host has applied

	Scope scope  `json:"scope"`
	At    Point  `json:"at,omitzero"`     // the state to reach; zero means the last one
	Until *Point `json:"until,omitempty"` // if the operations after At are wanted, the last one

	Fuzzy   []fuzzy `json:"fuzzy,omitempty"`   // snapshots that have changes after At
	Checked *int64  `json:"checked,omitempty"` // a snapshot that has none
	Refuted []int64 `json:"refuted,omitempty"` // join.Last of joins that the other hosts do not confirm

	JoinsFrom *int64 `json:"joins_from,omitempty"` // asks only for the joins after this zxid
}

// A fuzzy snapshot has a change that is later than its name.
type fuzzy struct {
	Snapshot int64 `json:"snapshot"`
	Change   int64 `json:"change"`
}

// changedUpTo returns the last change that the caller has found in a snapshot, or 0.
func (r request) changedUpTo(snapshot int64) (zxid int64) {
	for _, f := range r.Fuzzy {
		if f.Snapshot == snapshot {
			zxid = max(zxid, f.Change)
		}
	}
	return zxid
}

// A header begins the answer.
type header struct {
	Version int `json:"version"`

	Base    int64     `json:"base"`    // the zxid in the name of the snapshot
	Written time.Time `json:"written"` // when its file was last changed
	At      mark      `json:"at"`      // request.At
	Until   mark      `json:"until"`   // request.Until, or At
	// Check means that the snapshot may have changes after At. The operations after At are then those to check for
	// that, whatever request.Until says. They may not be committed.
	Check bool   `json:"check,omitzero"`
	Joins []join `json:"joins,omitempty"` // those that other hosts must confirm, or those that were asked for

	Notes []string       `json:"notes,omitempty"`
	Early *TooEarlyError `json:"early,omitempty"`
	Gaps  []gap          `json:"gaps,omitempty"` // with Early, if changes were asked for
	Late  *TooLateError  `json:"late,omitempty"`
	Error string         `json:"error,omitempty"`
}

// A mark is a transaction and its time in ms.
type mark struct {
	Zxid int64 `json:"zxid"`
	Time int64 `json:"time"`
}

func writeFrame(w *bufio.Writer, kind byte, contents []byte) error {
	_, _ = w.Write(binary.BigEndian.AppendUint32(append(w.AvailableBuffer(), kind), uint32(len(contents)))) // the next Write repeats an error
	_, err := w.Write(contents)
	return err
}

func writeHeader(w *bufio.Writer, h *header) error {
	h.Version = version
	text, err := json.Marshal(h)
	if err != nil {
		return err
	}
	_, _ = w.WriteString(magic) // writeFrame repeats an error
	return writeFrame(w, frameHeader, text)
}

// A frameReader reads a stream.
type frameReader struct {
	*bufio.Reader
	contents bytes.Buffer
}

// next returns the next frame. Its contents are valid until the next call.
func (r *frameReader) next() (kind byte, contents []byte, err error) {
	var head [5]byte
	if _, err = io.ReadFull(r, head[:]); err == nil {
		r.contents.Reset()
		_, err = io.CopyN(&r.contents, r.Reader, int64(binary.BigEndian.Uint32(head[1:]))) // it grows only as bytes arrive
	}
	if errors.Is(err, io.EOF) {
		err = io.ErrUnexpectedEOF
	}
	return head[0], r.contents.Bytes(), err
}

// header reads the header, and returns the refusal in it as an error.
func (r *frameReader) header() (*header, error) {
	start, err := r.Peek(len(magic))
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, err
	}
	if string(start) != magic {
		return nil, fmt.Errorf("the answer of the host begins with %q, not with the history", start)
	}
	_, _ = r.Discard(len(magic)) // they are in the buffer
	_, text, err := r.next()
	if err != nil {
		return nil, err
	}
	var h header
	switch err := json.Unmarshal(text, &h); {
	case h.Version != version:
		return nil, errVersion(h.Version, version)
	case err != nil:
		return nil, err
	case h.Early != nil:
		if h.Early.joins, h.Early.damage = h.Joins, h.Notes; len(h.Gaps) > 0 {
			h.Early.gaps = [][]gap{h.Gaps}
		}
		return nil, h.Early
	case h.Late != nil:
		return nil, h.Late
	case h.Error != "":
		return nil, errors.New(h.Error)
	}
	return &h, nil
}

func errVersion(host, caller int) error {
	return fmt.Errorf("zkctl on the host sends history in format %d, but format %d is needed; use the same release on both sides", host, caller)
}

// call sends a request to a host, and passes the answer to read.
func call(ctx context.Context, h Host, r request, read func(*header, *frameReader) error) error {
	text, err := json.Marshal(r)
	if err != nil {
		return err
	}
	return piped(ctx, func(ctx context.Context, w io.Writer) error { return h.Stream(ctx, text, w) }, func(in *bufio.Reader) error {
		frames := &frameReader{Reader: in}
		head, err := frames.header()
		if err != nil {
			return err
		}
		return read(head, frames)
	})
}

// piped passes the output of write to read. If write fails first, its error is the result.
func piped(ctx context.Context, write func(context.Context, io.Writer) error, read func(*bufio.Reader) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	pr, pw := io.Pipe()
	done := make(chan error, 1)
	go func() {
		err := write(ctx, pw)
		done <- err
		pw.CloseWithError(err)
	}()
	err := read(bufio.NewReaderSize(pr, bufferSize))
	if err == nil {
		_, _ = io.Copy(io.Discard, pr) // its error is that of write
		return <-done
	}
	select {
	case failed := <-done:
		if failed != nil && !errors.As(err, new(stopError)) {
			return failed
		}
	default:
		cancel()
		pr.CloseWithError(err)
		<-done
	}
	return err
}
