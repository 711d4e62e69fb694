package gather

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/host/driver"
	"github.com/zkctl/zkctl/pkg/install/internal/secure/authplan"
	"github.com/zkctl/zkctl/pkg/install/problem"
)

// Lacks is what an older program does not support of what the servers of a machine use.
type Lacks struct {
	Keys   []string         // of zoo.cfg, which it would ignore
	Logins *authplan.Change // nil if it accepts the same logins
}

// AskOlder asks a program that is to replace the one at dst which keys of zoo.cfg it knows. Every release prints them all,
// with their defaults.
func (m *Machine) AskOlder(older, dst string) (l Lacks) {
	for _, v := range lists.Filter(m.Servers, func(v inventory.Server) bool { return v.Paths.Binary == dst }) {
		v = m.Installed(v)
		conf := m.ReadHostConfig(v.ConfigFile())
		if conf.File == "" || v.IsApache() {
			continue
		}
		now, _ := m.knownKeys(v, dst) // a program that does not run uses nothing
		then, err := m.knownKeys(v, older)
		if len(now) == 0 || !m.Sure() || m.Fail(err) {
			continue
		}
		lost := lists.Filter(now, func(key string) bool { return !slices.Contains(then, key) })
		if slices.Contains(lost, authplan.KeyServersJAAS) && conf.Settings.Value(authplan.KeyServersJAAS) != "" {
			m.Fail(&problem.Problem{Op: "go back to an older zkctl on", On: v.Name, Do: "set auth.servers.open: true, and run zkctl install first",
				Err: errors.New("it cannot use the servers' generated password beside a JAAS file of your own")})
		}
		for _, s := range conf.Settings {
			if slices.Contains(lost, strings.TrimPrefix(s.Key, "zookeeper.")) {
				l.Keys = lists.Add(l.Keys, s.Key)
			}
		}
		if change := authplan.Without(m.ReadLogins(conf).Clients, lost); change.Drops() {
			l.Logins = &change
		}
	}
	return l
}

func (m *Machine) knownKeys(v inventory.Server, program string) (keys []string, err error) {
	res := m.ResultAs(v, nil, program, "server", "config", "--config", v.ConfigFile())
	if res.ExitCode != 0 {
		return nil, &problem.Problem{Op: "go back to an older zkctl on", On: v.Name, Do: "take that setting out of the inventory, and run zkctl install first",
			Err: errors.New("it does not accept zoo.cfg: " + cmp.Or(driver.LastError(string(res.Stderr)), strings.TrimSpace(string(res.Stderr))))}
	}
	for line := range strings.Lines(string(res.Stdout)) {
		key, _, _ := strings.Cut(line, "=")
		keys = append(keys, key)
	}
	return keys, nil
}

// Note says which keys the older program ignores, or returns "".
func (l Lacks) Note() string {
	if len(l.Keys) == 0 {
		return ""
	}
	return "the older zkctl ignores these keys of zoo.cfg: " + strings.Join(l.Keys, ", ")
}
