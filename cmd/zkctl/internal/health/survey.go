package health

import (
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/target"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/ui"
	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/internal/route"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/doctor"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/server/condition"
)

// EnsembleReport is the output of status with -o json and -o yaml. Releases add fields and
// never rename or remove them.
type EnsembleReport struct {
	Ensemble   string            `json:"ensemble"`   // the inventory's name; "" with --servers
	Connect    string            `json:"connect"`    // the connect string for clients: the addresses of Servers
	Conditions []conditionReport `json:"conditions"` // problems that servers report
	Verdict    string            `json:"verdict"`    // healthy, degraded or not_serving
	Reasons    []string          `json:"reasons"`    // why it is not healthy, the gravest first
	Try        []string          `json:"try"`        // remedies for the reasons
	Notes      []string          `json:"notes"`      // harmless oddities
	Leader     *string           `json:"leader"`     // name of the server that leads; null when none answered
	Servers    []serverReport    `json:"servers"`    // in the order of the inventory or of --servers
	Findings   []FindingReport   `json:"findings"`   // what zkctl doctor finds without the hosts

	ToleratedFailures *int `json:"tolerated_failures"` // how many more voters may fail, whichever they are; null if the voters are unknown
	LinksTried        bool `json:"links_tried"`        // the voters have tried each other's quorum ports; else that number is only counted

	MayStop    *StopReport       `json:"may_stop,omitempty"`   // only with status --may-stop
	Preference *preferenceReport `json:"preference,omitempty"` // why the leader leads; absent without priorities

	LastElection *TimelineEntry `json:"last_election"` // null if no server reports one
	LastPurge    *TimelineEntry `json:"last_purge"`    // likewise

	LastBackup *backupReport `json:"last_backup,omitempty"` // the newest scheduled one; absent if no server reports one
	UndoSince  time.Time     `json:"undo_since,omitzero"`   // from then on, the servers that serve have all history; absent likewise
}

// Problems returns why the ensemble is not healthy, and then the warnings, such as a disk that fills or a backup that fails.
func (r EnsembleReport) Problems() []string {
	out := slices.Clone(r.Reasons)
	for _, c := range r.Conditions {
		if c.Gravity == string(condition.Warning) {
			out = lists.Add(out, c.Server+": "+c.Text)
		}
	}
	for _, f := range r.Findings {
		if f.Severity == string(doctor.Warning) || len(r.Reasons) == 0 {
			out = lists.Add(out, strings.TrimPrefix(f.On+": "+f.What, ": "))
		}
	}
	return out
}

// conditionReport is a condition that a server of zkctl's has set.
type conditionReport struct {
	Server  string `json:"server"`  // its name
	Code    string `json:"code"`    // such as tree-differs; the list is in docs/troubleshoot.md
	Gravity string `json:"gravity"` // error, with which the verdict is not healthy, or warning
	Text    string `json:"text"`    // one sentence
	Do      string `json:"do"`      // the remedy; may be ""
}

// serverReport is one server. Unknown values are null.
type serverReport struct {
	Name          string   `json:"name"`               // as the inventory calls it, else the address
	Address       string   `json:"address"`            // host:port that was asked
	ID            *int     `json:"id"`                 // the number in its myid
	Role          *string  `json:"role"`               // leader, follower, observer, standalone or read-only
	Leader        bool     `json:"leader"`             // leads the ensemble
	NoVote        bool     `json:"no_vote"`            // follows, and the leader's member list does not name it
	GivenUp       bool     `json:"given_up,omitempty"` // by zkctl recover; it may serve the old data
	State         string   `json:"state"`              // serving, not_serving, unreachable or unknown
	Error         *string  `json:"error"`              // why it is not serving
	Zxid          *string  `json:"zxid"`               // last transaction, in hexadecimal with 0x
	Epoch         *uint32  `json:"epoch"`              // that of the zxid
	Lag           *int64   `json:"lag"`                // transactions the leader was ahead
	Connections   *int64   `json:"connections"`
	Outstanding   *int64   `json:"outstanding"`    // requests that wait
	LatencyMin    *int64   `json:"latency_min_ms"` // since the server's start, as the next two
	LatencyAvg    *float64 `json:"latency_avg_ms"`
	LatencyMax    *int64   `json:"latency_max_ms"`
	Received      *int64   `json:"packets_received"`
	Sent          *int64   `json:"packets_sent"`
	Znodes        *int64   `json:"znodes"`
	Ephemerals    *int64   `json:"ephemerals"` // this one and the next five need mntr in the whitelist
	Watches       *int64   `json:"watches"`
	DataBytes     *int64   `json:"data_bytes"` // paths and data of all znodes
	UptimeSeconds *int64   `json:"uptime_seconds"`
	Learners      *int64   `json:"learners"`         // of a leader: followers and observers connected to it
	Synced        *int64   `json:"synced_followers"` // of a leader
	Version       *string  `json:"version"`          // as the server writes it
	ZkctlVersion  *string  `json:"zkctl_version"`    // null for a server of Apache ZooKeeper

	DataDirFree     *int64 `json:"data_dir_free_bytes"` // in the file system of dataDir; Apache's servers do not report it and the next three
	DataDirTotal    *int64 `json:"data_dir_total_bytes"`
	DataLogDirFree  *int64 `json:"data_log_dir_free_bytes"`
	DataLogDirTotal *int64 `json:"data_log_dir_total_bytes"`
}

