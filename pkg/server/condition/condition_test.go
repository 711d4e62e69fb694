package condition

import (
	"bytes"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"
)

func TestRegistry(t *testing.T) {
	var log bytes.Buffer
	r := New(slog.New(slog.NewTextHandler(&log, nil)))
	if len(r.List()) != 0 {
		t.Fatal("a new registry has conditions")
	}
	r.Set(DigestsUnfit, "b", "")
	for range 3 {
		r.Set(TreeDiffers, "it\ndiffers", "zkctl  status")
	}
	want := []Condition{{TreeDiffers, Error, "it differs", "zkctl status", ""}, {DigestsUnfit, Warning, "b", "", ""}}
	if got := r.List(); fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("%v, want %v", got, want)
	}
	if n := strings.Count(log.String(), "condition=tree-differs"); n != 1 || !strings.Contains(log.String(), `level=ERROR msg="it differs" condition=tree-differs do="zkctl status"`) {
		t.Errorf("logged %d times:\n%s", n, log.String())
	}
	r.Set(TreeDiffers, "now it waits", "")
	if c, set := r.Get(TreeDiffers); !set || c.Text != "now it waits" || !strings.Contains(log.String(), "now it waits") {
		t.Errorf("a new text does not replace the previous one: %v\n%s", c, log.String())
	}
	log.Reset()
	for range 3 {
		r.Clear(TreeDiffers)
	}
	if n := strings.Count(log.String(), "condition=tree-differs"); n != 1 || len(r.List()) != 1 {
		t.Errorf("%v; logged %d times:\n%s", r.List(), n, log.String())
	}
}

func TestRegistryIsSafeForManyGoroutines(t *testing.T) {
	r := New(slog.New(slog.DiscardHandler))
	var wg sync.WaitGroup
	for i := range 8 {
		wg.Go(func() {
			for n := range 200 {
				code := Codes()[(i+n)%len(Codes())]
				r.Set(code, fmt.Sprint(n), "")
				r.List()
				r.Clear(code)
			}
		})
	}
	wg.Wait()
	if got := r.List(); len(got) != 0 {
		t.Error(got)
	}
}

func TestPair(t *testing.T) {
	for _, c := range []Condition{
		{TreeDiffers, Error, "at 0x5: a=b; c", "zkctl server rejoin --config a.cfg --yes; then look", ""},
		{DigestsUnfit, Warning, "warning: odd", "", ""},
		{"of-a-later-release", Warning, "text", "do", ""},
	} {
		key, value := c.Pair()
		if got, ok := Parse(key, value); !ok || got != c {
			t.Errorf("%s=%s is read as %+v, want %+v", key, value, got, c)
		}
	}
	if got, ok := Parse("zkctl.condition.new", "text"); !ok || got != (Condition{"new", Error, "text", "", ""}) {
		t.Errorf("%+v", got)
	}
	for _, key := range []string{"go.version", "zkctl.condition.", "zkctl.condition"} {
		if _, ok := Parse(key, "x"); ok {
			t.Errorf("%s was accepted as a condition", key)
		}
	}
}

func TestMetric(t *testing.T) {
	for _, c := range Codes() {
		if got, ok := OfMetric(c.Metric()); !ok || got != c {
			t.Errorf("%s belongs to %s", c.Metric(), got)
		}
	}
	if _, ok := OfMetric("znode_count"); ok {
		t.Error("znode_count was accepted as a condition")
	}
}

// Releases up to 0.4 tell the cause only in their sentences.
func TestCauseOfOlderServers(t *testing.T) {
	for _, c := range []Condition{
		{Code: CertificateInvalid, Text: "the certificate expired on 2026-01-31", Cause: Expired},
		{Code: CertificateExpires, Text: "the certificate expires on 2026-01-31"},
		{Code: FilesGone, Text: "gone", Do: "zkctl server rejoin --new-disk", Cause: OtherDisk},
		{Code: FilesGone, Text: "gone", Do: "restart it"},
		{Code: KeptOut, Text: "refused", Do: StopDuplicate, Cause: SameID},
		{Code: KeptOut, Text: "refused", Do: StopDuplicate + " if it is a copy", Cause: OlderCopy},
		{Code: TreeDiffers, Text: "it expired on Monday", Do: StopDuplicate},
	} {
		c.Gravity = c.Code.Gravity()
		if got, _ := Parse(c.Pair()); got != c {
			t.Errorf("got %+v, want %+v", got, c)
		}
	}
}
