package e2e

import (
	"bufio"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/doctor"
	"github.com/zkctl/zkctl/test/internal/fixture"
)

// killAfter runs a command, and kills it when it has made a change whose text begins with change.
func (d *desk) killAfter(line, change string) {
	d.t.Helper()
	z := d.zkctl()
	cmd := exec.CommandContext(d.t.Context(), z.Path, append(strings.Fields(line), "-i", d.file, "--yes", "-o", "json")...)
	cmd.Dir, cmd.Env = z.Dir, z.Env
	progress, err := cmd.StderrPipe()
	must(d.t, err)
	must(d.t, cmd.Start())
	for lines := bufio.NewScanner(progress); lines.Scan(); {
		if strings.Contains(lines.Text(), `"done"`) && strings.Contains(lines.Text(), `"`+change) {
			must(d.t, cmd.Process.Kill())
			break
		}
	}
	if cmd.Wait() == nil {
		d.t.Fatalf("zkctl %s has ended without %q", line, change)
	}
}

func TestAdviceFinishesInterruptedRemoval(t *testing.T) {
	d := installedDesk(t, 3, "")
	d.killAfter("remove zk3", "restart server")
	findings := func() []fixture.Finding {
		return testutil.JSON[fixture.Diagnosis](t, []byte(d.zkctl().Run(t, "doctor", "-i", d.file, "-o", "json").Out)).Findings
	}
	found := findings()
	if found[0].Code != doctor.RunUnfinished || !slices.Equal(found[0].Commands, []string{"zkctl remove zk3 -i " + d.file}) {
		t.Fatalf("the first finding is %+v", found[0])
	}
	for _, f := range found[1:] {
		saysNot(t, strings.Join(f.Commands, "\n"), "zkctl install", "zkctl start")
	}
	_, try, _ := strings.Cut(d.try("status"), "try: ")
	says(t, strings.SplitN(try, "\n", 2)[0], "was interrupted, repeat it first")
	d.exits(0, append(strings.Fields(found[0].Commands[0])[1:], "--yes")...)
	if found = findings(); slices.ContainsFunc(found, func(f fixture.Finding) bool { return f.Code == doctor.RunUnfinished }) {
		t.Errorf("afterwards: %+v", found)
	}
}

// The last line of each log goes, as if the run was killed after its last change.
func TestRepeatedRunWithNothingLeft(t *testing.T) {
	d := installedDesk(t, 1, "")
	must(t, exec.Command("sed", "-i", "$d", testutil.GlobOne(t, d.path(1, "*/changes.log"))).Run())
	says(t, d.run(3, "doctor").All(), "run-unfinished", "zkctl install")
	d.run(0, "install --yes")
	saysNot(t, d.try("doctor"), "run-unfinished")
	says(t, d.run(0, "install --yes").All(), "nothing to do")
}
