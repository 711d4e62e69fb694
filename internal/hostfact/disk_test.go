package hostfact

import (
	"os/exec"
	"testing"
)

func placeOf(t *testing.T, prelude, dir string) Place {
	t.Helper()
	out, err := exec.CommandContext(t.Context(), "/bin/sh", "-c", prelude+PlaceScript, "sh", dir).CombinedOutput()
	if err != nil {
		t.Fatal(err, string(out))
	}
	return ParsePlace(string(out))
}

func TestPlace(t *testing.T) {
	dir := t.TempDir()
	if at := placeOf(t, "", dir+"/not/yet"); at.Nearest != dir || at.ReadOnly || at.Mount == "" || at.Free <= 0 || at.Size < at.Free {
		t.Errorf("with the real df: %+v", at)
	}
	for _, tc := range []struct {
		blocks, inodes string
		want           Place
	}{
		{"/dev/sda1   100  60  40  60% /", "/dev/sda1 9 2 7 23% /", Place{Mount: "/", Size: 100 << 10, Free: 40 << 10, Inodes: 7}},
		{"//nas/disk 2 100 60 40 60% /mnt/50% of 2", "//nas/disk 2 0 0 0 - /mnt/50% of 2", Place{Mount: "/mnt/50% of 2", Size: 100 << 10, Free: 40 << 10, Inodes: -1}},
		{"full 100 105 -5 105% /data", "full - - - - /data", Place{Mount: "/data", Size: 100 << 10, Inodes: -1}},
		{"ramfs 0 0 0 - /ram", "", Place{Mount: "/ram", Free: -1 << 10, Inodes: -1}},
		{"", "", Place{Free: -1 << 10, Inodes: -1}},
	} {
		tc.want.Nearest = dir
		df := "df() { echo heading; case $2 in -k) echo '" + tc.blocks + "' ;; *) echo '" + tc.inodes + "' ;; esac; }\n"
		if got := placeOf(t, df, dir); got != tc.want {
			t.Errorf("%q: %+v, want %+v", tc.blocks, got, tc.want)
		}
	}
}
