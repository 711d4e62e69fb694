package main

import (
	"bytes"
	_ "embed"
	"fmt"
	"os"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"text/template"
	"time"

	"golang.org/x/sys/unix"
)

// figures is everything that was measured. A part that was not measured is empty.
type figures struct {
	Origin origin

	Tree     int // znodes of the warm servers
	Warm     []warmth
	Requests []row
	Rate     rateTable

	RestartZnodes int
	// Single has the figures of one server by name, and then by the name of the server.
	Single map[string]map[string]float64

	Sections []section // of the parts that write their own text
}

// origin describes where the figures are from.
type origin struct {
	Date, Command string
	Zkctl, Apache string // versions; Apache is "" if it was not measured
	Etcd, Java    string // likewise

	CPU             string
	Cores, MemoryGB int
	Kernel          string
	Load            string // the average of the minute before the run
}

// A section is a part of the page that starts with a heading of the second level.
type section struct {
	Title string
	Text  string // Markdown, without the heading
}

// addSection adds a section to the page. Its text must describe its own method.
func (s *suite) addSection(title, text string) {
	s.figures.Sections = append(s.figures.Sections, section{title, strings.TrimSpace(text)})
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

func describeMachine() origin {
	m := origin{Date: time.Now().UTC().Format(time.DateOnly), Cores: runtime.NumCPU(), CPU: runtime.GOARCH}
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
		m.MemoryGB = int(int64(info.Totalram) * int64(info.Unit) / 1e9)
		m.Load = fmt.Sprintf("%.1f", float64(info.Loads[0])/(1<<16))
	}
	var name unix.Utsname
	if unix.Uname(&name) == nil {
		m.Kernel, _, _ = strings.Cut(unix.ByteSliceToString(name.Release[:]), "-")
	}
	return m
}

//go:embed benchmarks.md.tmpl
var pageText string

// page returns docs/reference/benchmarks.md with the sections that were measured.
func (f *figures) page() ([]byte, error) {
	t, err := template.New("benchmarks.md").Funcs(template.FuncMap{
		"count":  count,
		"figure": figure,
		"warm":   warmText,
		"single": func(name, format string) string {
			cells := []string{none, none}
			for i, server := range []string{nameZkctl, nameApache} {
				if v, ok := f.Single[name][server]; ok {
					cells[i] = fmt.Sprintf(format, v)
				}
			}
			return strings.Join(cells, " | ")
		},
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
