package admin

import (
	"crypto/tls"
	"errors"
	"io"
	"net"
	"sync"
	"time"

	"github.com/zkctl/zkctl/pkg/server/metrics"
)

// secure returns a listener whose connections use TLS. With o.Plain, clients may also
// connect without TLS.
func secure(ln net.Listener, o Options) net.Listener {
	config := &tls.Config{MinVersion: tls.VersionTLS12, GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) {
		c := o.TLS().Clone()
		c.ClientAuth = tls.VerifyClientCertIfGiven
		if o.NoCertificate {
			c.ClientAuth = tls.NoClientCert
		}
		if o.NeedCertificate {
			c.ClientAuth = tls.RequireAndVerifyClientCert
		}
		c.NextProtos = []string{"http/1.1"}
		return c, nil
	}}
	if !o.Plain {
		return tls.NewListener(ln, config)
	}
	u := &unified{Listener: ln, config: config, insecure: &metrics.OrNew(o.Metrics).InsecureAdmin, ready: make(chan net.Conn), done: make(chan struct{})}
	go u.accept()
	return u
}

// acceptPause is the delay after an error of Accept.
const acceptPause = 50 * time.Millisecond

// handshakeByte is the first byte of a TLS connection, and never that of an HTTP request.
const handshakeByte = 0x16

// A unified listener detects TLS by the first byte of each connection. It waits for that
// byte in a separate goroutine.
type unified struct {
	net.Listener
	config   *tls.Config
	insecure *metrics.Counter // connections without TLS
	ready    chan net.Conn
	done     chan struct{}
	once     sync.Once
	err      error // the error of Accept; written before done is closed
}

func (u *unified) accept() {
	for {
		c, err := u.Listener.Accept()
		switch {
		case errors.Is(err, net.ErrClosed):
			u.once.Do(func() { u.err = err; close(u.done) })
			return
		case err != nil: // for example too many open files, until other connections end
			select {
			case <-u.done:
				return
			case <-time.After(acceptPause):
			}
		default:
			go u.detect(c)
		}
	}
}

func (u *unified) detect(c net.Conn) {
	var first [1]byte
	_ = c.SetReadDeadline(time.Now().Add(headerTimeout))
	if _, err := io.ReadFull(c, first[:]); err != nil {
		_ = c.Close()
		return
	}
	_ = c.SetReadDeadline(time.Time{})
	var conn net.Conn = &peeked{Conn: c, first: first[:]}
	if first[0] == handshakeByte {
		conn = tls.Server(conn, u.config)
	} else {
		u.insecure.Inc()
	}
	select {
	case u.ready <- conn:
	case <-u.done:
		_ = c.Close()
	}
}

// Accept implements [net.Listener].
func (u *unified) Accept() (net.Conn, error) {
	select {
	case c := <-u.ready:
		return c, nil
	case <-u.done:
		return nil, u.err
	}
}

// Close implements [net.Listener].
func (u *unified) Close() error {
	err := u.Listener.Close()
	u.once.Do(func() { u.err = net.ErrClosed; close(u.done) })
	return err
}

// A peeked connection returns its first byte again.
type peeked struct {
	net.Conn
	first []byte
}

// Read implements [net.Conn].
func (c *peeked) Read(b []byte) (int, error) {
	if len(c.first) > 0 && len(b) > 0 {
		n := copy(b, c.first)
		c.first = c.first[n:]
		return n, nil
	}
	return c.Conn.Read(b)
}
