package main

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// sample returns figures of all parts.
func sample() figures {
	ours := cell{PerSecond: 12345.6, P50: 0.4, P99: 12.3, P999: 20, Max: 31, CPU: 8.76}
	theirs := cell{PerSecond: 999, P50: 1, P99: 250, P999: 1200, Max: 1300, CPU: 123.4}
	f := figures{
		Origin: origin{Date: "2026-01-02", Zkctl: "v1.2.3", Apache: "3.8.0", Java: "25.0.3"},
		Tree:   300000, RestartZnodes: 1000000,
		Warm: []warmth{{Name: nameZkctl, Took: 30 * time.Second, Steady: true}, {Name: nameApache, Took: 90 * time.Second}},
		Requests: []row{
			{Load: "set", Clients: "16 × 32", Cells: map[string]cell{nameZkctl: ours, nameApache: theirs}},
			{Load: "set", Clients: "1", Cells: map[string]cell{nameZkctl: ours}},
		},
		Rate:     rateTable{PerSecond: 3000, Clients: 64, Seconds: 90, Rows: []rateRow{{nameZkctl, ours, 9, 25}}},
		Sections: []section{{"New", "text"}},
	}
	f.set("empty memory", nameZkctl, 12.34)
	return f
}

// TestPage writes the page from saved figures.
func TestPage(t *testing.T) {
	dir := t.TempDir()
	saved := filepath.Join(dir, "figures.json")
	if err := write(options{json: saved}, sample(), io.Discard); err != nil {
		t.Fatal(err)
	}
	if err := run(t.Context(), []string{"-from", saved, "-docs", dir}, io.Discard, io.Discard); err != nil {
		t.Fatal(err)
	}
	page, err := os.ReadFile(filepath.Join(dir, "benchmarks.md"))
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{
		"2026-01-02, of zkctl v1.2.3 and Apache ZooKeeper 3.8.0 on Java 25.0.3.",
		"\n| set | 16 × 32 | 12,346 (8.8 µs) | 999 (123 µs) | 0.40 / 12 / 20 | 1.0 / 250 / 1,200 |\n",
		"\n| set | 1 | 12,346 (8.8 µs) | – | 0.40 / 12 / 20 | – |\n",
		"\n| zkctl | 12,346 | 0.40 ms | 12 ms | 20 ms | 31 ms | 9 | 25 ms |\n",
		"The warm-up took 30 s for zkctl and 90 s for Apache (the limit; its rate was still rising).",
		"\n| resident memory without znodes | 12 MB | – |\n", "300,000 znodes", "1,000,000 such znodes", "\n\n## New\n\ntext\n\n## Method",
	} {
		if strings.Count(string(page), want) != 1 {
			t.Errorf("the page does not have %q once:\n%s", want, page)
		}
	}
	page, err = new(figures).page() // nothing was measured
	if err != nil || strings.Contains(string(page), "|") {
		t.Errorf("%v\n%s", err, page)
	}
}

func TestPageComesFromOneRun(t *testing.T) {
	if _, err := parse([]string{"-parts", "rate", "-docs", t.TempDir()}, io.Discard); err == nil {
		t.Error("one part may replace the page")
	}
}
