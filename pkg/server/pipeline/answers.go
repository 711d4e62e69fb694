package pipeline

import "sync"

// A Writer is an [Output] that can write what is queued without waiting for the network.
type Writer interface {
	// Write writes the queued frames as far as the network takes them, and leaves the rest
	// to another goroutine.
	Write()
}

// answers collects the outputs that get frames while transactions are applied. The goroutine
// that applied them writes all of these when the tree is not locked any more, instead of
// waking a writer for each client.
type answers struct {
	mu    sync.Mutex
	open  int // goroutines that apply transactions, or will write the list next
	list  []Writer
	spare []Writer

	events int // since fired last wrote; only with Pipeline.mu locked for writing
}

// atOnce is the number of clients to which one goroutine writes, one after the other.
const atOnce = 16

// WriteLater reports whether w.Write will be called soon. Otherwise the caller must make
// sure that the output is written.
func (p *Pipeline) WriteLater(w Writer) bool {
	a := &p.answers
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.open == 0 {
		return false
	}
	a.list = append(a.list, w)
	return true
}

func (a *answers) begin() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.open++
}

// eventsAtOnce is the number of watch events that are collected at most.
const eventsAtOnce = 1 << 16

// fired counts watch events, and has other goroutines write them if they are many. One transaction
// can fire for seconds, and a client gives up on a server that sends nothing.
func (a *answers) fired(n int) {
	if a.events += n; a.events >= eventsAtOnce {
		a.events = 0
		a.write(true)
		a.begin()
	}
}

// write writes what was collected. If more transactions wait, it leaves that to other
// goroutines.
func (a *answers) write(more bool) {
	a.mu.Lock()
	list := a.list
	a.list, a.spare = a.spare, nil
	a.open--
	a.mu.Unlock()
	rest := list
	for len(rest) > atOnce || more && len(rest) > 0 {
		n := min(len(rest), atOnce)
		part := append([]Writer(nil), rest[:n]...)
		go writeAll(part)
		rest = rest[n:]
	}
	writeAll(rest)
	clear(list)
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.spare == nil {
		a.spare = list[:0]
	}
}

func writeAll(list []Writer) {
	for _, w := range list {
		w.Write()
	}
}
