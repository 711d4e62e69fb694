package live

import (
	"testing"

	"github.com/zkctl/zkctl/inventory"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/install/internal/facts"
	"github.com/zkctl/zkctl/pkg/install/internal/gather"
	"github.com/zkctl/zkctl/pkg/server/condition"
)

// The cause decides, whatever the advice says.
func TestInMemoryFollowsTheCause(t *testing.T) {
	pr := &Prober{Hosts: &gather.Fleet{}, State: &facts.Ensemble{}}
	for cause, do := range map[condition.Cause]string{condition.OtherDisk: "mount the disk", "": "it needs no --new-disk"} {
		gone := condition.Condition{Code: condition.FilesGone, Text: "it keeps its data up to 0x1f in memory", Do: do, Cause: cause}
		got := pr.InMemoryOf(t.Context(), inventory.Server{}, fourletter.Status{State: fourletter.NotServing, Conditions: []condition.Condition{gone}})
		if want := (inMemory{Zxid: 0x1f, OtherDisk: cause != ""}); got == nil || *got != want {
			t.Errorf("cause %q: got %+v, want %+v", cause, got, want)
		}
	}
}

func TestFilesGoneIn(t *testing.T) {
	const gone, other = "Condition: files-gone (error): it is gone\n", "Condition: memory-low (warning): it is low\n  try: no --new-disk\n"
	for output, want := range map[string]condition.Condition{
		other:        {},
		gone + other: {Code: condition.FilesGone, Gravity: condition.Error, Text: "it is gone"},
		other + gone + "  try: add --new-disk\nProcess 7 runs but does not serve clients.\n": {
			Code: condition.FilesGone, Gravity: condition.Error, Text: "it is gone", Do: "add --new-disk", Cause: condition.OtherDisk},
	} {
		if got := filesGoneIn(output); got != want {
			t.Errorf("%q: got %+v, want %+v", output, got, want)
		}
	}
}
