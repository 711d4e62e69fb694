// Package limits runs zkctl's commands against servers at their limits, and compares docs/limits.md with the code.
package limits
