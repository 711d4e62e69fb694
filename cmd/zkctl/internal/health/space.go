package health

import (
	"fmt"
	"io"

	"github.com/zkctl/zkctl/internal/humanize"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
)

// freeColumn is the title of the column with the free disk space.
const freeColumn = "FREE"

// space returns the file system of a server that has the least free space; nil if unknown.
func (s *Survey) space(i int) *fourletter.Space {
	m := s.Members[i]
	if m.DataDir == nil || m.DataLogDir != nil && m.DataLogDir.Free < m.DataDir.Free {
		return m.DataLogDir
	}
	return m.DataDir
}

// freeSpace is the entry of a server in the table.
func (s *Survey) freeSpace(i int) string {
	if d := s.space(i); d != nil {
		return humanize.Size(d.Free)
	}
	return ""
}

// leastSpace returns the server with the least free disk space; -1 if none reports it.
func (s *Survey) leastSpace() int {
	least := -1
	for i := range s.Members {
		if d := s.space(i); d != nil && (least < 0 || d.Free < s.space(least).Free) {
			least = i
		}
	}
	return least
}

// writeLeastSpace prints the least free disk space, if there is no room for the column.
func (s *Survey) writeLeastSpace(w io.Writer) {
	i := s.leastSpace()
	d := s.space(i)
	fmt.Fprintf(w, "  least free disk space: %s of %s on %s\n", humanize.Size(d.Free), humanize.Size(d.Total), s.Targets[i].Name)
}
