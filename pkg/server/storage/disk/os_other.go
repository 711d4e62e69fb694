//go:build !linux

package disk

import (
	"errors"
	"os"
)

func datasync(f *os.File) error { return f.Sync() }

func writeBack(*os.File, int64, int64) error { return nil }

func dropCache(*os.File, int64, int64) {}

func reserve(*os.File, int64, int64) error { return errors.ErrUnsupported }
