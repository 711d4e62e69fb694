// Package limits runs zkctl's commands against servers at their limits, and compares docs/reference/limits.md with the code.
package limits
