package ui

import (
	"strconv"
	"time"
)

type LatencyTimes struct {
	P50 float64 `json:"p50_ms"`
	P90 float64 `json:"p90_ms"`
	P99 float64 `json:"p99_ms"`
	Max float64 `json:"max_ms"`
}

func Milliseconds(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }

// ShortMS formats milliseconds in at least two figures.
func ShortMS(ms float64) string {
	switch {
	case ms >= 100:
		return strconv.FormatFloat(ms, 'f', 0, 64)
	case ms >= 1:
		return strconv.FormatFloat(ms, 'f', 1, 64)
	}
	return strconv.FormatFloat(ms, 'f', 2, 64)
}
