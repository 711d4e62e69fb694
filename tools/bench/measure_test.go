package main

import (
	"slices"
	"testing"
	"time"
)

func TestSteady(t *testing.T) {
	for _, c := range []struct {
		rates []float64
		want  bool
	}{
		{[]float64{100, 100, 100, 100, 100}, false},
		{[]float64{100, 100, 100, 101, 102, 102}, false},
		{[]float64{100, 100, 100, 101, 102, 102, 102}, true},
		{[]float64{80, 90, 100, 110, 120, 130, 75}, false}, // one slow pass does not end it
		{[]float64{10, 50, 100, 104, 98, 97, 103, 101, 99}, true},
	} {
		if got := steady(c.rates); got != c.want {
			t.Errorf("%v: got %v", c.rates, got)
		}
	}
}

func TestChangeCells(t *testing.T) {
	got := changeCells([]change{{pause: afterChange, idlers: 20, writers: 4, failed: 3}, {pause: 5 * time.Millisecond}, {pause: 9 * time.Millisecond, writers: 1, failed: 1}})
	if want := "9 ms, at least 3,000 ms | 20 of 60 | 5 of 12 | 4"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestTurnsAlternate(t *testing.T) {
	if got := turns(2, 3); !slices.Equal(got, []int{0, 1, 1, 0, 0, 1}) {
		t.Errorf("got %v", got)
	}
}

func TestProbeDisk(t *testing.T) {
	if longest, err := probeDisk(t.Context(), t.TempDir())(); longest <= 0 || err != nil {
		t.Errorf("got %v, %v", longest, err)
	}
	if _, err := probeDisk(t.Context(), t.TempDir()+"/missing")(); err == nil {
		t.Error("no error without a directory")
	}
}
