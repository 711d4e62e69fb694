package main

import (
	"bytes"
	"encoding/xml"
	"errors"
	"io"
	"math"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"
)

// sample returns figures of all parts.
func sample() figures {
	cells := map[string]cell{
		nameZkctl:  {PerSecond: 12345.6, Rounds: []float64{12000, 12600}, P50: 0.4, P99: 12.3, P999: 20, Max: 31, CPU: 8.76, Calls: 2.5, Switches: 0.012},
		nameApache: {PerSecond: 999, Rounds: []float64{1200, 900}, P50: 1, P99: 250, P999: 300, Max: 1200, CPU: 123.4, Switches: 11},
		nameFloor:  {PerSecond: 24691, CPU: 4.38},
	}
	warm := []warmth{{Name: nameZkctl, Took: 30 * time.Second, Steady: true}, {Name: nameApache, Took: 90 * time.Second}}
	costs := curve{X: []float64{1000, 10000, 100000, 1e6, 1e7}, Series: []series{
		{Name: "zkctl get", Y: []float64{5, 5, 5, 5.1, 6}}, {Name: "zkctl set", Y: []float64{20, 20, 21, 22, 23}},
		{Name: "Apache get", Y: []float64{5.2, 5.3, 5.4, 5.5}}, {Name: "Apache set", Y: []float64{5.1, 5.2, 5.2, 5.3}},
	}}
	f := figures{
		Machine: machine{Date: "2026-01-02", CPU: "Example", Cores: 4, Memory: 16e9, Kernel: "6.1", Apache: "3.8.0"},
		Tables: []*table{
			{Servers: 3, Znodes: 300000, Warm: warm, Rows: []row{{Load: "set", Clients: "16 × 32", Floor: "direct", Cells: cells}}},
			{Servers: 1, Rows: []row{{Load: "set", Clients: "1", Cells: map[string]cell{nameZkctl: cells[nameZkctl]}}}},
		},
		Znodes: costs, Connections: costs, Watches: costs, RestartZnodes: 1000000, SnapshotZnodes: 1000000,
		Snapshot: curve{X: []float64{50, 90, 99, 99.9}, Series: []series{{Name: "zkctl, snapshots", Y: []float64{1, 2, 3, 40}}, {Name: "zkctl, no snapshot", Y: []float64{1, 2, 3, 4}}}},
	}
	for _, name := range []string{"wake-ups per second", "idle memory", "memory per znode", "restart time", "restart CPU"} {
		f.set(name, nameZkctl, 12.34)
	}
	for _, name := range []string{"get in use", "set in use"} {
		f.set(name, "few", 2.34)
		f.set(name, "many", 2.46)
	}
	f.MostZnodes = 1e7
	return f
}

func TestPage(t *testing.T) {
	f := sample()
	page, err := f.page()
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{
		"\n| set | 16 × 32 | 12,346 (8.8 µs) | 999 (123 µs) | 24,691 (4.4 µs) | direct |\n", "\n| set | 1 | 12,346 (8.8 µs) | – | – |",
		"\n| set | 16 × 32 | 12× (10 to 14); 0.07 | 50 %; 2.0 | 4 %; 28 |\n", "\n| set | 1 | – | – | – |\n",
		"\n| set | 16 × 32 | 0.40 / 12 / 20 / 31 | 1.0 / 250 / 300 / 1,200 |", "\n| set | 16 × 32 | 2.5 / 0.012 | – / 11 |",
		"300,000 znodes. The warm-up took 30 s for zkctl and 90 s for Apache (the limit; its rate was still rising).",
		"(benchmarks/znodes.svg)", "(benchmarks/snapshot.svg)", "\n| wake-ups per second of an idle server | 12 | – |\n", "1,000,000 znodes", "\n| 10,000,000 | 2.5 µs | 2.5 µs |\n",
	} {
		if !strings.Contains(string(page), want) {
			t.Errorf("the page lacks %q:\n%s", want, page)
		}
	}
	page, err = new(figures).page() // nothing was measured
	if err != nil || strings.Contains(string(page), "svg") || strings.Contains(string(page), "| load |") {
		t.Errorf("%v\n%s", err, page)
	}
}

func TestSomePartsKeepOtherSections(t *testing.T) {
	o := options{docs: t.TempDir()}
	written := func(f figures) string {
		t.Helper()
		if err := write(o, f, io.Discard); err != nil {
			t.Fatal(err)
		}
		page, err := os.ReadFile(filepath.Join(o.docs, "benchmarks.md"))
		if err != nil {
			t.Fatal(err)
		}
		return string(page)
	}
	whole := written(sample())
	f := figures{Machine: machine{Date: "2026-03-04", Apache: "3.9.3"}, Options: optionsUsed{SomeParts: true, Arguments: []string{"-parts=new"}}}
	for _, text := range []string{"first", "second"} {
		f.Sections = []section{{"New", text}}
		want := strings.Replace(whole, "\n## Method", "\n## New\n\n"+text+"\n\n"+f.origin()+"\n\n## Method", 1)
		if got := written(f); got != want || !strings.Contains(got, "3.9.3:\n`go run ./tools/bench -parts=new`") {
			t.Errorf("got:\n%s\nwant:\n%s", got, want)
		}
	}
	f.Tables = sample().Tables[1:]
	_, sections := splitPage(written(f))
	for _, s := range sections {
		want := "Apache ZooKeeper 3.8.0:"
		if s.Title == "New" || s.Title == "Requests to one server" {
			want = "Apache ZooKeeper 3.9.3:"
		}
		if s.Title != methodTitle && (!strings.Contains(s.Text, want) || strings.Count(s.Text, "Measured on") != 1) {
			t.Errorf("%s does not name %s once:\n%s", s.Title, want, s.Text)
		}
	}
	if _, err := parse([]string{"-parts", "idle", "-docs", o.docs}, io.Discard); err == nil {
		t.Error("one part may replace the table of two")
	}
}

// TestCharts checks that the charts are valid XML, that all points are inside the axes, and that the names of the lines do not
// overlap.
func TestCharts(t *testing.T) {
	f := sample()
	for _, c := range []chart{{curve: f.Znodes, title: "A & B", x: "x", y: "y"}, {curve: f.Snapshot, percentiles: true}} {
		var names []float64
		d := xml.NewDecoder(bytes.NewReader(c.svg()))
		for {
			token, err := d.Token()
			if errors.Is(err, io.EOF) {
				break
			} else if err != nil {
				t.Fatal(err)
			}
			start, ok := token.(xml.StartElement)
			if !ok {
				continue
			}
			at := make(map[string]string)
			for _, a := range start.Attr {
				at[a.Name.Local] = a.Value
			}
			for point := range strings.FieldsSeq(at["points"]) {
				x, y, _ := strings.Cut(point, ",")
				if !within(x, plotLeft, plotRight) || !within(y, plotTop, plotBottom) {
					t.Errorf("the point %s is outside of the axes", point)
				}
			}
			if start.Name.Local == "text" && (at["class"] == "zkctl" || at["class"] == "apache") {
				y, _ := strconv.ParseFloat(at["y"], 64)
				for _, other := range names {
					if math.Abs(other-y) < lineHeight-1 {
						t.Errorf("names of lines overlap at %v and %v", other, y)
					}
				}
				names = append(names, y)
			}
		}
		if len(names) != len(c.Series) {
			t.Errorf("%d names for %d lines", len(names), len(c.Series))
		}
	}
}

func within(text string, least, most float64) bool {
	v, err := strconv.ParseFloat(text, 64)
	return err == nil && v >= least && v <= most
}
