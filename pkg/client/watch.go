package client

import (
	"context"
	"slices"
	"strings"
	"sync"

	"github.com/zkctl/zkctl/pkg/server/jute"
	"github.com/zkctl/zkctl/pkg/server/proto"
)

// EventType is what happened to a znode.
type EventType int32

const (
	EventCreated         = EventType(proto.EventCreated)
	EventDeleted         = EventType(proto.EventDeleted)
	EventDataChanged     = EventType(proto.EventDataChanged)
	EventChildrenChanged = EventType(proto.EventChildrenChanged) // a child was created or deleted
	// EventReconnected is sent to persistent watches only, after the connection was lost: changes in the meantime are not
	// reported, so read the znodes again.
	EventReconnected EventType = 100
)

// String returns the type in words.
func (t EventType) String() string {
	switch t {
	case EventCreated:
		return "created"
	case EventDeleted:
		return "deleted"
	case EventDataChanged:
		return "data changed"
	case EventChildrenChanged:
		return "children changed"
	case EventReconnected:
		return "reconnected"
	}
	return "unknown event"
}

// An Event reports a change.
type Event struct {
	Type EventType
	Path string
	Zxid int64 // of the change; 0 from servers before 3.9
}

type watchKind int

const (
	watchData watchKind = iota
	watchExist
	watchChildren
	watchPersistent
	watchRecursive
	watchKinds
)

// A Watch reports changes of znodes.
type Watch struct {
	c      *Client
	path   string // as the server knows it
	kind   watchKind
	events chan Event
	closed chan struct{}

	mu    sync.Mutex
	queue []Event // not yet in events
	busy  bool    // a goroutine moves events from queue to events
	over  bool    // no more events
	err   error
}

func newWatch(c *Client, path string, kind watchKind) *Watch {
	return &Watch{c: c, path: path, kind: kind, events: make(chan Event, 1), closed: make(chan struct{})}
}

// Events returns the channel with the events. No event is dropped if the program reads slowly; they wait in memory. The
// channel is closed after the only event of a one-time watch, after [Watch.Close], and when the session has ended.
func (w *Watch) Events() <-chan Event { return w.events }

// Err returns why the channel was closed: the error of the session, or nil.
func (w *Watch) Err() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.err
}

// Ended reports whether the watch has ended, even if its event was not taken yet. Servers send an event before any answer
// that shows its change. So if a one-time watch has not ended after an answer, its znode was unchanged at that answer.
func (w *Watch) Ended() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.over
}

// Close ends the watch. It does not wait for the server.
func (w *Watch) Close() {
	w.mu.Lock()
	select {
	case <-w.closed:
		w.mu.Unlock()
		return
	default:
		close(w.closed)
	}
	w.mu.Unlock()
	w.end(nil)
	w.c.removeWatch(w)
}

// push delivers an event. A one-time watch ends with it, so whoever gets that event finds the watch ended.
func (w *Watch) push(e Event) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.over {
		return
	}
	if w.kind < watchPersistent {
		w.over = true
		w.events <- e // there is room for one
		close(w.events)
		return
	}
	if !w.busy {
		select {
		case w.events <- e:
			return
		default:
		}
		w.busy = true
		go w.deliver()
	}
	w.queue = append(w.queue, e)
}

// end closes the channel after the events that wait.
func (w *Watch) end(err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.over {
		return
	}
	w.over, w.err = true, err
	if !w.busy {
		close(w.events)
	}
}

// deliver waits until the program takes the queued events.
func (w *Watch) deliver() {
	for {
		w.mu.Lock()
		if len(w.queue) == 0 {
			w.busy, w.queue = false, nil
			if w.over {
				close(w.events)
			}
			w.mu.Unlock()
			return
		}
		e := w.queue[0]
		w.queue = w.queue[1:]
		w.mu.Unlock()
		select {
		case w.events <- e:
		case <-w.closed:
			w.mu.Lock()
			w.queue = nil
			w.mu.Unlock()
		}
	}
}

// pathWatches are the watches of one path.
type pathWatches struct {
	kinds    [watchKinds][]*Watch
	arriving int // requests under way that set a watch
}

func (p *pathWatches) empty() bool {
	for _, list := range p.kinds {
		if len(list) > 0 {
			return false
		}
	}
	return p.arriving == 0
}

// watches are all watches of a client, by path. Client.mu guards them.
type watches struct {
	paths     map[string]*pathWatches
	recursive int  // how many watches are recursive
	stay      bool // the servers cannot remove watches, and close the connection when they are asked to
}

func (t *watches) at(path string) *pathWatches {
	p := t.paths[path]
	if p == nil {
		p = new(pathWatches)
		t.paths[path] = p
	}
	return p
}

// arrived notes the answer to a call that sets a watch, or that there will be none.
func (t *watches) arrived(r *call, err error) {
	if r.watch == nil {
		return
	}
	p := t.at(r.on)
	p.arriving--
	w := r.watch
	if w.kind == watchData && r.op == proto.OpExists && err == ErrNoNode {
		w.kind, err = watchExist, nil
	}
	if err == nil && !r.abandoned {
		p.kinds[w.kind] = append(p.kinds[w.kind], w)
		if w.kind == watchRecursive {
			t.recursive++
		}
	} else if p.empty() {
		delete(t.paths, r.on)
	}
}

