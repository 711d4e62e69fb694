package doctor

import (
	"context"
	"slices"
	"testing"

	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
)

func TestNotesNameUnansweredWords(t *testing.T) {
	f := Facts{Servers: []Server{
		{Name: "zk1", Status: fourletter.Status{State: fourletter.Serving, MntrErr: context.DeadlineExceeded}},
		{Name: "zk2", Status: fourletter.Status{State: fourletter.Serving}},
		{Name: "zk3", Status: fourletter.Status{State: fourletter.Unreachable}, ClientsErr: context.DeadlineExceeded},
	}}
	if got := f.Notes(); !slices.Equal(got, []string{"the load, watches and open files of zk1 were not checked: context deadline exceeded"}) {
		t.Error(got)
	}
}
