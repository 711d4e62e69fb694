package health

import (
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/ui"
	"github.com/zkctl/zkctl/internal/shellquote"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/doctor"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/server/condition"
)

// Findings returns what doctor finds in the answers of the servers, without their hosts.
func (s *Survey) Findings() []doctor.Finding {
	f := doctor.Facts{At: time.Now(), Network: s.Flag}
	if s.Name != "" {
		f.Inventory = s.Flag
	}
	for i, m := range s.Members {
		server := doctor.Server{Name: s.Targets[i].Name, Status: m.Status, There: doctor.ShellOn(s.Targets[i].Address, SudoHere())}
		if len(s.Lists) > 0 && s.Lists[i] != "" { // else the id is only that of the inventory
			server.Members, server.ID = s.Lists[i], s.IDs[i]
		}
		if t := s.Targets[i].Server; t != nil {
			server.Voter, server.There, server.Adopted = t.Role == inventory.Participant, SudoThere(t), t.IsApache()
		}
		if s.Before != nil {
			server.Before, server.Metrics = s.Before[i], Numbers(m.Mntr)
		}
		f.Servers = append(f.Servers, server)
	}
	f.CountVoters()
	return doctor.Diagnose(f)
}

// Numbers returns the values of mntr that are numbers.
func Numbers(a fourletter.MntrAnswer) map[string]float64 {
	out := make(map[string]float64, len(a.Pairs))
	for _, p := range a.Pairs {
		if n, err := strconv.ParseFloat(p.Value, 64); err == nil {
			out[p.Key] = n
		}
	}
	return out
}

// reasoned reports whether the reasons of the verdict already say what a finding says.
func reasoned(f doctor.Finding) bool {
	return slices.Contains([]doctor.Code{doctor.ServerDown, doctor.NoQuorum, doctor.TwoLeaders, doctor.CutOff, doctor.Outside, doctor.OldEpoch, doctor.WrongEngine}, f.Code) ||
		slices.Contains(condition.Codes(), condition.Code(f.Code))
}

// attention returns the end of the verdict's line if the ensemble is healthy but has findings that are worse than warnings.
// Findings do not change the verdict: member lists, for example, differ for a moment during each change of the members.
func (s *Survey) attention(to ui.Screen) string {
	if s.Verdict != fourletter.Healthy {
		return ""
	}
	switch n := len(slices.DeleteFunc(s.Findings(), func(f doctor.Finding) bool { return reasoned(f) || f.Severity == doctor.Warning })); n {
	case 0:
		return ""
	case 1:
		return "; " + to.Paint(ui.ToneWarn, "1 finding needs attention")
	default:
		return "; " + to.Paint(ui.ToneWarn, fmt.Sprintf("%d findings need attention", n))
	}
}

// writeFindings prints the findings that the reasons do not include, and names zkctl doctor if something is wrong.
func (s *Survey) writeFindings(w io.Writer, to ui.Screen) error {
	all := s.Findings()
	for _, f := range all {
		if reasoned(f) {
			continue
		}
		on := ""
		if f.On != "" {
			on = f.On + ": "
		}
		fmt.Fprintf(w, "  %s\n", to.Paint(ui.ToneWarn, fmt.Sprintf("%s%s (%s): %s", on, f.Code, f.Severity, f.What)))
	}
	if len(all) == 0 && s.Verdict == fourletter.Healthy {
		return nil
	}
	_, err := fmt.Fprintf(w, "  more: %s\n", strings.TrimSpace("zkctl doctor "+s.Flag))
	return err
}

// findingsPage has an entry for each code.
const findingsPage = "https://github.com/zkctl/zkctl/blob/main/docs/reference/findings.md#"

// FindingReport is one thing that is wrong.
type FindingReport struct {
	Code     string     `json:"code"`            // such as disk-full; the list is in docs/reference/findings.md
	Severity string     `json:"severity"`        // critical: the ensemble does not serve; error or warning
	On       string     `json:"on"`              // the server or host; "" for the ensemble
	What     string     `json:"what"`            // what is wrong
	Since    *time.Time `json:"since,omitempty"` // absent if it is not known
	Why      string     `json:"why"`             // why it matters
	Advice   string     `json:"advice"`          // what to do; may be ""
	Commands []string   `json:"commands"`        // what to type next
	Page     string     `json:"page"`            // the documentation of the code
}

func ReportFinding(f doctor.Finding) FindingReport {
	r := FindingReport{Code: string(f.Code), Severity: string(f.Severity), On: f.On, What: f.What, Why: f.Why, Advice: f.Advice,
		Commands: append([]string{}, f.Commands...), Page: findingsPage + string(f.Code)}
	if !f.Since.IsZero() {
		r.Since = new(f.Since.UTC())
	}
	return r
}

// SudoThere returns how a shell command is run as root on the host of a server.
func SudoThere(s *inventory.Server) string {
	sudo := s.SSH.User != "root" && (s.SSH.Sudo == nil || *s.SSH.Sudo)
	if s.Connection == inventory.ConnectLocal {
		if s.SSH.Sudo != nil && *s.SSH.Sudo {
			return SudoHere()
		}
		return ""
	}
	words := "ssh "
	if s.SSH.Port != 0 && s.SSH.Port != 22 {
		words += "-p " + strconv.Itoa(s.SSH.Port) + " "
	}
	login := s.SSH.Address
	if s.SSH.User != "" {
		login = s.SSH.User + "@" + login
	}
	words += shellquote.Operand(login)
	if sudo {
		words += " sudo"
	}
	return words
}

func SudoHere() string {
	if os.Geteuid() == 0 {
		return ""
	}
	return "sudo"
}
