package config

import (
	"fmt"
	"math"
	"strconv"
	"time"
)

func limitSettings() []setting {
	conn := func(c *Config) *ConnThrottle { return &c.ConnThrottle }
	req := func(c *Config) *RequestThrottle { return &c.RequestThrottle }
	const anyInt = math.MinInt32
	return []setting{
		orDefault(number("connection_throttle_tokens", anyInt, math.MaxInt32, func(c *Config) *int { return &conn(c).Tokens })),
		orDefault(millis("connection_throttle_fill_time", 1, func(c *Config) *time.Duration { return &conn(c).FillTime })),
		orDefault(number("connection_throttle_fill_count", 1, math.MaxInt32, func(c *Config) *int { return &conn(c).FillCount })),
		orDefault(millis("connection_throttle_freeze_time", anyInt, func(c *Config) *time.Duration { return &conn(c).FreezeTime })),
		orDefault(ratio("connection_throttle_drop_increase", 0, 1, func(c *Config) *float64 { return &conn(c).DropIncrease })),
		orDefault(ratio("connection_throttle_drop_decrease", 0, 1, func(c *Config) *float64 { return &conn(c).DropDecrease })),
		orDefault(ratio("connection_throttle_decrease_ratio", 0, 1, func(c *Config) *float64 { return &conn(c).DecreaseRatio })),
		javaBool("connection_throttle_weight_enabled", func(c *Config) *bool { return &conn(c).WeightEnabled }),
		orDefault(number("connection_throttle_global_session_weight", 1, math.MaxInt32, func(c *Config) *int { return &conn(c).GlobalWeight })),
		orDefault(number("connection_throttle_local_session_weight", 1, math.MaxInt32, func(c *Config) *int { return &conn(c).LocalWeight })),
		orDefault(number("connection_throttle_renew_session_weight", 1, math.MaxInt32, func(c *Config) *int { return &conn(c).RenewWeight })),
		orDefault(number("request_throttle_max_requests", anyInt, math.MaxInt32, func(c *Config) *int { return &req(c).MaxRequests })),
		orDefault(millis("request_throttle_stall_time", 1, func(c *Config) *time.Duration { return &req(c).StallTime })),
		javaBool("request_throttle_drop_stale", func(c *Config) *bool { return &req(c).DropStale }),
		javaBool("request_stale_connection_check", func(c *Config) *bool { return &req(c).StaleConnectionCheck }),
		javaBool("request_stale_latency_check", func(c *Config) *bool { return &req(c).StaleLatencyCheck }),
		orDefault(millis("throttled_op_wait_time", anyInt, func(c *Config) *time.Duration { return &req(c).OpWaitTime })),
		orDefault(number("largeRequestThreshold", anyInt, math.MaxInt32, func(c *Config) *int { return &req(c).LargeThreshold })),
		orDefault(number("largeRequestMaxBytes", 1, math.MaxInt32, func(c *Config) *int { return &req(c).LargeMaxBytes })),
		orDefault(number("multiRead.maxOps", anyInt, math.MaxInt32, func(c *Config) *int { return &c.MultiReadMaxOps })),
		orDefault(number("multiRead.maxResponseBytes", math.MinInt64, math.MaxInt64, func(c *Config) *int64 { return &c.MultiReadMaxResponseBytes })),
		javaBool("enforceQuota", func(c *Config) *bool { return &c.EnforceQuota }),
		memoryLimit("memoryLimitInMb"),
		orDefault(millis("nio.sessionlessCnxnTimeout", 1, func(c *Config) *time.Duration { return &c.SessionlessTimeout })),
	}
}

// leastMemoryInMb is the lowest memory limit with which a server can work.
const leastMemoryInMb = 64

// memoryLimit is a number of MiB, or 0.
func memoryLimit(name string) setting {
	s := number(name, 0, math.MaxInt32, func(c *Config) *int64 { return &c.MemoryLimitInMb })
	parse := s.set
	s.set = func(c *Config, v string) *complaint {
		bad := parse(c, v)
		if bad == nil && c.MemoryLimitInMb > 0 && c.MemoryLimitInMb < leastMemoryInMb {
			bad = &complaint{problem: v + tooSmall}
		}
		if bad != nil {
			bad.do = fmt.Sprintf("write a number of MiB from %d on, such as 4096, or 0 for no limit", leastMemoryInMb)
		}
		return bad
	}
	return s
}

// ratio is a number with a fraction.
func ratio(name string, lo, hi float64, field func(*Config) *float64) setting {
	return setting{name: name, set: func(c *Config, v string) *complaint {
		n, err := strconv.ParseFloat(v, 64)
		switch {
		case err != nil || math.IsNaN(n):
			return &complaint{fmt.Sprintf("%q is not a number", v), "write for instance 0.5"}
		case n < lo:
			return &complaint{v + tooSmall, fmt.Sprintf("write at least %g", lo)}
		case n > hi:
			return &complaint{v + " is too large", fmt.Sprintf("write at most %g", hi)}
		}
		*field(c) = n
		return nil
	}, get: func(c *Config) string { return strconv.FormatFloat(*field(c), 'g', -1, 64) }}
}
