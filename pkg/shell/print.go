package shell

import (
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/zkctl/zkctl/internal/jsontext"
	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/pkg/plaintext"
	"github.com/zkctl/zkctl/pkg/shell/command"
)

// Stat describes a znode in JSON. The names are those of ZooKeeper's API.
type Stat struct {
	Czxid          string    `json:"czxid"` // of the transaction that created it, in hexadecimal
	Mzxid          string    `json:"mzxid"` // of the last change of its data
	Pzxid          string    `json:"pzxid"` // of the last change of its list of children
	Ctime          time.Time `json:"ctime"`
	Mtime          time.Time `json:"mtime"`
	Version        int32     `json:"version"`
	Cversion       int32     `json:"cversion"`
	Aversion       int32     `json:"aversion"`
	EphemeralOwner string    `json:"ephemeral_owner,omitempty"` // the session, in hexadecimal; absent if it is not ephemeral
	DataLength     int32     `json:"data_length"`
	NumChildren    int32     `json:"num_children"`
}

func newStat(s client.Stat) *Stat {
	out := &Stat{
		Czxid: hexID(s.Czxid), Mzxid: hexID(s.Mzxid), Pzxid: hexID(s.Pzxid), Ctime: s.Created().UTC(), Mtime: s.Modified().UTC(),
		Version: s.Version, Cversion: s.Cversion, Aversion: s.Aversion, DataLength: s.DataLength, NumChildren: s.NumChildren,
	}
	if s.EphemeralOwner != 0 {
		out.EphemeralOwner = hexID(s.EphemeralOwner)
	}
	return out
}

func hexID(n int64) string { return fmt.Sprintf("0x%x", uint64(n)) }

// javaTime is the layout in which zkCli.sh prints times, in the local time zone.
const javaTime = "Mon Jan 02 15:04:05 MST 2006"

// printStat prints the lines of zkCli.sh.
func printStat(w io.Writer, s client.Stat) error {
	_, err := fmt.Fprintf(w, "cZxid = 0x%x\nctime = %s\nmZxid = 0x%x\nmtime = %s\npZxid = 0x%x\ncversion = %d\ndataVersion = %d\n"+
		"aclVersion = %d\nephemeralOwner = 0x%x\ndataLength = %d\nnumChildren = %d\n",
		uint64(s.Czxid), s.Created().Local().Format(javaTime), uint64(s.Mzxid), s.Modified().Local().Format(javaTime), uint64(s.Pzxid),
		s.Cversion, s.Version, s.Aversion, uint64(s.EphemeralOwner), s.DataLength, s.NumChildren)
	return err
}

// shown is text for the output of a session. It has no control characters if that is a terminal.
func shown(s *command.Session, text string) string {
	if s.Terminal {
		return plaintext.Of(text)
	}
	return text
}

// list is a list as zkCli.sh prints it: [a, b].
func list(s *command.Session, words []string) string {
	return "[" + shown(s, strings.Join(words, ", ")) + "]"
}

// Event is the output of a watch as JSON.
type Event struct {
	Type string `json:"type"` // as in ZooKeeper's API, such as NodeDataChanged; Reconnected if changes may have been missed
	Path string `json:"path"`
}

func newEvent(e client.Event) Event {
	name := map[client.EventType]string{
		client.EventCreated: "NodeCreated", client.EventDeleted: "NodeDeleted", client.EventDataChanged: "NodeDataChanged",
		client.EventChildrenChanged: "NodeChildrenChanged", client.EventReconnected: "Reconnected",
	}[e.Type]
	return Event{name, e.Path}
}

// eventLine describes an event as zkCli.sh does.
func eventLine(e client.Event) string {
	if e.Type == client.EventReconnected {
		return "reconnected: changes of " + plaintext.Of(e.Path) + " in the meantime were not reported"
	}
	return "WatchedEvent state:SyncConnected type:" + newEvent(e).Type + " path:" + plaintext.Of(e.Path)
}

// PrintEvents prints the events of a watch until it ends.
func PrintEvents(ctx context.Context, s *command.Session, w *client.Watch) error {
	for {
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case e, more := <-w.Events():
			var err error
			switch {
			case !more:
				return w.Err()
			case s.JSON:
				err = jsontext.Print(s.Out, newEvent(e))
			default:
				_, err = fmt.Fprintln(s.Out, eventLine(e))
			}
			if err != nil {
				return err
			}
		}
	}
}