func (s *Survey) connectString() string {
	return strings.Join(lists.Map(s.Targets, func(t target.Target) string { return t.Address }), ",")
}

// Exit is the error that ends the command with the status of the verdict.
func (s *Survey) Exit() error {
	if s.Verdict == fourletter.Healthy {
		return nil
	}
	return cmdutil.ExitError(s.Verdict.ExitStatus())
}

// try returns the remedies without duplicates.
func (s *Survey) try() []string {
	var out []string
	for _, c := range s.conditions() {
		if c.Do != "" {
			out = lists.Add(out, c.Do)
		}
	}
	return lists.Add(out, s.tryElse()...)
}

// conditions returns the problems that the servers report.
func (s *Survey) conditions() []conditionReport {
	out := []conditionReport{}
	for i, m := range s.Members {
		for _, c := range m.Conditions {
			out = append(out, conditionReport{Server: s.Targets[i].Name, Code: string(c.Code), Gravity: string(c.Gravity), Text: c.Text, Do: c.Do})
		}
	}
	return out
}

// tryElse returns the remedies apart from those of the conditions. It skips servers that do
// not serve and report the reason as a condition.
func (s *Survey) tryElse() []string {
	var out []string
	if s.split() {
		out = append(out, "a replaced leader gives up within syncLimit. If this lasts, the servers have different member lists, and their data diverge: "+
			"stop the clients' writes, back up both sides, and compare the lists")
	}
	out = append(out, s.Remedies...)
	remote := false // a server on another machine did not answer here
	for i, m := range s.Members {
		if m.GivenUp || m.State == fourletter.NotServing && len(m.Conditions) > 0 {
			continue
		}
		out = lists.Add(out, s.remedies(i)...)
		t := s.Targets[i]
		if m.State == fourletter.Unreachable && t.Server != nil && t.Server.Connection == inventory.ConnectSSH {
			remote = true
		}
	}
	if s.Leads() < 0 && s.Verdict == fourletter.Degraded && len(s.Members) > 0 {
		do := "name all servers of the ensemble, with -i or --servers, to see the one that leads"
		if s.Name != "" {
			do = "the leader is not in the inventory: if it was taken out, run the command again that removes it from the ensemble (zkctl reconfig, or zkctl install without reconfigEnabled)"
		}
		out = append(out, do)
	}
	if remote && !s.tunneled() {
		out = append(out, "if only SSH gets through to it, set "+route.Env+"=ssh")
	}
	return out
}

// remedies returns the advice for the error of one server. That of the error itself does not know whether the others serve.
func (s *Survey) remedies(i int) []string {
	err := s.Members[i].Err
	if s.Verdict == fourletter.Down || !errors.Is(err, fourletter.ErrNotServing) {
		return problem.Remedies(err)
	}
	return []string{"the ensemble serves without " + s.Targets[i].Name + ": look at the log of that server, and check that it reaches the quorum and election ports of the others"}
}