func (t *watches) all() (list []*Watch) {
	for _, p := range t.paths {
		list = append(list, slices.Concat(p.kinds[:]...)...)
	}
	return list
}

func (t *watches) persistent() (list []*Watch) {
	for _, p := range t.paths {
		list = append(append(list, p.kinds[watchPersistent]...), p.kinds[watchRecursive]...)
	}
	return list
}

// fired lists the watches that report an event, and removes the one-time watches among them.
func (t *watches) fired(e proto.WatcherEvent) (list []*Watch) {
	if p := t.paths[e.Path]; p != nil {
		once := []watchKind{watchData, watchExist}
		switch e.Type {
		case proto.EventChildrenChanged:
			once = []watchKind{watchChildren}
		case proto.EventDeleted:
			once = append(once, watchChildren)
		}
		for _, kind := range once {
			list = append(list, p.kinds[kind]...)
			p.kinds[kind] = nil
		}
		list = append(list, p.kinds[watchPersistent]...)
		if p.empty() {
			delete(t.paths, e.Path)
		}
	}
	if t.recursive == 0 || e.Type == proto.EventChildrenChanged {
		return list
	}
	for path := e.Path; ; path = path[:max(1, strings.LastIndexByte(path, '/'))] {
		if p := t.paths[path]; p != nil {
			list = append(list, p.kinds[watchRecursive]...)
		}
		if path == "/" {
			return list
		}
	}
}

// requests returns the requests that set all watches on another server.
func (t *watches) requests(zxid int64) (list []proto.SetWatches) {
	size := setWatchesSize // of the last request
	for path, p := range t.paths {
		for kind, watches := range p.kinds {
			if len(watches) == 0 {
				continue
			}
			if size >= setWatchesSize {
				// Servers refuse null lists.
				list = append(list, proto.SetWatches{RelativeZxid: zxid, Data: []string{}, Exist: []string{}, Child: []string{}, Persistent: []string{}, PersistentRecursive: []string{}})
				size = 0
			}
			r := &list[len(list)-1]
			to := [watchKinds]*[]string{&r.Data, &r.Exist, &r.Child, &r.Persistent, &r.PersistentRecursive}[kind]
			*to = append(*to, path)
			size += 4 + len(path)
		}
	}
	return list
}

// event passes an event from the server to the watches. It does not raise lastZxid: further events of the same transaction
// may be lost with the connection, and the next server repeats only those after lastZxid.
func (c *Client) event(zxid int64, e proto.WatcherEvent) {
	zxid = max(zxid, 0)
	c.mu.Lock()
	list := c.watches.fired(e)
	c.mu.Unlock()
	for _, w := range list {
		w.push(Event{Type: EventType(e.Type), Path: c.own(e.Path), Zxid: zxid})
	}
}

// removeWatch forgets a watch. If it was the last one for its path, the server removes its own, too.
func (c *Client) removeWatch(w *Watch) {
	c.mu.Lock()
	defer c.mu.Unlock()
	p := c.watches.paths[w.path]
	if p == nil {
		return
	}
	i := slices.Index(p.kinds[w.kind], w)
	if i < 0 {
		return
	}
	p.kinds[w.kind] = slices.Delete(p.kinds[w.kind], i, i+1)
	if w.kind == watchRecursive {
		c.watches.recursive--
	}
	// A request for the same path that is under way may set a watch that this one would remove.
	if !p.empty() || c.err != nil {
		return
	}
	delete(c.watches.paths, w.path)
	r := newCall(proto.OpRemoveWatches, 8+len(w.path))
	r.frame = proto.PathMode{Path: w.path, Mode: anyWatch}.Append(r.frame)
	r.done = make(chan struct{})
	if c.conn != nil && !c.watches.stay { // another server will not learn of the watch
		c.enqueueLocked(r)
	}
}

// anyWatch is the mode of removeWatches for all watches of a path (Watcher.WatcherType).
const anyWatch int32 = 3

// AddWatch reports all changes of a znode: that it was created, changed or deleted, or that a child was created or deleted.
// If recursive is set, it reports that path or any znode below it was created, changed or deleted.
func (c *Client) AddWatch(ctx context.Context, path string, recursive bool) (*Watch, error) {
	mode, kind := proto.WatchPersistent, watchPersistent
	if recursive {
		mode, kind = proto.WatchPersistentRecursive, watchRecursive
	}
	r, err := c.pathCall(proto.OpAddWatch, path)
	if err == nil {
		r.frame = jute.AppendInt(r.frame, mode)
		r.setWatch(c, kind)
		_, err = c.do(ctx, r)
	}
	if err != nil {
		return nil, wrap("watch", path, err)
	}
	return r.watch, nil
}

// setWatch lets the call set a watch.
func (r *call) setWatch(c *Client, kind watchKind) {
	r.watch = newWatch(c, r.on, kind)
}
