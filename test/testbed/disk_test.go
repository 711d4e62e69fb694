package testbed

import (
	"errors"
	"os"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
)

func TestCloneEraseAndSave(t *testing.T) {
	tb := boot(t, Options{Hosts: 2, Spare: 1, NoSync: true, System: Debian13, Prepare: "echo prepared >/root/note"})
	original, spare := tb.Host(0), tb.Host(1)
	read := func(h *Host, path string) string {
		t.Helper()
		root, err := h.Root()
		must(t, err)
		text, err := os.ReadFile(root + path)
		must(t, err)
		return string(text)
	}
	if _, err := spare.Root(); !errors.Is(err, ErrOff) {
		t.Fatalf("the files of a spare host: %v, want %v", err, ErrOff)
	}

	_, err := original.Exec(t.Context(), "sh", "-c", "echo changed >>/root/note")
	must(t, err)
	must(t, original.CloneTo(t.Context(), spare))
	must(t, spare.Boot(t.Context()))
	for path, want := range map[string]string{
		"/root/note": "prepared\nchanged\n", "/etc/hostname": "h2\n", "/etc/machine-id": read(original, "/etc/machine-id"),
	} {
		if got := read(spare, path); got != want {
			t.Errorf("%s of the clone is %q, want %q", path, got, want)
		}
	}
	testutil.Run(t, tb.SSH(t.Context(), RootUser, original, "true")) // it is not paused any more

	must(t, spare.Erase(t.Context()))
	must(t, spare.Boot(t.Context()))
	if got := read(spare, "/root/note"); got != "prepared\n" {
		t.Errorf("the note of an erased host is %q", got)
	}
	if read(spare, "/etc/machine-id") == read(original, "/etc/machine-id") {
		t.Error("an erased host still has the machine ID of the original")
	}

	id := read(original, "/etc/machine-id")
	saved, err := tb.Save(t.Context(), t.TempDir())
	must(t, err)
	again := boot(t, Options{Hosts: 2, Spare: 1, From: saved})
	out := testutil.Output(t, again.SSH(t.Context(), RootUser, again.Host(0), "cat /root/note /etc/machine-id; cut -d. -f1 /etc/debian_version"))
	if want := "prepared\nchanged\n" + id + "13\n"; string(out) != want {
		t.Errorf("a host that starts from a saved disk has %q, want %q", out, want)
	}
}
