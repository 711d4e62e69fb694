package setup

import (
	"errors"
	"fmt"
	"testing"

	"github.com/zkctl/zkctl/pkg/install"
	"github.com/zkctl/zkctl/pkg/install/problem"
)

func TestWithoutRepeats(t *testing.T) {
	checks := []install.Finding{{Host: "zk1", Outcome: install.Fail, Detail: "bad key"}, {Host: "zk2", Outcome: install.Warn, Detail: "bad key"}}
	on := func(host, text string) error { return &problem.Problem{On: host, Err: errors.New(text)} }
	refused := func(errs ...error) error { return fmt.Errorf("refused:\n%w", errors.Join(errs...)) }
	if err := withoutRepeats(refused(on("zk1", "zoo.cfg: bad key")), checks); err != nil {
		t.Errorf("a repeat is left: %v", err)
	}
	err := withoutRepeats(refused(on("zk1", "bad key"), on("zk1", "no disk"), on("zk2", "bad key")), checks)
	if want := "refused:\nzk1: no disk\nzk2: bad key"; err == nil || err.Error() != want {
		t.Errorf("%v, want %s", err, want)
	}
}
