package humanize

import (
	"testing"
	"time"
)

func TestSize(t *testing.T) {
	for n, want := range map[int64]string{0: "0B", 1023: "1023B", 1024: "1.0KiB", 1536: "1.5KiB", 20 << 20: "20MiB", 3 << 30: "3.0GiB", 2 << 50: "2048TiB"} {
		if got := Size(n); got != want {
			t.Errorf("%d bytes: %s, want %s", n, got, want)
		}
		if got, err := ParseSize(want); got != n || err != nil {
			t.Errorf("%s is read as %d, %v", want, got, err)
		}
	}
}

func TestParseSize(t *testing.T) {
	for text, want := range map[string]int64{"0": 0, "500": 500, "1e3": 1000, "10k": 10 << 10, "1M": 1 << 20, "50mib": 50 << 20, "0.5g": 1 << 29, "2T": 2 << 40} {
		if got, err := ParseSize(text); got != want || err != nil {
			t.Errorf("%q: %d, %v; want %d", text, got, err, want)
		}
	}
	for _, text := range []string{"", "k", "much", "-1", "1MB", "1km", "1bk", "1 KiB", "NaN", "Inf", "9999999TiB"} {
		if got, err := ParseSize(text); err == nil {
			t.Errorf("%q is accepted as %d", text, got)
		}
	}
}

func TestAge(t *testing.T) {
	for d, want := range map[time.Duration]string{
		-time.Hour: "0s", 0: "0s", 59 * time.Second: "59s", 61 * time.Second: "1m01s", 2*time.Hour + 5*time.Minute: "2h05m", 76 * time.Hour: "3d04h",
	} {
		if got := Age(d); got != want {
			t.Errorf("%v: %s, want %s", d, got, want)
		}
	}
}

func TestDuration(t *testing.T) {
	for d, want := range map[time.Duration]string{
		0: "0s", 200 * time.Millisecond: "200ms", 10 * time.Second: "10s", 2 * time.Minute: "2m", 90 * time.Minute: "1h30m", day: "24h", 7 * day: "7d", 49 * time.Hour: "49h",
	} {
		if got := Duration(d); got != want {
			t.Errorf("%v: %s, want %s", d, got, want)
		}
	}
}

func TestParseDuration(t *testing.T) {
	for text, want := range map[string]time.Duration{
		"0": 0, "90m": 90 * time.Minute, "-5s": -5 * time.Second, "7d": 7 * day, "0.5d": 12 * time.Hour, "3d04h": 76 * time.Hour, "-1d12h": -36 * time.Hour,
	} {
		if got, err := ParseDuration(text); got != want || err != nil {
			t.Errorf("%q: %v, %v; want %v", text, got, err, want)
		}
	}
	for _, text := range []string{"", "5", "d", "1d1d", "1h1d", "1d-1h", "1d5", "yesterday", "NaNd", "Infd", "106752d", "106751d24h"} {
		if got, err := ParseDuration(text); err == nil {
			t.Errorf("%q is accepted as %v", text, got)
		}
	}
}

func FuzzDuration(f *testing.F) {
	for _, d := range []time.Duration{0, time.Nanosecond, -time.Hour, 10 * time.Minute, 30 * day, 106751 * day} {
		f.Add(int64(d))
	}
	f.Fuzz(func(t *testing.T, n int64) {
		d := time.Duration(n)
		if got, err := ParseDuration(Duration(d)); got != d || err != nil {
			t.Errorf("%s is read as %v, %v", Duration(d), got, err)
		}
	})
}

func TestCount(t *testing.T) {
	for n, want := range []string{"0 znodes", "1 znode", "2 znodes"} {
		if got := Count(n, "znode"); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}
