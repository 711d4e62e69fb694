package testutil

import (
	"io"
	"net"
	"testing"
)

// Listen listens on loopback until the test ends.
func Listen(t testing.TB) net.Listener {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	Must(t, err)
	t.Cleanup(func() { _ = l.Close() })
	return l
}

// Serve listens on loopback until the test ends, and returns the address. It calls handle for one connection after the other.
func Serve(t testing.TB, handle func(net.Conn)) string {
	t.Helper()
	l := Listen(t)
	go func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			handle(conn)
		}
	}()
	return l.Addr().String()
}

// ServeWords is [Serve] for a server that answers four-letter words.
func ServeWords(t testing.TB, answer func(word string) string) string {
	t.Helper()
	return Serve(t, func(conn net.Conn) {
		var word [4]byte
		if _, err := io.ReadFull(conn, word[:]); err == nil {
			_, _ = io.WriteString(conn, answer(string(word[:]))) // the client notices what is missing
		}
		_ = conn.Close()
	})
}
