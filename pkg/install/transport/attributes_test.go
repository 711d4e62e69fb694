package transport

import (
	"bytes"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/zkctl/zkctl/internal/testutil"
)

// Package fileattr tests the rules.
func TestReplacedFileKeepsAttributes(t *testing.T) {
	hosts(t, func(t *testing.T, h Host) {
		ctx, file := testContext(t), testutil.TempFile(t, "crontab", "old")
		must(t, unix.Setxattr(file, "user.origin", []byte("puppet"), 0))
		for _, text := range [][]byte{[]byte("small"), noise(sftpFrom)} {
			must(t, h.WriteFile(ctx, file, text, FileMeta{Mode: 0o644}))
			if !bytes.Equal(testutil.ReadFile(t, file), text) {
				t.Errorf("%d bytes were not written", len(text))
			}
		}
		must(t, h.Rename(ctx, testutil.TempFile(t, "other", "renamed"), file))
		buf := make([]byte, 16)
		if n, err := unix.Getxattr(file, "user.origin", buf); err != nil || string(buf[:n]) != "puppet" {
			t.Errorf("the attribute is %q: %v", buf, err)
		}
	})
}
