package lists

import (
	"reflect"
	"testing"
)

func TestLists(t *testing.T) {
	all := []int{3, 2, 3, 4}
	even, double := func(n int) bool { return n%2 == 0 }, func(n int) int { return 2 * n }
	for name, c := range map[string]struct{ got, want []int }{
		"Map":            {Map(all, double), []int{6, 4, 6, 8}},
		"Map of nil":     {Map(nil, double), nil},
		"Map of empty":   {Map(all[:0], double), []int{}},
		"Flat":           {Flat(all[:2], func(n int) []int { return all[:n] }), []int{3, 2, 3, 3, 2}},
		"Flat of empty":  {Flat(all, func(int) []int { return all[:0] }), nil},
		"Filter":         {Filter(all, even), []int{2, 4}},
		"Filter to none": {Filter(all[:1], even), nil},
		"First":          {[]int{First(all, even), First(all[:1], even)}, []int{2, 0}},
		"Count":          {[]int{Count(all, even), Count(nil, even)}, []int{2, 0}},
		"Add":            {Add([]int{4}, all...), []int{4, 3, 2}},
		"Unique":         {Unique(all), []int{3, 2, 4}},
		"the input":      {all, []int{3, 2, 3, 4}},
	} {
		if !reflect.DeepEqual(c.got, c.want) {
			t.Errorf("%s: got %#v, want %#v", name, c.got, c.want)
		}
	}
}
