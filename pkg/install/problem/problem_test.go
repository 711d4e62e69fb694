package problem_test

import (
	"errors"
	"fmt"
	"io/fs"
	"testing"

	"github.com/zkctl/zkctl/pkg/install/problem"
)

func TestError(t *testing.T) {
	tests := []struct {
		p    problem.Problem
		want string
	}{
		{problem.Problem{Op: "connect", On: "zk2", Err: errors.New("refused")}, "connect zk2: refused"},
		{problem.Problem{Op: "read inventory", Err: errors.New("empty")}, "read inventory: empty"},
		{problem.Problem{On: "zk2", Err: errors.New("refused")}, "zk2: refused"},
		{problem.Problem{Op: "connect"}, "connect"},
		{problem.Problem{Err: errors.New("alone")}, "alone"},
	}
	for _, tt := range tests {
		if got := tt.p.Error(); got != tt.want {
			t.Errorf("Error() = %q, want %q", got, tt.want)
		}
	}
}

func TestRemedyAndUnwrap(t *testing.T) {
	inner := &problem.Problem{Op: "open", Err: fs.ErrNotExist, Do: "create it"}
	err := fmt.Errorf("install: %w", &problem.Problem{Op: "write", On: "zk1", Err: inner})
	if got := problem.Remedy(err); got != "create it" {
		t.Errorf("Remedy = %q", got)
	}
	if !errors.Is(err, fs.ErrNotExist) {
		t.Error("the cause is lost")
	}
	if got := problem.Remedy(errors.New("plain")); got != "" {
		t.Errorf("Remedy of a plain error = %q", got)
	}
}

func TestRemedies(t *testing.T) {
	with := func(do string, cause error) error { return &problem.Problem{Op: "start", Do: do, Err: cause} }
	err := with("first", errors.Join(with("second", nil), fmt.Errorf("wrapped: %w", with("third", with("first", nil))), errors.New("plain")))
	if got := fmt.Sprint(problem.Remedies(err)); got != "[first second third]" {
		t.Errorf("Remedies = %s", got)
	}
}

func TestMessage(t *testing.T) {
	lost := &problem.Outage{What: "connection lost"}
	on := func(op, host string, err error) error { return &problem.Problem{Op: op + " on", On: host, Err: err} }
	err := fmt.Errorf("nothing was changed:\n%w", errors.Join(
		on("check the ports", "zk1", on("list them", "zk1", lost)),
		errors.Join(on("read a", "zk2", fs.ErrPermission), on("read b", "zk2", fs.ErrPermission), on("read a", "zk2", fs.ErrPermission)),
		on("read the data", "other server", on("read c", "zk1", lost)),
		on("read c", "zk3", lost)))
	const want = `nothing was changed:
check the ports on zk1: list them: connection lost
read a on zk2: permission denied
read b on zk2: permission denied
read c on zk3: connection lost`
	if got := problem.Message(err); got != want {
		t.Errorf("Message =\n%s", got)
	}
}
