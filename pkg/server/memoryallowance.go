package server

import (
	"fmt"
	"os"
	"strconv"
	"strings"
)

// An allowanceFile lets a tree grow by a quarter if it was already too large to fit twice when the server got it, as after an
// upgrade or a migration. Near the limit, the server keeps the allowed size in a file. Otherwise each restart would allow another
// quarter.
type allowanceFile struct {
	path string
	kept bool
}

func withQuarter(size int64) int64 { return size + size/4 }

// update sets the allowance of a state. isNew means that the tree was loaded or received since the last call.
func (f *allowanceFile) update(st *memoryState, isNew bool) error {
	grown := withQuarter(st.tree.Live)
	if isNew && !f.kept {
		text, _ := os.ReadFile(f.path) // a missing or damaged file allows the quarter again
		size, err := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64)
		if st.allowance, f.kept = size, err == nil; !f.kept {
			st.allowance = grown
		}
	}
	switch {
	case !f.kept && grown > st.half(fullFrom):
		f.kept = true
		return os.WriteFile(f.path, fmt.Appendln(nil, st.allowance), 0o600)
	case f.kept && grown < st.half(lowFrom):
		st.allowance, f.kept = 0, false
		return os.Remove(f.path)
	}
	return nil
}
