package transport

import (
	"context"
	"fmt"
	"net"
	"strconv"
	"strings"

	"github.com/zkctl/zkctl/pkg/install/problem"
)

// maxJumps limits the number of jumps, because ProxyJump settings may refer to each other.
const maxJumps = 8

// route returns the hops to the target. The last hop is the target itself.
func (d *Dialer) route(ctx context.Context, t Target, depth int) ([]*hop, error) {
	if depth > maxJumps {
		return nil, &problem.Problem{Op: "connect", On: t.Address, Err: fmt.Errorf("ProxyJump leads through more than %d hosts", maxJumps),
			Do: "check the ssh config for ProxyJump settings that refer to each other"}
	}
	if t.Name == "" {
		t.Name = t.Address
	}
	q := configQuery{files: d.opts.ConfigFiles, home: d.opts.Home, localUser: d.opts.LocalUser, alias: t.Address, user: t.User, port: t.Port, direct: t.Bastions != nil}
	cfg, err := readConfig(ctx, q)
	if err != nil {
		return nil, &problem.Problem{Op: "connect", On: t.Name, Err: err}
	}
	last, err := d.settle(t, q, cfg)
	if err != nil {
		return nil, &problem.Problem{Op: "connect", On: t.Name, Err: err}
	}
	jumps := t.Bastions
	if jumps == nil {
		if jumps, err = proxyJump(cfg, last.tokens); err != nil {
			return nil, &problem.Problem{Op: "connect", On: t.Name, Err: err, Do: "fix ProxyJump in the ssh config, or set the bastions in the inventory"}
		}
	}
	var hops []*hop
	for i, j := range jumps {
		if i > 0 {
			j.Bastions = []Target{} // it is reached through the previous hop
		}
		via, err := d.route(ctx, j, depth+1)
		if err != nil {
			return nil, err
		}
		hops = append(hops, via...)
	}
	return append(hops, last), nil
}

// proxyJump parses ProxyJump: a list of hosts, separated by commas, each as user@host:port or ssh://user@host:port.
func proxyJump(cfg clientConfig, tokens map[byte]string) ([]Target, error) {
	value, _ := cfg.proxy()
	if value.text == "" {
		return nil, nil
	}
	expanded, err := expandTokens(strings.Trim(value.text, `"`), tokens)
	if err != nil {
		return nil, fmt.Errorf("%s: ProxyJump: %w", value.place, err)
	}
	var jumps []Target
	for part := range strings.SplitSeq(expanded, ",") {
		t, err := ParseTarget(strings.TrimSpace(part))
		if err != nil {
			return nil, fmt.Errorf("%s: ProxyJump %s: %w", value.place, value.text, err)
		}
		jumps = append(jumps, t)
	}
	return jumps, nil
}

// ParseTarget parses host, user@host, user@host:port or user@[v6]:port, each with or without ssh://.
func ParseTarget(s string) (Target, error) {
	var t Target
	rest := strings.TrimPrefix(s, "ssh://")
	if i := strings.LastIndexByte(rest, '@'); i >= 0 {
		t.User, rest = rest[:i], rest[i+1:]
	}
	t.Address = rest
	if host, port, err := net.SplitHostPort(rest); err == nil {
		n, err := strconv.ParseUint(port, 10, 16)
		if err != nil || n == 0 {
			return Target{}, fmt.Errorf("%q is not user@host:port", s)
		}
		t.Address, t.Port = host, int(n)
	}
	t.Address = strings.TrimSuffix(strings.TrimPrefix(t.Address, "["), "]")
	// A ProxyCommand would take a name that begins with a dash for an option.
	if t.Address == "" || strings.ContainsAny(t.Address, " \t/") || t.Address[0] == '-' || strings.HasPrefix(t.User, "-") {
		return Target{}, fmt.Errorf("%q is not user@host:port", s)
	}
	return t, nil
}
