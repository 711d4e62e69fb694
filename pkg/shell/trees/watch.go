package trees

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"time"

	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/internal/jsontext"
	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/pkg/plaintext"
	"github.com/zkctl/zkctl/pkg/shell/command"
)

func watchCommand() command.Command {
	return command.Command{
		Name: "watch", Args: "PATH", Usage: "print each change of a znode, or of a whole tree",
		Help: "Prints a line for each change until you stop it: when the znode is created, changed or deleted, and when a " +
			"child is created or deleted. With -R, it prints the changes of everything at and below PATH; this needs " +
			"servers of version 3.6 or newer. After a lost connection, a line says that changes may be missing.",
		Example: "watch -R -v /app",
		JSON:    []any{eventLine{}},
		Options: []command.Option{{Name: "R", Usage: "watch everything below PATH, too"}, {Name: "v", Usage: "show the new data"}},
		MinArgs: 1, MaxArgs: 1,
		Patient: true,
		Run:     onZnode(runWatch),
	}
}

// eventLine is an event for programs.
type eventLine struct {
	Time   time.Time `json:"time"`
	Event  string    `json:"event"` // created, deleted, data changed, children changed or reconnected
	Path   string    `json:"path"`
	Zxid   string    `json:"zxid,omitempty"`
	Data   *string   `json:"data,omitempty"`
	Base64 *string   `json:"base64,omitempty"`
}

// A watcher prints events.
type watcher struct {
	s         *command.Session
	c         *client.Client
	path      string
	recursive bool
	data      bool
}

func runWatch(ctx context.Context, s *command.Session, a command.Args, root string) error {
	w := &watcher{s: s, c: s.Client, path: root, recursive: a.Has("R"), data: a.Has("v")}
	if _, err := w.c.Stat(ctx, root); errors.Is(err, client.ErrNoNode) {
		fmt.Fprintf(s.Err, "%s does not exist yet\n", root)
	} else if err != nil {
		return err
	}
	for {
		err := w.follow(ctx)
		if w.c != s.Client {
			_ = w.c.Close()
		}
		if cause := context.Cause(ctx); errors.Is(cause, context.Canceled) {
			return nil // the user has seen enough
		} else if cause != nil {
			return cause
		}
		if !errors.Is(err, client.ErrSessionExpired) || s.Open == nil {
			return err
		}
		if w.c, err = s.Open(ctx, ""); err != nil {
			return fmt.Errorf("the session expired, and there is no new one: %w", err)
		}
		if err := w.print(ctx, client.Event{Type: client.EventReconnected, Path: root}); err != nil {
			return err
		}
	}
}

// follow prints events until the session or ctx ends.
func (w *watcher) follow(ctx context.Context) error {
	watch, err := w.c.AddWatch(ctx, w.path, w.recursive)
	if errors.Is(err, client.ErrUnimplemented) {
		if w.recursive {
			return fmt.Errorf("%w: -R needs servers of version 3.6 or newer", err)
		}
		return w.followOnce(ctx)
	}
	if err != nil {
		return err
	}
	defer watch.Close()
	for {
		select {
		case <-ctx.Done():
			return nil
		case e, more := <-watch.Events():
			if !more {
				return watch.Err()
			}
			if err := w.print(ctx, e); err != nil {
				return err
			}
		}
	}
}

// followOnce does the same with watches that report only one change. Several changes in quick succession may be one event.
func (w *watcher) followOnce(ctx context.Context) error {
	var own, kids *client.Watch
	var events []client.Event // printed when the watches are set again, so that a reaction to them is seen
	defer func() {
		for _, watch := range []*client.Watch{own, kids} {
			if watch != nil {
				watch.Close()
			}
		}
	}()
	for {
		var err error
		if own == nil {
			if _, own, err = w.c.StatW(ctx, w.path); err != nil && !errors.Is(err, client.ErrNoNode) {
				return cmp.Or(w.printAll(ctx, events), err)
			}
		}
		var children <-chan client.Event
		if kids == nil {
			if _, _, kids, err = w.c.ChildrenW(ctx, w.path); err != nil && !errors.Is(err, client.ErrNoNode) {
				return cmp.Or(w.printAll(ctx, events), err)
			}
		}
		if kids != nil {
			children = kids.Events()
		}
		if err := w.printAll(ctx, events); err != nil {
			return err
		}
		events = nil
		fromChildren := func(e client.Event) {
			kids = nil
			if e.Type != client.EventDeleted { // the other watch reports this, too
				events = append(events, e)
			}
		}
		select {
		case <-ctx.Done():
			return nil
		case e, more := <-own.Events():
			if !more {
				return own.Err()
			}
			own = nil
			select {
			case earlier, more := <-children: // the server sends it first
				if more {
					fromChildren(earlier)
				}
			default:
			}
			events = append(events, e)
		case e, more := <-children:
			if !more {
				return kids.Err()
			}
			fromChildren(e)
		}
	}
}

func (w *watcher) printAll(ctx context.Context, events []client.Event) error {
	for _, e := range events {
		if err := w.print(ctx, e); err != nil {
			return err
		}
	}
	return nil
}

func (w *watcher) print(ctx context.Context, e client.Event) error {
	line := eventLine{Time: time.Now(), Event: e.Type.String(), Path: e.Path}
	if e.Zxid != 0 {
		line.Zxid = fmt.Sprintf("%#x", uint64(e.Zxid))
	}
	var data []byte
	if w.data && (e.Type == client.EventCreated || e.Type == client.EventDataChanged) {
		var err error
		data, _, err = w.c.Get(ctx, e.Path)
		if err != nil && !errors.Is(err, client.ErrNoNode) && !errors.Is(err, client.ErrNoAuth) {
			return err
		}
	}
	if w.s.JSON {
		if data != nil {
			text := string(data)
			line.Data = &text
			if !isText(data) {
				text, line.Data, line.Base64 = base64.StdEncoding.EncodeToString(data), nil, &text
			}
		}
		return jsontext.Encoder(w.s.Out).Encode(line)
	}
	out := newPrinter(w.s)
	fmt.Fprintf(out, "%s %s %s", humanize.Time(line.Time), line.Event, out.text(e.Path))
	if data != nil {
		fmt.Fprintf(out, ": %s", plaintext.Of(string(data))) // without newlines
	}
	if e.Type == client.EventReconnected {
		fmt.Fprint(out, ": changes since the connection was lost may be missing")
	}
	fmt.Fprintln(out)
	return out.Flush()
}
