package trees

import (
	"bufio"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/past"
	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/server/proto"
	"github.com/zkctl/zkctl/pkg/server/tree"
	"github.com/zkctl/zkctl/pkg/shell/command"
)

// A story is a list of changes, each with a zxid of its own, from 1 on.
type story struct {
	changes []past.Change
	now     time.Duration
}

func (s *story) add(session past.Zxid, op past.Op, path string) *past.Change {
	c := past.Change{Time: time.Unix(1e9, 0).Add(s.now), Zxid: past.Zxid(len(s.changes) + 1), Session: session, Op: op, Path: path}
	if op != past.Create {
		c.Old = &past.Znode{}
	}
	if op != past.Delete {
		c.New = &past.Znode{}
	}
	s.changes = append(s.changes, c)
	return &s.changes[len(s.changes)-1]
}

func (s *story) deleteAll(session past.Zxid, root string, children int) {
	for i := range children {
		s.add(session, past.Delete, fmt.Sprintf("%s/z%d", root, i))
	}
	s.add(session, past.Delete, root)
}

// printed returns the operations and paths in the table of a story, and the commands that it advises.
func (s *story) printed(t *testing.T, table logTable, cut cutoff) (rows, advice []string) {
	t.Helper()
	var b strings.Builder
	table.out, table.origin = printer{Writer: bufio.NewWriter(&b), terminal: true}, func(past.Zxid) command.Origin { return command.Origin{} }
	for _, c := range s.changes {
		testutil.Must(t, table.add(c))
	}
	testutil.Must(t, table.end())
	table.advise(table.out, command.Args{Options: map[string]string{"R": ""}}, nil, cut)
	testutil.Must(t, table.out.Flush())
	for _, m := range regexp.MustCompile(`(?m)  (create|delete|setData) +(.*?)(, in .*)?$|^    (.*)`).FindAllStringSubmatch(b.String(), -1) {
		rows = append(rows, strings.TrimSpace(m[1]+" "+m[2]+m[4]))
	}
	return rows, regexp.MustCompile(`restore .* --undo .*|before --since|before the oldest files`).FindAllString(b.String(), -1)
}

