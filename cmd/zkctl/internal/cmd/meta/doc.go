// Package meta has the commands that describe zkctl itself: version, completion and man.
package meta
