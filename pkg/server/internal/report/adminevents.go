package report

import (
	"fmt"
	"strconv"
	"time"

	"github.com/zkctl/zkctl/pkg/server/admin"
	"github.com/zkctl/zkctl/pkg/server/events"
)

// defaultEvents is how many events the command events shows without limit.
const defaultEvents = 100

// events lists what happened to this server, oldest first: since=1h, or since=2026-01-31T15:04:05Z, selects a time, and
// limit the last ones. Apache has no such command.
func (a *adminServer) events(r admin.Request) admin.Response {
	from, limit := time.Time{}, defaultEvents
	var err error
	if text := r.Query.Get("since"); text != "" {
		if from, err = events.ParseSince(text, time.Now().UTC()); err != nil {
			return admin.Response{Error: "since=" + err.Error()}
		}
	}
	if text := r.Query.Get("limit"); text != "" {
		if limit, err = strconv.Atoi(text); err != nil || limit < 1 {
			return admin.Response{Error: fmt.Sprintf("limit=%q: not a number from 1", text)}
		}
	}
	all, err := a.w.s.Events.List()
	if err != nil {
		return admin.Response{Error: err.Error()}
	}
	list := []admin.Object{}
	for _, e := range events.Since(all, from, limit) {
		list = append(list, eventObject(e))
	}
	return admin.Response{Data: admin.Object{{Name: "events", Value: list}}}
}

// eventObject has the fields of the event's line in the record.
func eventObject(e events.Event) admin.Object {
	o := admin.Object{{Name: "time", Value: e.Time.Format(time.RFC3339Nano)}, {Name: "kind", Value: string(e.Kind)}, {Name: "text", Value: e.Text}}
	for _, f := range []admin.Member{{Name: "cause", Value: e.Cause}, {Name: "code", Value: e.Code}, {Name: "version", Value: e.Version}, {Name: "boot", Value: e.Boot}} {
		if f.Value != "" {
			o = append(o, f)
		}
	}
	for _, f := range []admin.Member{
		{Name: "leader", Value: e.Leader}, {Name: "former_leader", Value: e.Former}, {Name: "epoch", Value: e.Epoch},
		{Name: "ms", Value: e.Millis}, {Name: "count", Value: e.Count}, {Name: "of", Value: e.Of}, {Name: "bytes", Value: e.Bytes},
	} {
		if f.Value != int64(0) {
			o = append(o, f)
		}
	}
	if len(e.Members) > 0 {
		o.Add("members", e.Members)
	}
	return o
}
