// Package humanize formats sizes, durations and counts for people, and parses the sizes and durations that they type.
package humanize

import (
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"
)

const day = 24 * time.Hour

// Size formats a number of bytes in at most four figures: 812B, 1.5KiB, 20MiB.
func Size(n int64) string {
	if n < 1024 {
		return fmt.Sprintf("%dB", n)
	}
	v, unit := float64(n), ""
	for _, unit = range []string{"KiB", "MiB", "GiB", "TiB"} {
		if v /= 1024; v < 1024 {
			break
		}
	}
	if v < 10 {
		return fmt.Sprintf("%.1f%s", v, unit)
	}
	return fmt.Sprintf("%.0f%s", v, unit)
}

// ParseSize parses a number of bytes, such as 500, 10k or 1.5GiB. The units are B, KiB, MiB, GiB and TiB, or their first
// letters, in any case. It refuses MB and GB, which may also mean powers of 1000.
func ParseSize(text string) (int64, error) {
	number, unit := strings.ToLower(text), 1.0
	for i, name := range []string{"kib", "mib", "gib", "tib"} {
		rest, ok := strings.CutSuffix(number, name)
		if !ok {
			rest, ok = strings.CutSuffix(number, name[:1])
		}
		if ok {
			number, unit = rest, float64(int64(1)<<(10*(i+1)))
			break
		}
	}
	if unit == 1 {
		number = strings.TrimSuffix(number, "b")
	}
	v, err := strconv.ParseFloat(number, 64)
	if inRange := v >= 0 && v*unit < 1<<62; err != nil || !inRange { // NaN is not in range
		return 0, errors.New("not a size like 500MiB or 10GiB")
	}
	return int64(v * unit), nil
}

// Age formats a measured duration in its two largest units: 12s, 5m12s, 3d04h. A negative one is 0s, because it comes from
// clocks that differ.
func Age(d time.Duration) string {
	s := int64(max(d, 0) / time.Second)
	switch {
	case s < 60:
		return fmt.Sprintf("%ds", s)
	case s < 3600:
		return fmt.Sprintf("%dm%02ds", s/60, s%60)
	case s < 86400:
		return fmt.Sprintf("%dh%02dm", s/3600, s%3600/60)
	}
	return fmt.Sprintf("%dd%02dh", s/86400, s%86400/3600)
}

// Duration formats a duration exactly, as a user would type it: 200ms, 2m, 1h30m, 7d.
func Duration(d time.Duration) string {
	if d > day && d%day == 0 {
		return fmt.Sprintf("%dd", d/day)
	}
	text := d.String()
	if strings.HasSuffix(text, "m0s") {
		text = strings.TrimSuffix(text, "0s")
	}
	if strings.HasSuffix(text, "h0m") {
		text = strings.TrimSuffix(text, "0m")
	}
	return text
}

var errDuration = errors.New("not a time such as 500ms, 5s, 10m, 24h or 7d")

// ParseDuration is like [time.ParseDuration], but the text may begin with days of 24 hours: 7d, 0.5d, 1d12h.
func ParseDuration(text string) (time.Duration, error) {
	number, rest, hasDays := strings.Cut(text, "d")
	if !hasDays {
		d, err := time.ParseDuration(text)
		if err != nil {
			return 0, errDuration
		}
		return d, nil
	}
	days, err := strconv.ParseFloat(number, 64)
	var more time.Duration
	if err == nil && rest != "" {
		more, err = time.ParseDuration("+" + rest) // a second sign is an error
	}
	whole := math.Abs(days) * float64(day)
	if fits := whole+float64(more) < math.MaxInt64; err != nil || !fits { // NaN does not fit
		return 0, errDuration
	}
	if math.Signbit(days) {
		return -time.Duration(whole) - more, nil
	}
	return time.Duration(whole) + more, nil
}

// Plural returns one if n is 1, and otherwise more.
func Plural[N ~int | ~int64](n N, one, more string) string {
	if n == 1 {
		return one
	}
	return more
}

// Count returns a number with a noun whose plural ends in s: "1 znode", "2 znodes".
func Count[N ~int | ~int64](n N, noun string) string {
	return fmt.Sprintf("%d %s", n, Plural(n, noun, noun+"s"))
}
