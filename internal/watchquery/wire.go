package watchquery

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"iter"
	"net/url"
	"strconv"
	"strings"
)

const (
	// Word is the four-letter word for a query, which follows it as one line.
	Word = "wchq"
	// Command is the AdminServer's command.
	Command = "watch_query"
	// MaxLength is the most bytes of an encoded query.
	MaxLength = 256 << 10
	// maxTop limits the rows that a server keeps in order to sort them. With a greater Top, it sends all.
	maxTop = 10_000
)

// Encode returns the query as the parameters of a URL.
func (q Query) Encode() string {
	v := make(url.Values)
	add := func(given bool, key, value string) {
		if given {
			v.Set(key, value)
		}
	}
	add(q.Path != "", "path", q.Path)
	add(q.From != "", "from", q.From)
	add(q.Session != 0, "session", fmt.Sprintf("%#x", q.Session))
	add(q.Count, "count", "true")
	add(q.BySession, "by", "session")
	add(q.Top > 0 && q.Top <= maxTop, "top", strconv.Itoa(q.Top))
	return v.Encode()
}

// Decode is the reverse of [Query.Encode].
func Decode(text string) (q Query, err error) {
	v, err := url.ParseQuery(text)
	if err != nil {
		return q, err
	}
	for key := range v {
		value, ok := v.Get(key), true
		switch key {
		case "path":
			q.Path, ok = value, strings.HasPrefix(value, "/")
		case "from":
			q.From = value
			_, err = From(value)
		case "session":
			q.Session, err = strconv.ParseUint(value, 0, 64)
		case "count":
			q.Count, err = strconv.ParseBool(value)
		case "by":
			q.BySession, ok = value == "session", value == "session" || value == "path"
		case "top":
			q.Top, err = strconv.Atoi(value)
			ok = q.Top > 0 && q.Top <= maxTop
		default:
			ok = false
		}
		if err != nil || !ok {
			return q, fmt.Errorf("%q is not one of path=/ZNODE, from=ADDRESS, session=0xID, count=true, by=session and top=1..%d", key+"="+value, maxTop)
		}
	}
	return q, nil
}

// The answer to the word has a line for each row: count, session, address, kind and path, separated by tabs. The last line
// has the totals, or an error. If watches are hidden, the line before it says so.
const (
	totalsLine  = "total: %d rows, %d watches\n"
	hiddenLine  = "hidden: %d watches on znodes that the caller may not read\n"
	errorPrefix = "error: "
)

// Write runs the query and writes the answer to the word.
func (q Query) Write(w io.Writer, watches iter.Seq[Row]) (err error) {
	var b []byte
	t := q.Run(watches, func(r Row) bool {
		b = append(strconv.AppendInt(b[:0], int64(r.Count), 10), "\t0x"...)
		b = strconv.AppendUint(b, uint64(r.Session), 16)
		for _, field := range [...]string{r.Address, r.Kind, r.Path} {
			b = append(append(b, '\t'), escape(field)...)
		}
		b = append(b, '\n')
		_, err = w.Write(b)
		return err == nil
	})
	if err == nil && t.Hidden > 0 {
		_, err = fmt.Fprintf(w, hiddenLine, t.Hidden)
	}
	if err == nil {
		_, err = fmt.Fprintf(w, totalsLine, t.Rows, t.Watches)
	}
	return err
}

// escape keeps a field on its line. A client can watch a path that no znode can have.
func escape(field string) string { return strings.ReplaceAll(field, "\n", `\n`) }

// WriteError writes the answer to a query that is not valid.
func WriteError(w io.Writer, err error) error {
	_, err = io.WriteString(w, errorPrefix+escape(err.Error())+"\n")
	return err
}

// Hides reports whether an answer to the word says that watches are hidden.
func Hides(answer []byte) bool {
	start, _, _ := strings.Cut(hiddenLine, "%")
	return bytes.HasPrefix(answer, []byte(start)) || bytes.Contains(answer, []byte("\n"+start))
}

// Parse reads the answer to the word.
func Parse(answer string) (r Result, err error) {
	if reason, ok := strings.CutPrefix(answer, errorPrefix); ok {
		return r, errors.New(strings.TrimSpace(reason))
	}
	end := strings.LastIndexByte(strings.TrimSuffix(answer, "\n"), '\n') + 1
	if _, err := fmt.Sscanf(answer[end:], totalsLine, &r.Totals.Rows, &r.Totals.Watches); err != nil {
		return Result{}, fmt.Errorf("the answer was cut after %d bytes", len(answer))
	}
	before := strings.LastIndexByte(answer[:max(end-1, 0)], '\n') + 1
	if _, err := fmt.Sscanf(answer[before:end], hiddenLine, &r.Totals.Hidden); err == nil {
		end = before
	}
	r.Rows = make([]Row, 0, strings.Count(answer, "\n"))
	for line := range strings.Lines(answer[:end]) {
		var row Row
		count, rest, _ := strings.Cut(strings.TrimSuffix(line, "\n"), "\t")
		session, rest, _ := strings.Cut(rest, "\t")
		row.Address, rest, _ = strings.Cut(rest, "\t")
		var whole bool
		row.Kind, row.Path, whole = strings.Cut(rest, "\t")
		id, err1 := strconv.ParseUint(session, 0, 64)
		n, err2 := strconv.Atoi(count)
		if !whole || err1 != nil || err2 != nil {
			return Result{}, fmt.Errorf("the line %.80q is not a row", line)
		}
		row.Count, row.Session = n, int64(id)
		r.Rows = append(r.Rows, row)
	}
	return r, nil
}
