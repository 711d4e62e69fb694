// Package terminal runs zkctl on a pseudo terminal, after a client has put control characters wherever it can.
package terminal