// notes names the servers without a vote, and the reasons for missing values in the table.
func (s *Survey) notes() []string {
	out := []string{}
	var blind, silent []string
	for i, m := range s.Members {
		if m.NoVote {
			out = append(out, s.Targets[i].Name+" has no vote: the ensemble's member list does not name it; zkctl reconfig adds it (zkctl install, where reconfigEnabled is not set)")
		}
		if errors.Is(m.MntrErr, fourletter.ErrNotWhitelisted) {
			blind = append(blind, s.Targets[i].Name)
		} else if m.MntrErr != nil {
			out = append(out, fmt.Sprintf("data size and uptime of %s are not known: %v", s.Targets[i].Name, m.MntrErr))
		}
		if errors.Is(m.EnviErr, fourletter.ErrNotWhitelisted) && m.State == fourletter.NotServing && (s.Targets[i].Server == nil || !s.Targets[i].Server.IsApache()) {
			silent = append(silent, s.Targets[i].Name)
		}
	}
	if len(silent) > 0 {
		out = append(out, "envi is not in 4lw.commands.whitelist of "+strings.Join(silent, ", ")+": zkctl servers report their problems there")
	}
	if len(blind) > 0 {
		out = append(out, "mntr is not in 4lw.commands.whitelist of "+strings.Join(blind, ", ")+": data size and uptime are not known")
	}
	if s.tunneled() {
		out = append(out, "the servers were asked on their hosts, because this machine does not connect as a client")
	}
	return slices.Concat(out, s.Facts.TreeNotes(), s.memberNotes(), s.WithheldNotes())
}

// WithheldNotes names the servers that would have told more through SSH.
func (s *Survey) WithheldNotes() []string {
	failed := lists.Filter(s.Targets, func(t target.Target) bool { return t.Withheld() != "" })
	if len(failed) == 0 {
		return nil
	}
	names := lists.Map(failed, func(t target.Target) string { return t.Name })
	return []string{"not all is known of " + strings.Join(names, ", ") + ": " + failed[0].Withheld()}
}

func (s *Survey) tunneled() bool {
	return slices.ContainsFunc(s.Targets, func(t target.Target) bool { return t.Way.Tunneled() })
}

// split reports whether several servers say that they lead.
func (s *Survey) split() bool { return s.Leaders() > 1 }

// Tolerated returns the number of tolerated failures for a report.
func (s *Survey) Tolerated() *int {
	if s.Tolerates < 0 {
		return nil
	}
	return &s.Tolerates
}

// VerdictName returns the verdict for a report.
func (s *Survey) VerdictName() string { return token(s.Verdict.String()) }

// token replaces the spaces of a phrase for json.
func token(phrase string) string { return strings.ReplaceAll(phrase, " ", "_") }

func (s *Survey) Report() EnsembleReport {
	r := EnsembleReport{
		Ensemble: s.Name, Conditions: s.conditions(), Verdict: s.VerdictName(), Reasons: append([]string{}, s.Reasons...), Try: append([]string{}, s.try()...), Notes: s.notes(),
		Servers: make([]serverReport, len(s.Members)), Findings: []FindingReport{}, Connect: s.connectString(),
		ToleratedFailures: s.Tolerated(), LinksTried: s.LinksTried, Preference: s.preference(),
	}
	for _, f := range s.Findings {
		r.Findings = append(r.Findings, ReportFinding(f))
	}
	for i := range s.Members {
		r.Servers[i] = s.Server(i)
	}
	r.LastElection, r.LastPurge, _ = s.lastEvents()
	r.LastBackup, r.UndoSince = s.lastBackup(), s.undoSince()
	if s.Leader >= 0 {
		r.Leader = &r.Servers[s.Leader].Name
	}
	return r
}

