// Package configfile connects configuration files with znodes: it fills templates with the data of znodes and notices when
// that changes, and it uploads files.
// It serves only zkctl's commands.
package configfile
