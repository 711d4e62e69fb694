package limit

import (
	"bytes"
	"errors"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
)

func TestReadAll(t *testing.T) {
	const most = 9 << 20
	for _, size := range []int{0, 1, 4<<20 - bytes.MinRead, most, most + 1} {
		want := bytes.Repeat([]byte("0123456"), size/7+1)[:size]
		file := testutil.TempFile(t, "data", string(want))
		for name, read := range map[string]func() ([]byte, error){
			"stream": func() ([]byte, error) { return ReadAll(bytes.NewReader(want), most) },
			"file":   func() ([]byte, error) { return ReadFile(file, most) },
		} {
			got, err := read()
			if size > most && !errors.Is(err, ErrExceeded) || size <= most && (err != nil || got == nil || !bytes.Equal(got, want)) {
				t.Errorf("%s of %d bytes: %d bytes, %v", name, size, len(got), err)
			}
		}
	}
	if _, err := ReadFile("/dev/zero", most); err == nil || err.Error() != "/dev/zero is too large: the limit is 9 MiB; check that it is the right file" {
		t.Errorf("an endless file: %v", err)
	}
}

func TestCheckPath(t *testing.T) {
	for path, ok := range map[string]bool{
		strings.Repeat("/a", Depth): true, strings.Repeat("/a", Depth+1): false, "/" + strings.Repeat("a", PathLength): false,
	} {
		if err := CheckPath(path); (err == nil) != ok || err != nil && len(err.Error()) > 120 {
			t.Errorf("a path of %d bytes: %v", len(path), err)
		}
	}
}
