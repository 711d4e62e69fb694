package apache

import (
	"math"
	"strconv"
	"strings"
	"time"
)

type unit struct {
	suffix string
	length time.Duration
}

// units are those of autopurge.purgeInterval. A number without one is in hours; the others came with 3.10.
func units() []unit {
	return []unit{{"", time.Hour}, {"m", time.Minute}, {"s", time.Second}, {"ms", time.Millisecond}, {"h", time.Hour}, {"d", 24 * time.Hour}}
}

// ParsePurgeInterval parses a value of autopurge.purgeInterval, such as 24 or 30m. It returns 0 and false for an invalid one.
func ParsePurgeInterval(text string) (time.Duration, bool) {
	for _, u := range units() {
		digits, ok := strings.CutSuffix(strings.ToLower(text), u.suffix)
		n, err := strconv.ParseInt(digits, 10, 64)
		if most := int64(math.MaxInt64 / u.length); ok && err == nil && -most <= n && n <= most {
			return time.Duration(n) * u.length, true
		}
	}
	return 0, false
}

// FormatPurgeInterval is the reverse of [ParsePurgeInterval]. Whole hours have no unit, so that every release reads them.
func FormatPurgeInterval(d time.Duration) string {
	for _, u := range units() {
		if d%u.length == 0 {
			return strconv.FormatInt(int64(d/u.length), 10) + u.suffix
		}
	}
	return strconv.FormatInt(d.Milliseconds(), 10) + "ms"
}
