// Package hostfile reads and removes files of a host that may not exist.
package hostfile

import (
	"bytes"
	"context"
	"errors"
	"io/fs"
	"syscall"

	"github.com/zkctl/zkctl/pkg/install/transport"
)

// Stat returns information about a file, or nil if it does not exist.
func Stat(ctx context.Context, h transport.Host, path string) (*transport.FileInfo, error) {
	info, err := h.Stat(ctx, path)
	switch {
	case IsNotExist(err):
		return nil, nil
	case err != nil:
		return nil, err
	}
	return &info, nil
}

// Read reads a file. It returns nil if the file does not exist.
func Read(ctx context.Context, h transport.Host, path string) ([]byte, error) {
	data, err := h.ReadFile(ctx, path)
	if IsNotExist(err) {
		return nil, nil
	}
	return data, err
}

// Remove removes a file, if it exists.
func Remove(ctx context.Context, h transport.Host, path string) error {
	err := h.Remove(ctx, path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// IsNotExist reports whether an error means that a path does not exist.
func IsNotExist(err error) bool {
	return errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR)
}

// WrittenByZkctl reports whether a file was written from one of zkctl's templates.
func WrittenByZkctl(text []byte) bool {
	return bytes.Contains(text[:min(len(text), 400)], []byte("Written by zkctl"))
}

// List returns the entries of a directory, or none if it does not exist.
func List(ctx context.Context, h transport.Host, dir string) ([]transport.FileInfo, error) {
	entries, err := h.ReadDir(ctx, dir)
	if IsNotExist(err) {
		return nil, nil
	}
	return entries, err
}
