package recipes

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/zkctl/zkctl/internal/zpath"
	"github.com/zkctl/zkctl/pkg/client"
)

// A Member is an entry in a list of members.
type Member struct {
	Name    string
	Data    []byte
	Session int64     // that keeps the entry; 0 if it stays until it is deleted
	Since   time.Time // by the clock of the leader
}

// Members returns the entries below path, sorted by name. If they change while they are read, it starts again, up to 20 times
// for up to 1,000 entries.
func Members(ctx context.Context, c *client.Client, path string) ([]Member, error) {
	for attempt := 1; ; attempt++ {
		names, _, err := c.Children(ctx, path)
		if err != nil {
			return nil, err
		}
		var out []Member
		listed, changed := c.LastZxid(), false
		for _, name := range names {
			data, stat, err := c.Get(ctx, zpath.Child(path, name))
			if err == nil {
				out = append(out, newMember(name, data, stat))
			} else if !errors.Is(err, client.ErrNoNode) {
				return nil, err
			}
			changed = changed || err != nil || stat.Mzxid > listed
		}
		if !changed || attempt == 20 || len(names) > 1000 { // a long list may never be read without a change
			sortMembers(out)
			return out, nil
		}
	}
}

func newMember(name string, data []byte, stat client.Stat) Member {
	return Member{Name: name, Data: data, Session: stat.EphemeralOwner, Since: stat.Created()}
}

func (m Member) same(other Member) bool {
	return m.Name == other.Name && m.Session == other.Session && bytes.Equal(m.Data, other.Data)
}

func sortMembers(list []Member) {
	slices.SortFunc(list, func(a, b Member) int { return cmp.Compare(a.Name, b.Name) })
}

// WatchMembers calls changed with the entries below path, and again after each change of the entries or their data. If path
// does not exist, there are none. It returns the error of changed, or that of the session or ctx when one of them ends.
func WatchMembers(ctx context.Context, c *client.Client, path string, changed func([]Member) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	l := &memberList{c: c, path: path, members: make(map[string]Member), watches: make(map[string]*client.Watch), events: make(chan string)}
	defer func() {
		for _, w := range l.watches {
			w.Close()
		}
	}()
	next, last := "", []Member(nil)
	for first := true; ; first = false {
		if err := l.read(ctx, next); err != nil {
			return err
		}
		list := slices.AppendSeq(make([]Member, 0, len(l.members)), maps.Values(l.members))
		sortMembers(list)
		if first || !slices.EqualFunc(last, list, Member.same) {
			last = slices.Clone(list)
			if err := changed(list); err != nil {
				return err
			}
		}
		select {
		case next = <-l.events:
		case <-c.Done():
			return c.Err()
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// memberList reads only what has changed, as a list can be long.
type memberList struct {
	c       *client.Client
	path    string
	members map[string]Member
	watches map[string]*client.Watch // by name; that of the list itself has the name ""
	events  chan string              // names of what has changed
}

// read reads one member and watches it again, or the list if name is empty.
func (l *memberList) read(ctx context.Context, name string) error {
	if name != "" {
		return l.readMember(ctx, name)
	}
	names, _, w, err := l.c.ChildrenW(ctx, l.path)
	if errors.Is(err, client.ErrNoNode) {
		for known := range l.members {
			l.forget(known)
		}
		if _, w, err = l.c.StatW(ctx, l.path); err == nil { // it was created meanwhile
			w.Close()
			return l.read(ctx, name)
		}
		if errors.Is(err, client.ErrNoNode) {
			err = nil
		}
	}
	if err != nil {
		return err
	}
	l.watch(ctx, "", w)
	for known := range l.members {
		if !slices.Contains(names, known) {
			l.forget(known)
		}
	}
	for _, name := range names {
		if _, ok := l.members[name]; !ok {
			if err := l.readMember(ctx, name); err != nil {
				return err
			}
		}
	}
	return nil
}

func (l *memberList) readMember(ctx context.Context, name string) error {
	data, stat, w, err := l.c.GetW(ctx, zpath.Child(l.path, name))
	if errors.Is(err, client.ErrNoNode) {
		l.forget(name)
		return nil
	}
	if err != nil {
		return err
	}
	l.members[name] = newMember(name, data, stat)
	l.watch(ctx, name, w)
	return nil
}

func (l *memberList) forget(name string) {
	delete(l.members, name)
	if w := l.watches[name]; w != nil {
		w.Close()
		delete(l.watches, name)
	}
}

// watch passes the event of a one-time watch on.
func (l *memberList) watch(ctx context.Context, name string, w *client.Watch) {
	if old := l.watches[name]; old != nil {
		old.Close()
	}
	l.watches[name] = w
	go func() {
		if _, ok := <-w.Events(); !ok {
			return // closed, or the session has ended
		}
		select {
		case l.events <- name:
		case <-ctx.Done():
		}
	}()
}
