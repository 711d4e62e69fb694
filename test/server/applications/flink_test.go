package applications

import (
	"errors"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/test/sample"
)

// With its defaults, Flink restores a job from a checkpoint when it loses its connection.
func TestFlink(t *testing.T) {
	sample.Long(t)
	t.Parallel()
	w := installed(t, "", "")
	driver := w.compile(t, "testdata/FlinkDriver.java", flink23(t)).start(t, "flink", "apps.FlinkDriver", strings.Join(w.servers, ","))
	driver.do(t, "load")

	const undisturbed = "1 starts, 0 restores"
	w.zkctl(t, w.nextBuild(t)+" --yes") // not w.run, because Flink's ephemeral znodes change with each checkpoint
	w.requireBuild(t, "next")
	t.Logf("upgrade: %s", driver.do(t, "work"))
	if got := driver.do(t, "starts"); got != undisturbed {
		t.Fatalf("after the upgrade the job has %s, want %s\n%s", got, undisturbed, w.zkctl(t, "events"))
	}

	w.zkctl(t, closingRestart+" --yes")
	eventually(t, "a restore of the job", func() error {
		if got := driver.do(t, "starts"); strings.HasSuffix(got, ", 0 restores") {
			return errors.New("it has " + got)
		}
		return nil
	})
	driver.do(t, "work")
	t.Logf("%s: %s", closingRestart, driver.do(t, "starts"))
	verify(t, driver)
}
