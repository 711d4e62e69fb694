package health

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/ui"
	"github.com/zkctl/zkctl/pkg/doctor"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
)

// writeFindings prints the warnings that no server has reported itself, and names zkctl doctor if something is wrong.
func (s *Survey) writeFindings(w io.Writer, to ui.Screen) error {
	for _, f := range s.Findings {
		reported := slices.ContainsFunc(s.conditions(), func(c conditionReport) bool { return c.Server == f.On && c.Text == f.What })
		if f.Severity == doctor.Warning && !reported {
			fmt.Fprintf(w, "  %s\n", to.Paint(ui.ToneWarn, f.Line()))
		}
	}
	if len(s.Findings) == 0 && s.Verdict == fourletter.Healthy {
		return nil
	}
	_, err := fmt.Fprintf(w, "  more: %s\n", strings.TrimSpace("zkctl doctor "+s.Facts.Network))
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