func (s *Survey) Server(i int) serverReport {
	m, t := s.Members[i], s.Targets[i]
	r := serverReport{Name: t.Name, Address: t.Address, Leader: m.Leader, NoVote: m.NoVote, GivenUp: m.GivenUp, State: token(m.State.String())}
	if id := s.Facts.Servers[i].ID; id > 0 {
		r.ID = &id
	}
	if m.Err != nil {
		r.Error = new(m.Err.Error())
	}
	if m.State != fourletter.Serving {
		return r
	}
	r.Role, r.Version = &m.Role, &m.Version
	if own := zkctlVersion(m.Version); own != "" {
		r.ZkctlVersion = &own
	}
	r.Zxid, r.Epoch = new(m.Zxid.String()), new(m.Zxid.Epoch())
	if m.LagKnown {
		r.Lag = new(max(m.Lag, 0)) // the servers were not asked in one instant
	}
	r.Connections, r.Outstanding, r.Znodes = &m.Connections, &m.Outstanding, &m.NodeCount
	r.LatencyMin, r.LatencyAvg, r.LatencyMax = &m.Latency.Min, &m.Latency.Avg, &m.Latency.Max
	r.Received, r.Sent = &m.Received, &m.Sent
	r.Ephemerals, r.Watches, r.DataBytes = known(m.Ephemerals), known(m.Watches), known(m.DataSize)
	r.Learners, r.Synced = known(m.Followers), known(m.SyncedFollowers)
	if d := m.DataDir; d != nil {
		r.DataDirFree, r.DataDirTotal = &d.Free, &d.Total
	}
	if d := m.DataLogDir; d != nil {
		r.DataLogDirFree, r.DataLogDirTotal = &d.Free, &d.Total
	}
	if m.Uptime >= 0 {
		r.UptimeSeconds = known(int64(m.Uptime / time.Second))
	}
	return r
}

// known returns nil for a value that the server did not report.
func known(n int64) *int64 {
	if n == fourletter.Unknown {
		return nil
	}
	return &n
}

// Write prints the reported problems, the table and the verdict.
func (s *Survey) Write(w io.Writer, to ui.Screen) error {
	conditions := s.conditions()
	for _, c := range conditions {
		t := ui.ToneBad
		if c.Gravity == string(condition.Warning) {
			t = ui.ToneWarn
		}
		fmt.Fprintln(w, to.Paint(t, fmt.Sprintf("%s: %s (%s): %s", c.Server, c.Code, c.Gravity, c.Text)))
		if c.Do != "" {
			fmt.Fprintf(w, "  try: %s\n", c.Do)
		}
	}
	if len(conditions) > 0 {
		fmt.Fprintln(w)
	}
	grid := s.table()
	dropped, err := grid.Write(w, to)
	if err != nil {
		return err
	}
	noSpace, noVersion := slices.Contains(dropped, freeColumn), slices.Contains(dropped, versionColumn)
	dropped = slices.DeleteFunc(dropped, func(title string) bool { return title == freeColumn || title == versionColumn }) // lines below have them
	if len(dropped) > 0 {
		fmt.Fprintf(w, "(no room for %s; --wide shows them)\n", strings.Join(dropped, ", "))
	}
	fmt.Fprintln(w)
	var short []string // the sentences stand above the table
	for _, c := range conditions {
		if c.Gravity != string(condition.Warning) {
			short = append(short, c.Server+" reports "+c.Code)
		}
	}
	if err := s.printVerdict(w, to, append(short, s.Reasons[len(short):]...), s.tryElse()); err != nil {
		return err
	}
	if noVersion {
		s.writeVersions(w)
	}
	if noSpace {
		s.writeLeastSpace(w)
	}
	s.writeLast(w)
	s.writeLastBackup(w)
	WriteUndoReach(w, "  ", s.undoSince())
	return s.writeFindings(w, to)
}

// WriteVerdict prints the verdict, its reasons and the remedies.
func (s *Survey) WriteVerdict(w io.Writer, to ui.Screen) error {
	return s.printVerdict(w, to, s.Reasons, s.try())
}

func (s *Survey) printVerdict(w io.Writer, to ui.Screen, reasons, try []string) error {
	name := "ensemble"
	if s.Name != "" {
		name = "ensemble " + s.Name
	}
	verdict := [...]string{"HEALTHY", "DEGRADED, but serving", "NOT SERVING"}[s.Verdict]
	if s.split() {
		verdict += " as one ensemble"
	}
	fmt.Fprintf(w, "%s: %s%s\n", name, to.Paint(s.Tone(), verdict), s.summary())
	for _, reason := range reasons {
		fmt.Fprintf(w, "  - %s\n", reason)
	}
	for _, do := range try {
		fmt.Fprintf(w, "  try: %s\n", do)
	}
	if line := s.Survives(); line != "" {
		fmt.Fprintf(w, "  %s\n", line)
	}
	if p := s.preference(); p != nil {
		fmt.Fprintf(w, "  leader: %s\n", p.Text)
	}
	for _, note := range s.notes() {
		fmt.Fprintf(w, "  note: %s\n", note)
	}
	return nil
}

// ServingCount returns the number of servers that serve.
func (s *Survey) ServingCount() int {
	return lists.Count(s.Members, func(m fourletter.Member) bool { return m.State == fourletter.Serving && !m.GivenUp })
}

