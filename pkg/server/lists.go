package server

import (
	"bufio"
	"errors"
	"io"
	"iter"
	"net/http"
	"strconv"
	"strings"

	"github.com/zkctl/zkctl/internal/watchquery"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/server/admin"
	"github.com/zkctl/zkctl/pkg/server/tree"
	"github.com/zkctl/zkctl/pkg/server/watch"
)

// The lists of watches and ephemerals can have millions of entries. The words and commands in this file write them while
// they read them, and hold no lock while they write.

// longAnswer implements front.Config.LongWord.
func (w *words) longAnswer(word string, more io.Reader) func(io.Writer) error {
	var write func(io.Writer) error
	allowed := w.allows(word)
	switch word {
	case fourletter.Wchc:
		write = w.writeWchc
	case fourletter.Wchp:
		write = w.writeWchp
	case fourletter.Dump:
		write = func(out io.Writer) error {
			a := w.dump()
			sessions, paths := w.owners()
			return a.WriteWith(out, sessions, paths)
		}
	case watchquery.Word:
		q, err := readQuery(more)
		// Counts by session only combine what cons and wchs tell.
		allowed = allowed || err == nil && !q.ShowsPaths() && w.allows(fourletter.Cons) && w.allows(fourletter.Wchs)
		write = func(out io.Writer) error {
			if err != nil {
				return watchquery.WriteError(out, err)
			}
			return q.Write(out, w.watchRows)
		}
	}
	refuse := func(text string) func(io.Writer) error {
		return func(out io.Writer) error { _, err := io.WriteString(out, text); return err }
	}
	switch {
	case write == nil:
		return nil
	case !allowed:
		write = refuse(fourletter.NotWhitelistedAnswer(word))
	case !w.s.pipeline.Serving():
		write = refuse(fourletter.NotServingAnswer)
	}
	stats := w.s.pipeline.Stats()
	stats.Received.Add(1)
	stats.Sent.Add(1)
	return write
}

// readQuery reads the line after the word of a watch query.
func readQuery(more io.Reader) (watchquery.Query, error) {
	line, err := bufio.NewReader(io.LimitReader(more, watchquery.MaxLength)).ReadString('\n')
	if err != nil {
		return watchquery.Query{}, errors.New("a query and a newline must follow the word, as in: wchq count=true&by=session&top=10")
	}
	return watchquery.Decode(strings.TrimSpace(line))
}

// watchRows yields all watches of this server.
func (w *words) watchRows(yield func(watchquery.Row) bool) {
	kinds := [...]string{watch.KindData: "data", watch.KindChildren: "children", watch.KindPersistent: "persistent", watch.KindPersistentRecursive: "recursive"}
	for x := range w.s.pipeline.Watches() {
		if !yield(watchquery.Row{Session: x.Session, Address: x.Remote, Path: x.Path, Kind: kinds[x.Kind]}) {
			return
		}
	}
}

func (w *words) writeWchc(out io.Writer) error {
	b := bufio.NewWriter(out)
	for id, paths := range w.s.pipeline.WatchesBySession() {
		if err := writeLine(b, "", fourletter.SessionID(id).String()); err != nil {
			return err
		}
		for _, path := range paths {
			_ = writeLine(b, "\t", path) // the next call returns the same error
		}
	}
	return errors.Join(writeLine(b, "", ""), b.Flush())
}

func (w *words) writeWchp(out io.Writer) error {
	b := bufio.NewWriter(out)
	var number []byte
	for path, ids := range w.s.pipeline.WatchesByPath() {
		if err := writeLine(b, "", path); err != nil {
			return err
		}
		for _, id := range ids {
			number = append(strconv.AppendUint(append(number[:0], "\t0x"...), uint64(id), 16), '\n')
			_, _ = b.Write(number) // the next call returns the same error
		}
	}
	return errors.Join(writeLine(b, "", ""), b.Flush())
}

func writeLine(b *bufio.Writer, indent, text string) error {
	_, _ = b.WriteString(indent) // WriteByte returns the same error
	_, _ = b.WriteString(text)
	return b.WriteByte('\n')
}

// owners returns the sessions with ephemerals, and a function for the paths of each.
func (w *words) owners() (sessions []int64, paths func(int64) iter.Seq[string]) {
	w.s.pipeline.View(func(t *tree.Tree) { sessions, paths = t.Owners() })
	return sessions, paths
}

func (a *adminServer) dump() admin.Object {
	expiry := admin.Object{}
	buckets, _ := a.w.s.pipeline.ExpiryBuckets()
	local, _ := a.w.s.pipeline.LocalExpiryBuckets()
	for _, b := range append(buckets, local...) {
		expiry.Add(strconv.FormatInt(b.At, 10), b.IDs)
	}
	var owners iter.Seq[admin.Member] = func(yield func(admin.Member) bool) {
		sessions, paths := a.w.owners()
		for _, id := range sessions {
			if !yield(admin.Member{Name: strconv.FormatInt(id, 10), Value: paths(id)}) {
				return
			}
		}
	}
	return admin.Object{{Name: "expiry_time_to_session_ids", Value: expiry}, {Name: "session_id_to_ephemeral_paths", Value: owners}}
}

func (a *adminServer) watches() admin.Object {
	var sessions iter.Seq[admin.Member] = func(yield func(admin.Member) bool) {
		for id, paths := range a.w.s.pipeline.WatchesBySession() {
			if !yield(admin.Member{Name: strconv.FormatInt(id, 10), Value: paths}) {
				return
			}
		}
	}
	return admin.Object{{Name: "session_id_to_watched_paths", Value: sessions}}
}

func (a *adminServer) watchesByPath() admin.Object {
	var paths iter.Seq[admin.Member] = func(yield func(admin.Member) bool) {
		var path string
		var ids []int64
		for path, ids = range a.w.s.pipeline.WatchesByPath() {
			if !yield(admin.Member{Name: path, Value: &ids}) {
				return
			}
		}
	}
	return admin.Object{{Name: "path_to_session_ids", Value: paths}}
}

// watchQuery filters and counts the watches. Apache has no such command.
func (a *adminServer) watchQuery(r admin.Request) admin.Response {
	q, err := watchquery.Decode(r.Query.Encode())
	if err != nil {
		return admin.Response{Status: http.StatusBadRequest, Error: err.Error()}
	}
	var t watchquery.Totals
	var rows iter.Seq[admin.Object] = func(yield func(admin.Object) bool) {
		var x watchquery.Row
		var count int64
		row := admin.Object{
			{Name: "count", Value: &count}, {Name: "path", Value: &x.Path}, {Name: "session_id", Value: &x.Session},
			{Name: "address", Value: &x.Address}, {Name: "kind", Value: &x.Kind},
		}
		t = q.Run(a.w.watchRows, func(next watchquery.Row) bool {
			x, count = next, int64(next.Count)
			return yield(row)
		})
	}
	var totals iter.Seq[admin.Member] = func(yield func(admin.Member) bool) { // runs after rows
		_ = yield(admin.Member{Name: "rows", Value: t.Rows}) && yield(admin.Member{Name: "watches", Value: t.Watches})
	}
	return admin.Response{Data: admin.Object{{Name: "rows", Value: rows}, {Name: "totals", Value: totals}}}
}
