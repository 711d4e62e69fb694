package client

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/target"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/ui"
	"github.com/zkctl/zkctl/pkg/recipes"
)

// QueueReport is an element of what lock ls and elect who print with -o json and -o yaml, a list in the order in which the requests get
// the lock.
type QueueReport struct {
	Holds   bool   `json:"holds"`
	Shared  bool   `json:"shared"`
	Ahead   int    `json:"ahead"` // requests that must end before this one gets the lock
	Host    string `json:"host,omitempty"`
	PID     int    `json:"pid,omitempty"`
	User    string `json:"user,omitempty"`
	Command string `json:"command,omitempty"`
	// Data is what another client has written, such as the identifier of a kazoo lock.
	Data    string    `json:"data,omitempty"`
	Since   time.Time `json:"since"` // when it asked for the lock, by the clock of the leader
	Session string    `json:"session"`
	Znode   string    `json:"znode"`
	Token   int64     `json:"token"`
	// Unknown is set for a znode of a recipe that zkctl does not know. These come last, and their owners may hold the lock.
	Unknown bool `json:"unknown,omitempty"`
}

// showQueue prints who holds a lock and who waits for it.
func showQueue(c *cli.Context, what string, f *target.ClientFlags, env cmdutil.Environment, format ui.Output) error {
	if len(cmdutil.CommandOf(c.Context)) > 0 || c.NArg() != 2 {
		return cmdutil.Usagef("%s takes one path", what)
	}
	path := c.Args().Get(1)
	if err := checkNode(what, path); err != nil {
		return err
	}
	session, err := f.Open(c.Context, env, 0, nil)
	if err != nil {
		return target.ClientStatus(c.Context, err)
	}
	defer session.Close()
	ctx, cancel := context.WithTimeout(c.Context, f.Targets.Timeout)
	defer cancel()
	list, err := recipes.Queue(ctx, session, path)
	if err != nil {
		return target.ClientStatus(c.Context, err)
	}
	unknown, err := recipes.Unknown(ctx, session, path)
	if err != nil {
		return target.ClientStatus(c.Context, err)
	}
	out := make([]QueueReport, len(list)+len(unknown))
	for i, r := range slices.Concat(list, unknown) {
		if out[i] = newQueueReport(r); i >= len(list) {
			out[i].Holds, out[i].Unknown = false, true
		}
	}
	return format.Print(env.Stdout, out, func(w io.Writer) error { return printQueue(w, ui.ScreenOf(env), out) })
}

func newQueueReport(r recipes.Request) QueueReport {
	out := QueueReport{Holds: r.Ahead == 0, Shared: r.Shared, Ahead: r.Ahead, Since: r.Since.UTC(), Session: fmt.Sprintf("0x%x", r.Session), Znode: r.Node, Token: r.Token}
	var h Holder
	if json.Unmarshal(r.Data, &h) == nil && h.Host != "" {
		out.Host, out.PID, out.User, out.Command = h.Host, h.PID, h.User, h.Command
	} else {
		out.Data = string(r.Data)
	}
	return out
}

func printQueue(w io.Writer, to ui.Screen, list []QueueReport) error {
	if len(list) == 0 {
		_, err := fmt.Fprintln(w, "free")
		return err
	}
	t := &ui.Table{Columns: []ui.Column{{Title: "STATE"}, {Title: "SINCE", Right: true}, {Title: "HOST"}, {Title: "PID", Right: true}, {Title: "USER", Drop: 1}, {Title: "COMMAND"}}}
	for _, r := range list {
		state, tone := fmt.Sprintf("waits for %d", r.Ahead), ui.ToneNone
		if r.Holds {
			state, tone = "holds", ui.ToneGood
		}
		if r.Shared {
			state += ", shared"
		}
		what := cmp.Or(r.Command, r.Data)
		if r.Unknown {
			state, what = "unknown recipe", strings.TrimSpace(path.Base(r.Znode)+" "+what)
		}
		pid := ""
		if r.PID != 0 {
			pid = strconv.Itoa(r.PID)
		}
		t.Add(tone, state, ui.Age(r.Since), ui.PlainText(r.Host), pid, ui.PlainText(r.User), ui.PlainText(what))
	}
	_, err := t.Write(w, to)
	return err
}
