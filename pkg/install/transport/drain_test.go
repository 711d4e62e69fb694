package transport

import (
	"bytes"
	"errors"
	"fmt"
	"os/exec"
	"sync"
	"testing"
	"time"

	"golang.org/x/crypto/ssh"
)

// longStall is longer than the silence that ends the outputs.
const longStall = (drainPauses + 2) * drainPause

// A stallingWriter stalls in its first call.
type stallingWriter struct {
	bytes.Buffer
	once sync.Once
}

func (w *stallingWriter) Write(b []byte) (int, error) {
	w.once.Do(func() { time.Sleep(longStall) })
	return w.Buffer.Write(b)
}

func TestSlowReceiverGetsAllOutput(t *testing.T) {
	t.Parallel()
	h, _ := connected(t)
	var out stallingWriter
	_, err := h.Run(testContext(t), Command{Argv: []string{"head", "-c", "1000000", "/dev/zero"}, Stdout: &out})
	if err != nil || out.Len() != 1000000 {
		t.Errorf("%d bytes arrived: %v", out.Len(), err)
	}
}

// sshd may send the exit status before the end of the output. The server is a fake here, so that it always does.
func TestOutputAfterExitStatus(t *testing.T) {
	t.Parallel()
	for name, x := range map[string]struct {
		between func(*wire)
		want    error
	}{
		"late":   {func(*wire) { time.Sleep(2 * drainPause) }, nil},
		"closed": {func(w *wire) { w.conns.closeAll() }, ErrConnectionLost},
		"silent": {func(w *wire) { close(w.silent) }, ErrConnectionLost},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			wires := make(chan *wire, 1)
			s := startFake(t, &ssh.ServerConfig{NoClientAuth: true}, func(ch ssh.Channel, line string) {
				out, _ := exec.CommandContext(t.Context(), "/bin/sh", "-c", line).Output() // the client checks it
				first, rest, _ := bytes.Cut(out, []byte("|"))
				_, _ = ch.Write(first)
				sendStatus(ch, 0)
				_, _ = ch.SendRequest("ping", true, nil) // the status has arrived after this
				x.between(<-wires)
				_, _ = ch.Write(rest)
				_ = ch.Close()
			})
			w, c := startWire(t, s.host+":"+s.port), newClient(t)
			wires <- w
			c.opts.KeepAlive, c.opts.Patience = drainPause, longStall
			c.know(t, fmt.Sprintf("[%s]:%s %s", w.host, w.port, ssh.MarshalAuthorizedKey(s.key.PublicKey())))
			h := c.mustDial(t, Target{Address: w.host, Port: number(w.port)})
			res, err := h.Run(testContext(t), Command{Argv: []string{"echo", "one|two"}})
			if !errors.Is(err, x.want) || err == nil && string(res.Stdout) != "onetwo\n" {
				t.Errorf("Run = %q, %v; want %v", res.Stdout, err, x.want)
			}
		})
	}
}
