package route

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"strings"
	"syscall"

	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

// Client returns a client that takes this way. conf is nil without TLS.
func (w *Way) Client(conf *tls.Config) fourletter.Client {
	return fourletter.Client{TLS: w.Secure(conf), Timeout: w.Timeout, Via: w}
}

// Ask sends a word to a client port. If neither the network nor a tunnel leads there, zkctl on the host sends it.
func (w *Way) Ask(ctx context.Context, conf *tls.Config, address, word string) ([]byte, error) {
	answer, err := w.Client(conf).Ask(ctx, address, word)
	if word == fourletter.Srvr {
		w.Memory.answered.Store(address, err == nil && !w.Tunneled())
	}
	if !noTunnel(err) {
		return answer, err
	}
	where := []string{"--config", w.Server.ConfigFile()}
	if conf == nil { // this needs no right to read the file
		where = []string{"--servers", OnHost(w.Server, w.Server.Ports.Client)}
	}
	if answer, said := w.run(ctx, word, where...); said == nil || errors.As(said, new(*fourletter.AskError)) {
		return answer, said
	}
	return nil, err
}

// Answered reports whether the last srvr that [Way.Ask] sent to an address was answered without the help of a host.
func (m *Memory) Answered(address string) bool {
	is, _ := m.answered.Load(address)
	return is == true
}

// AskByConfig lets zkctl on the host send a word, with the port and the certificates in a zoo.cfg there.
func (w *Way) AskByConfig(ctx context.Context, file, word string) ([]byte, error) {
	return w.run(ctx, word, "--config", file)
}

func (w *Way) run(ctx context.Context, word string, where ...string) ([]byte, error) {
	host, err := w.Host(ctx)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, 2*w.Timeout)
	defer cancel()
	argv := append([]string{w.Server.Paths.Binary, "4lw", "--timeout", w.Timeout.String()}, where...)
	res, err := host.Run(ctx, transport.Command{Argv: append(argv, word), Reads: true})
	if err == nil {
		w.Memory.tunneled.Store(w.Server.Name, true)
	}
	exit, ok := errors.AsType[*transport.ExitError](err)
	if !ok {
		return res.Stdout, err
	}
	for _, known := range []error{fourletter.ErrNotServing, fourletter.ErrNotWhitelisted, syscall.ECONNREFUSED} {
		if bytes.Contains(exit.Stderr, []byte(known.Error())) {
			address, _ := w.Server.ClientEndpoint()
			return nil, &fourletter.AskError{Word: word, Address: address, Err: known}
		}
	}
	line, _, _ := strings.Cut(string(exit.Stderr), "\n")
	return nil, errors.New("on its host: " + line)
}
