package health

import (
	"fmt"
	"strings"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/inventory"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
)

// JudgeEngines degrades the verdict if Apache ZooKeeper answers where the inventory has a server of zkctl, or the reverse.
// It is not a part of [Survey.Judge], because commands that replace servers one by one succeed with such an ensemble.
func (s *Survey) JudgeEngines() {
	for i, m := range s.Members {
		v := s.Targets[i].Server
		if v == nil || m.State != fourletter.Serving || m.Version == "" || v.IsApache() != strings.Contains(m.Version, zkctlMark) {
			continue
		}
		reason := fmt.Sprintf("%s is Apache ZooKeeper %s, but the inventory has a server of zkctl there", m.Address, shortVersion(m.Version))
		if v.IsApache() {
			reason = m.Address + " is a server of zkctl, but the inventory has engine: apache for it"
		}
		s.Reasons, s.Verdict = append(s.Reasons, reason), max(s.Verdict, fourletter.Degraded)
		s.engineTry = lists.Add(s.engineTry, engineRemedies(v)...)
	}
}

func engineRemedies(v *inventory.Server) []string {
	const stopApache = "stop Apache's server and disable what starts it (a unit that requires it, rc.local, cron); then run zkctl start"
	switch {
	case v.IsApache():
		return []string{"if zkctl migrate was interrupted, run it again; otherwise get the current inventory with zkctl inventory pull"}
	case v.Apache.IsSet():
		return []string{
			"if zkctl migrate --back was interrupted, run it again; if it has ended, this inventory is outdated: get the current one with zkctl inventory pull",
			"only if zkctl doctor reports wrong-engine for the host, " + stopApache,
		}
	}
	return []string{
		"if zkctl was installed there, " + stopApache,
		"if the server is still to be replaced, go on with zkctl install --take-over, or start with zkctl adopt",
	}
}

// split reports whether several servers say that they lead.
func (s *Survey) split() bool { return s.Leaders() > 1 }
