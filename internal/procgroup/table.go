package procgroup

import (
	"bytes"
	"os"
	"strconv"
)

// entry describes a process.
type entry struct {
	pid, parent int
	start       uint64 // in ticks since the machine's start
}

// table holds the processes of the machine by the id of their parent.
type table map[int][]entry

// readTable reads /proc. The table is empty if that is missing, or has the ids of another namespace.
func readTable() table {
	t := make(table)
	if self, _ := os.Readlink("/proc/self"); self != strconv.Itoa(os.Getpid()) {
		return t
	}
	names, _ := os.ReadDir("/proc")
	for _, name := range names {
		if pid, err := strconv.Atoi(name.Name()); err == nil {
			if e, ok := readEntry(pid); ok {
				t[e.parent] = append(t[e.parent], e)
			}
		}
	}
	return t
}

func readEntry(pid int) (entry, bool) {
	text, _ := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/stat")
	f := bytes.Fields(text[bytes.LastIndexByte(text, ')')+1:]) // the name of the program may have spaces
	if len(f) < 20 {
		return entry{}, false
	}
	parent, err1 := strconv.Atoi(string(f[1]))
	start, err2 := strconv.ParseUint(string(f[19]), 10, 64)
	return entry{pid, parent, start}, err1 == nil && err2 == nil
}

func startOf(pid int) uint64 {
	e, _ := readEntry(pid)
	return e.start
}

// below returns the descendants of a process, parents first.
func (t table) below(pid int) []int {
	list, seen := []int{pid}, map[int]bool{pid: true}
	for i := 0; i < len(list); i++ {
		for _, e := range t[list[i]] {
			if !seen[e.pid] { // an id may have been reused while the table was read
				list, seen[e.pid] = append(list, e.pid), true
			}
		}
	}
	return list[1:]
}
