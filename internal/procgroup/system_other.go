//go:build !linux

package procgroup

import "os"

// adoptOrphans does nothing. On these systems, the guard knows only the process group of the command.
func adoptOrphans() error { return nil }

func ownProgram() (string, error) { return os.Executable() }
