package main

import (
	"bytes"
	_ "embed"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"text/template"
	"time"

	"golang.org/x/sys/unix"

	"github.com/zkctl/zkctl/pkg/bench"
)

// figures is everything that was measured. A part that was not measured is empty.
type figures struct {
	Machine machine
	Options optionsUsed
	Tables  []*table
	// Single has figures by name, and then by the name of the servers.
	Single map[string]map[string]float64

	RestartZnodes  int
	SnapshotZnodes int
	MostZnodes     int   // of the curve Znodes
	Snapshot       curve // latency in ms by percentile
	// These have the processor time of a request in µs.
	Connections, Watches, Znodes curve

	Sections []section // of the parts that write their own text
}

// machine describes where the figures are from.
type machine struct {
	Date   string
	CPU    string
	Cores  int
	Memory int64 // bytes
	Kernel string
	Apache string // the version of its server, "" if it was not measured
}

type optionsUsed struct {
	Arguments []string // of the command
	SomeParts bool     // other parts were left out or have failed
}

func (f *figures) set(name, servers string, value float64) {
	if f.Single == nil {
		f.Single = make(map[string]map[string]float64)
	}
	if f.Single[name] == nil {
		f.Single[name] = make(map[string]float64)
	}
	f.Single[name][servers] = value
}

// curve has a value of each series for each X, or for the first ones.
type curve struct {
	X      []float64
	Series []series
	Warm   []warmth
}

type series struct {
	Name string
	Y    []float64
}

// add adds the value at the n-th X.
func (c *curve) add(name string, n int, y float64) {
	for i := range c.Series {
		if s := &c.Series[i]; s.Name == name && len(s.Y) == n-1 {
			s.Y = append(s.Y, y)
			return
		}
	}
	if n == 1 {
		c.Series = append(c.Series, series{Name: name, Y: []float64{y}})
	}
}

func describeMachine() machine {
	m := machine{Date: time.Now().UTC().Format(time.DateOnly), Cores: runtime.NumCPU(), CPU: runtime.GOARCH}
	if text, err := os.ReadFile("/proc/cpuinfo"); err == nil {
		for line := range strings.Lines(string(text)) {
			if name, value, ok := strings.Cut(line, ":"); ok && strings.TrimSpace(name) == "model name" {
				m.CPU = strings.TrimSpace(value)
				break
			}
		}
	}
	var info syscall.Sysinfo_t
	if syscall.Sysinfo(&info) == nil {
		m.Memory = int64(info.Totalram) * int64(info.Unit)
	}
	var name unix.Utsname
	if unix.Uname(&name) == nil {
		m.Kernel, _, _ = strings.Cut(unix.ByteSliceToString(name.Release[:]), "-")
	}
	return m
}

// device is a disk or a partition.
type device struct{ name, path string }

// blockDevice returns the device of the file system that has a directory.
func blockDevice(dir string) (device, error) {
	var stat unix.Stat_t
	if err := unix.Stat(dir, &stat); err != nil {
		return device{}, fmt.Errorf("%s: %w", dir, err)
	}
	path, err := filepath.EvalSymlinks(fmt.Sprintf("/sys/dev/block/%d:%d", unix.Major(stat.Dev), unix.Minor(stat.Dev)))
	if err != nil {
		return device{}, fmt.Errorf("%s is on no block device of its own; set TMPDIR to a directory on a disk: %w", dir, err)
	}
	return device{name: filepath.Base(path), path: path}, nil
}

// switches returns how often the threads of a process have been scheduled.
func switches(p bench.Process) (n int64, err error) {
	files, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/status", p))
	if err != nil || len(files) == 0 {
		return 0, errors.Join(err, fmt.Errorf("process %d has ended", p))
	}
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			continue // the thread has ended
		}
		for line := range strings.Lines(string(text)) {
			if name, value, _ := strings.Cut(line, ":"); strings.HasSuffix(name, "voluntary_ctxt_switches") {
				count, err := strconv.ParseInt(strings.TrimSpace(value), 10, 64)
				if err != nil {
					return 0, fmt.Errorf("%s: %w", file, err)
				}
				n += count
			}
		}
	}
	return n, nil
}

//go:embed benchmarks.md.tmpl
var pageText string

// page returns docs/reference/benchmarks.md with the sections that were measured. mergePage adds their origin.
func (f *figures) page() ([]byte, error) {
	t, err := template.New("benchmarks.md").Funcs(template.FuncMap{
		"count":   count,
		"servers": serversText,
		"warm":    warmText,
		"single": func(name, servers, format string) string {
			v, ok := f.Single[name][servers]
			if !ok {
				return none
			}
			return fmt.Sprintf(format, v)
		},
		"has": func(name string) bool { return len(f.Single[name]) > 0 },
	}).Parse(pageText)
	if err != nil {
		return nil, err
	}
	var out bytes.Buffer
	err = t.Execute(&out, f)
	return out.Bytes(), err
}

// count formats a number with separators: 12,345.
func count(v any) string {
	digits := fmt.Sprintf("%.0f", toFloat(v))
	for i := len(digits) - 3; i > 0; i -= 3 {
		digits = digits[:i] + "," + digits[i:]
	}
	return digits
}

func toFloat(v any) float64 {
	switch v := v.(type) {
	case int:
		return float64(v)
	case float64:
		return v
	}
	return 0
}

// figure formats a number with two or three figures.
func figure(v float64) string {
	switch {
	case v >= 100:
		return count(v)
	case v >= 10:
		return strconv.FormatFloat(v, 'f', 0, 64)
	case v >= 1:
		return strconv.FormatFloat(v, 'f', 1, 64)
	}
	return strconv.FormatFloat(v, 'f', 2, 64)
}