// Tone returns the color of the verdict.
func (s *Survey) Tone() ui.Tone { return [...]ui.Tone{ui.ToneGood, ui.ToneWarn, ui.ToneBad}[s.Verdict] }

// summary counts the servers that serve.
func (s *Survey) summary() string {
	out := fmt.Sprintf(" (%d of %d servers serve", s.ServingCount(), len(s.Members))
	if s.Leader >= 0 && !s.split() {
		out += ", " + s.Targets[s.Leader].Name + " leads"
	}
	return out + ")"
}

func (s *Survey) table() *ui.Table {
	t := &ui.Table{Columns: []ui.Column{
		{Title: "HOST"}, {Title: "ADDRESS", Drop: 1}, {Title: "ID", Right: true}, {Title: "ROLE"}, {Title: "STATE"},
		{Title: "ZXID"}, {Title: "EPOCH", Right: true, Drop: 10}, {Title: "LAG", Right: true},
		{Title: "CONN", Right: true, Drop: 2}, {Title: "OUTST", Right: true, Drop: 3}, {Title: "LATENCY", Right: true, Drop: 5},
		{Title: "ZNODES", Right: true, Drop: 7}, {Title: "DATA", Right: true, Drop: 8}, {Title: versionColumn, Drop: 9}, {Title: "UPTIME", Right: true, Drop: 6},
	}}
	space := s.leastSpace() >= 0
	if space {
		t.Columns = append(t.Columns, ui.Column{Title: freeColumn, Right: true, Drop: 4})
	}
	for i := range s.Members {
		row := s.row(i)
		if space {
			row = append(row, s.freeSpace(i))
		}
		t.Add(s.tone(i), row...)
	}
	if s.Name == "" { // the address is the name
		t.Columns = append(t.Columns[:1:1], t.Columns[2:]...)
		t.Columns[0].Title = "SERVER"
		for i, r := range t.Rows {
			t.Rows[i] = append(r[:1:1], r[2:]...)
		}
	}
	return t
}

func (s *Survey) tone(i int) ui.Tone {
	m := s.Members[i]
	switch {
	case m.State == fourletter.Unreachable, m.GivenUp:
		return ui.ToneBad
	case m.State != fourletter.Serving, m.OtherEpoch, m.ReadOnly:
		return ui.ToneWarn
	case m.Leader:
		return ui.ToneLead
	}
	return ui.ToneNone
}

// row is the line of one server; the leader's role has a star.
func (s *Survey) row(i int) []string {
	m, t := s.Members[i], s.Targets[i]
	id, state := "", m.State.String()
	if n := s.Facts.Servers[i].ID; n > 0 {
		id = strconv.Itoa(n)
	}
	if m.GivenUp {
		state = "given up"
	}
	if m.State != fourletter.Serving || m.GivenUp {
		role := ""
		if t.Server != nil {
			role = string(t.Server.Role)
		}
		return []string{t.Name, t.Address, id, role, strings.ToUpper(state), "", "", "", "", "", "", "", "", "", ""}
	}
	role, lag, data, uptime := m.Role, "", "", ""
	if m.Leader {
		role += "*"
	}
	if m.LagKnown {
		lag = strconv.FormatInt(max(m.Lag, 0), 10)
	}
	if m.DataSize != fourletter.Unknown {
		data = humanize.Size(m.DataSize)
	}
	if m.Uptime >= 0 {
		uptime = humanize.Age(m.Uptime)
	}
	latency := fmt.Sprintf("%d/%s/%dms", m.Latency.Min, strconv.FormatFloat(math.Round(m.Latency.Avg*100)/100, 'f', -1, 64), m.Latency.Max)
	return []string{
		t.Name, t.Address, id, role, state, m.Zxid.String(), strconv.FormatUint(uint64(m.Zxid.Epoch()), 10), lag,
		strconv.FormatInt(m.Connections, 10), strconv.FormatInt(m.Outstanding, 10), latency,
		strconv.FormatInt(m.NodeCount, 10), data, shortVersion(m.Version), uptime,
	}
}

// Leads returns the index of the leader or of the standalone server, -1 if there is none.
func (s *Survey) Leads() int {
	if s.Leader < 0 {
		return s.Standalone()
	}
	return s.Leader
}
