package oncall

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/health"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/doctor"
	"github.com/zkctl/zkctl/pkg/doctor/gather"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

// onHost returns a target that the zkctl on its host asks, with the server's own certificate.
func onHost(t cmdutil.Target, host transport.Host, timeout time.Duration) cmdutil.Target {
	t.OnHost = func(ctx context.Context, word string) ([]byte, error) {
		ctx, cancel := context.WithTimeout(ctx, 2*timeout)
		defer cancel()
		argv := []string{t.Server.Paths.Binary, "4lw", "--timeout", timeout.String(), "--config", t.Server.ConfigFile(), word}
		res, err := host.Run(ctx, transport.Command{Argv: argv, Reads: true})
		exit, ok := errors.AsType[*transport.ExitError](err)
		if !ok {
			return res.Stdout, err
		}
		for _, known := range []error{fourletter.ErrNotServing, fourletter.ErrNotWhitelisted, syscall.ECONNREFUSED} {
			if bytes.Contains(exit.Stderr, []byte(known.Error())) {
				return nil, &fourletter.AskError{Word: word, Address: t.Address, Err: known}
			}
		}
		line, _, _ := strings.Cut(string(exit.Stderr), "\n")
		return nil, errors.New("on its host: " + line)
	}
	return t
}

// examineBy is [gather.Network] for a target that cannot be asked from here. It leaves out the list of clients.
func examineBy(ctx context.Context, t cmdutil.Target, timeout time.Duration) doctor.Server {
	s := doctor.Server{Name: t.Name, Status: t.Status(ctx, timeout), ClientsErr: t.Lacks, Metrics: make(map[string]float64)}
	s.Inside = s.Status.State != fourletter.Unreachable
	for _, p := range s.Status.Mntr.Pairs {
		if n, err := strconv.ParseFloat(p.Value, 64); err == nil {
			s.Metrics[p.Key] = n
		}
	}
	var answer []byte
	answer, s.MembersErr = t.Ask(ctx, timeout, fourletter.Conf)
	conf, _ := fourletter.ParseConf(answer) // without an answer, it is empty
	gather.AddConf(&s, conf)
	return s
}

// A hostSurvey asks the servers for zkctl status, on their hosts if necessary. It keeps the connections for --watch.
type hostSurvey struct {
	*statusOptions
	hosts *readers
	err   error // why no host could be reached
}

func (h *hostSurvey) close() {
	if h.hosts != nil {
		h.hosts.Close()
	}
}

func (h *hostSurvey) ask(ctx context.Context, chosen cmdutil.Selection) *health.Survey {
	direct := health.Ask(ctx, chosen.Ensemble, chosen.Targets, h.targets.Timeout)
	if !h.targets.MayAskOnHosts() || !shutOut(direct) {
		return direct
	}
	if h.hosts == nil && h.err == nil {
		var servers []inventory.Server
		for _, t := range chosen.Targets {
			servers = append(servers, *t.Server)
		}
		var o readerOptions
		o.Env, o.Output = h.env, h.output
		h.hosts, h.err = o.connect(ctx, servers)
	}
	if h.err != nil {
		line, _, _ := strings.Cut(h.err.Error(), "\n")
		direct.Note("the servers could not be asked on their hosts either: " + line)
		return direct
	}
	targets := slices.Clone(chosen.Targets)
	errs := h.hosts.each(func(i int, host transport.Host, v inventory.Server) error {
		targets[i] = onHost(targets[i], host, h.targets.Timeout)
		_, err := host.Stat(ctx, v.ConfigFile()) // it also shows a lost connection
		return err
	})
	for i, err := range errs {
		if err != nil {
			targets[i].OnHost = func(context.Context, string) ([]byte, error) { return nil, err }
		}
	}
	if h.watch > 0 {
		h.hosts.keep(ctx, io.Discard, errs)
	}
	s := health.Ask(ctx, chosen.Ensemble, targets, h.targets.Timeout)
	s.Note("the servers were asked on their hosts, because this machine cannot connect as a client")
	return s
}

// shutOut reports whether this machine lacks files for TLS, or may be behind a firewall. A refused connection is no sign of
// that: it is what a stopped server looks like.
func shutOut(s *health.Survey) bool {
	blocked := false
	for i, t := range s.Targets {
		if t.Lacks != nil {
			return true
		}
		m := s.Members[i]
		if t.Server == nil || t.Server.IsApache() || m.State != fourletter.Unreachable {
			return false
		}
		op, ok := errors.AsType[*net.OpError](m.Err)
		blocked = blocked || ok && op.Op == "dial" && !errors.Is(op, syscall.ECONNREFUSED) && t.Server.Connection != inventory.ConnectLocal
	}
	return blocked
}