func TestLogTable(t *testing.T) {
	for name, tc := range map[string]struct {
		tell         func(*story)
		table        logTable
		cut          cutoff
		rows, advice []string
	}{
		"another session writes during the deletes": {
			tell: func(s *story) {
				s.add(2, past.SetData, "/b")
				s.deleteAll(1, "/a/x", 30)
				s.add(2, past.SetData, "/b")
				s.deleteAll(1, "/a", 30)
			},
			rows:   []string{"setData /b (0B -> 0B, version 0)", "delete /a (62 znodes at and below it", "setData /b (0B -> 0B, version 0)"},
			advice: []string{"restore /a --undo 0x2-0x40", "restore /b --undo 0x21"},
		},
		"two commands of one shell": {
			tell:   func(s *story) { s.deleteAll(1, "/a", 20); s.now += 2 * time.Second; s.deleteAll(1, "/a b", 20) },
			rows:   []string{"delete /a (21 znodes at and below it", "delete /a b (21 znodes at and below it"},
			advice: []string{"restore '/a b' --undo 0x16-0x2a", "restore /a --undo 0x1-0x15"},
		},
		"the servers pause": {
			tell: func(s *story) {
				s.add(1, past.Delete, "/a/x")
				s.add(1, past.Delete, "/a/y")
				s.now += 9 * time.Second
				s.deleteAll(1, "/a", 20)
			},
			rows:   []string{"delete /a (23 znodes at and below it"},
			advice: []string{"restore /a --undo 0x1-0x17"},
		},
		"few deletes": {
			tell: func(s *story) { s.deleteAll(1, "/a", 1) }, cut: cutoff{time: time.Unix(1e9, 0)},
			rows: []string{"delete /a/z0 (0B)", "delete /a (0B)"}, advice: []string{"restore /a --undo 0x1-0x2", "before --since"},
		},
		"deletes at the start of the files": {
			tell: func(s *story) { s.deleteAll(1, "/a", 1) }, cut: cutoff{time.Unix(1e9, 0), true},
			rows: []string{"delete /a/z0 (0B)", "delete /a (0B)"}, advice: []string{"restore /a --undo 0x1-0x2", "before the oldest files"},
		},
		"ephemerals cannot be restored": {
			tell: func(s *story) {
				s.add(1, past.Delete, "/lock").Old.Kind = tree.Ephemeral
				s.add(0, past.Delete, "/box").Type = proto.OpDeleteContainer
			},
			rows: []string{"delete /lock (0B, ephemeral)", "delete /box (0B, expired)"},
		},
		"steps of a counter": {
			tell: func(s *story) {
				for range 15 {
					s.add(1, past.Create, "/q/"+stepName)
					s.add(1, past.Delete, "/q/"+stepName)
				}
			},
			rows: []string{"create /q (15 steps that raise counters of sequential znodes"},
		},
		"values": {
			tell: func(s *story) {
				s.add(1, past.Create, "/a\u202e").New.Data = []byte("x")
				c := s.add(1, past.SetData, "/b")
				c.Old.Data, c.New.Data = []byte("a\nb\n"), []byte("a\nc\n")
				s.add(1, past.SetData, "/c").New.Data = []byte("\x1b")
			},
			table: logTable{diff: true}, advice: []string{"restore /c --undo 0x3"},
			rows: []string{
				`create /a\u202e (1B)`, "+x", "setData /b (4B -> 4B, version 0)", "a", "-b", "+c",
				"setData /c (0B -> 1B, version 0)", "0B, sha256 e3b0c44298fc -> 1B, sha256 77adfc95029e",
			},
		},
	} {
		t.Run(name, func(t *testing.T) {
			var s story
			tc.tell(&s)
			if rows, advice := s.printed(t, tc.table, tc.cut); !slices.Equal(rows, tc.rows) || !slices.Equal(advice, tc.advice) {
				t.Errorf("got %q and %q, want %q and %q", rows, advice, tc.rows, tc.advice)
			}
		})
	}
}

// The advice is the same whether the deletes are folded, listed, or printed as JSON.
func TestLogAdvisesOnTheLargestDeletes(t *testing.T) {
	var s story
	for i, children := range []int{0, 2 * alignedRows, 0, 30, 0} {
		s.deleteAll(past.Zxid(i+1), fmt.Sprint("/t", i), children)
	}
	want := []string{"restore /t1 --undo 0x2-0x3ea", "restore /t3 --undo 0x3ec-0x40a", "restore /t4 --undo 0x40b"}
	for lines, table := range map[int]logTable{5: {}, len(s.changes): {all: true}, 0: {hidden: true}} {
		if rows, advice := s.printed(t, table, cutoff{}); len(rows) != lines || !slices.Equal(advice, want) {
			t.Errorf("%d lines and %q, want %d and %q", len(rows), advice, lines, want)
		}
	}
}

func TestLogFindsAllAttemptsAmongCleanup(t *testing.T) {
	var s story
	for range 4 { // 0x1 to 0x100
		for i := range 63 {
			s.add(1, past.Delete, fmt.Sprint("/t/log/", i)).InMulti = true
		}
		s.add(1, past.Create, "/t/log/new")
	}
	s.deleteAll(2, "/t/obsolete", 1)
	s.add(3, past.Delete, "/t/a/x")
	s.add(3, past.NotEmpty, "")
	s.now += time.Minute
	s.add(4, past.Delete, "/t/queue/consumed")
	s.deleteAll(5, "/t/a", 1)
	s.now += 2 * time.Second
	s.add(1, past.Create, "/t/late")
	s.add(5, past.NotEmpty, "")
	s.deleteAll(6, "/t", 1)
	want := []string{"restore /t --undo 0x103,0x106-0x107,0x10a-0x10b", "restore /t/obsolete --undo 0x101-0x102", "restore /t/queue/consumed --undo 0x105"}
	if _, advice := s.printed(t, logTable{}, cutoff{}); !slices.Equal(advice, want) {
		t.Errorf("got %q, want %q", advice, want)
	}
}
