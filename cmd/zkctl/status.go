package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/zkctl/zkctl/internal/quote"
	"github.com/zkctl/zkctl/inventory"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/server/condition"
	"github.com/zkctl/zkctl/pkg/server/config"
)

// ensembleReport is the output of status with -o json and -o yaml. Releases add fields and
// never rename or remove them.
type ensembleReport struct {
	Ensemble   string            `json:"ensemble"`   // the inventory's name; "" with --servers
	Conditions []conditionReport `json:"conditions"` // problems that servers report
	Verdict    string            `json:"verdict"`    // healthy, degraded or not_serving
	Reasons    []string          `json:"reasons"`    // why it is not healthy, the gravest first
	Try        []string          `json:"try"`        // remedies for the reasons
	Notes      []string          `json:"notes"`      // harmless oddities
	Leader     *string           `json:"leader"`     // name of the server that leads; null when none answered
	Servers    []serverReport    `json:"servers"`    // in the order of the inventory or of --servers
	Findings   []findingReport   `json:"findings"`   // what zkctl doctor finds without the hosts

	LastElection *timelineEntry `json:"last_election"` // null if no server reports one
	LastPurge    *timelineEntry `json:"last_purge"`    // likewise
}

// conditionReport is a condition that a server of zkctl's has set.
type conditionReport struct {
	Server  string `json:"server"`  // its name
	Code    string `json:"code"`    // such as tree-differs; the list is in docs/operations.md
	Gravity string `json:"gravity"` // error, with which the verdict is not healthy, or warning
	Text    string `json:"text"`    // one sentence
	Do      string `json:"do"`      // the remedy; may be ""
}

// serverReport is one server. Unknown values are null.
type serverReport struct {
	Name          string   `json:"name"`    // as the inventory calls it, else the address
	Address       string   `json:"address"` // host:port that was asked
	ID            *int     `json:"id"`      // the number in its myid
	Role          *string  `json:"role"`    // leader, follower, observer, standalone or read-only
	Leader        bool     `json:"leader"`  // leads the ensemble
	NoVote        bool     `json:"no_vote"` // follows, and the leader's member list does not name it
	State         string   `json:"state"`   // serving, not_serving, unreachable or unknown
	Error         *string  `json:"error"`   // why it is not serving
	Zxid          *string  `json:"zxid"`    // last transaction, in hexadecimal with 0x
	Epoch         *uint32  `json:"epoch"`   // that of the zxid
	Lag           *int64   `json:"lag"`     // transactions the leader was ahead; may be below 0, they are not asked in one instant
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

	DataDirFree     *int64 `json:"data_dir_free_bytes"` // in the file system of dataDir; Apache's servers do not report it and the next three
	DataDirTotal    *int64 `json:"data_dir_total_bytes"`
	DataLogDirFree  *int64 `json:"data_log_dir_free_bytes"`
	DataLogDirTotal *int64 `json:"data_log_dir_total_bytes"`
}

type statusOptions struct {
	env     environment
	targets targetFlags
	output  output
	wide    bool
	watch   watchInterval
}

// verdictStatuses explains the exit statuses of status and leader.
const verdictStatuses = "Exits 0 when the ensemble is healthy, 3 when it serves but something is wrong, 4 when it does not serve"

func statusCommand(env environment) *cli.Command {
	o := &statusOptions{env: env}
	return &cli.Command{
		Name: "status", Category: groupOnCall, Usage: "show every server, and whether the ensemble is healthy",
		Description: verdictStatuses + ". Without flags it uses hosts.yaml in the current directory, or else the zoo.cfg of this host.",
		Flags: append(o.targets.flags(), o.output.flag(outputTable, outputJSON, outputYAML),
			&cli.BoolFlag{Name: "wide", Usage: "show all columns, on a narrow terminal too", Destination: &o.wide},
			&cli.GenericFlag{Name: "watch", Aliases: []string{"w"}, Value: &o.watch, Usage: "`INTERVAL` repeat every INTERVAL, or every 2s without one"}),
		Action: func(c *cli.Context) error {
			if c.Args().Present() {
				return usagef("status takes no arguments; name servers with --servers %s", quote.Word(strings.Join(c.Args().Slice(), ",")))
			}
			return o.run(c.Context)
		},
	}
}

func (o *statusOptions) run(ctx context.Context) error {
	chosen, err := o.targets.selected(o.env)
	if err != nil {
		return err
	}
	survey := func(ctx context.Context) *survey {
		s := ask(ctx, chosen.ensemble, chosen.targets, o.targets.timeout)
		s.flag = chosen.flag
		return s
	}
	if o.watch > 0 {
		return o.repeat(ctx, survey)
	}
	s := survey(ctx)
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if err := o.output.print(o.env.stdout, s.report(), func(w io.Writer) error { return s.write(w, o.screen()) }); err != nil {
		return err
	}
	return s.exit()
}

func (o *statusOptions) screen() screen {
	s := o.env.screen()
	if o.wide {
		s.width = 0
	}
	return s
}

// survey is the state of an ensemble by the answers of its servers.
type survey struct {
	name    string
	flag    string // the flag that selects its servers; may be ""
	targets []target
	ids     []int                // by target; 0 when not known
	lists   []string             // by target: its member list; "" if not known
	before  []*fourletter.Status // by target: the status at least a second earlier; nil if they were asked once
	fourletter.Ensemble
}

// ask asks all targets.
func ask(ctx context.Context, name string, targets []target, timeout time.Duration) *survey {
	s := &survey{name: name, targets: targets, ids: make([]int, len(targets)), lists: make([]string, len(targets))}
	var wg sync.WaitGroup
	wg.Go(func() { s.askMembers(ctx, timeout) })
	statuses := make([]fourletter.Status, len(targets))
	each(targets, func(i int, t target) {
		statuses[i] = t.client(timeout).Status(ctx, t.address)
		statuses[i].Address = t.title() // so that the reasons name it
	})
	wg.Wait()
	s.judge(statuses)
	return s
}

// judge evaluates the ensemble. The voters are those of the leader's member list: an inventory
// may have servers that were never added, and --servers may name only some.
func (s *survey) judge(statuses []fourletter.Status) {
	voters := 0
	for _, t := range s.targets {
		if t.server != nil && t.server.Role == inventory.Participant {
			voters++
		}
	}
	list, known := s.memberList(statuses)
	if known {
		if voters > 0 {
			voters = len(list.Voters())
		}
		for i := range statuses {
			_, listed := list.Server(int64(s.ids[i]))
			statuses[i].NoVote = statuses[i].Role == fourletter.ModeFollower && s.ids[i] > 0 && !listed
		}
	}
	if s.Ensemble = fourletter.Evaluate(statuses, voters); known && s.Leader >= 0 {
		s.judgeMembers(list)
	}
}

// memberList returns the newest member list of a leader.
func (s *survey) memberList(statuses []fourletter.Status) (newest config.Membership, ok bool) {
	for i, st := range statuses {
		if st.Role != fourletter.ModeLeader {
			continue
		}
		if m, err := config.ParseMembership(s.lists[i]); err == nil && len(m.Servers) > 0 && (!ok || m.Version > newest.Version) {
			newest, ok = m, true
		}
	}
	return newest, ok
}

// askMembers asks each server for its id and its member list. The inventory has the id of a
// server that does not answer.
func (s *survey) askMembers(ctx context.Context, timeout time.Duration) {
	each(s.targets, func(i int, t target) {
		if t.server != nil {
			s.ids[i] = t.server.ID
		}
		answer, err := t.client(timeout).Ask(ctx, t.address, fourletter.Conf)
		if err != nil {
			return // not in the whitelist, or Status has the error
		}
		conf, _ := fourletter.ParseConf(answer)
		s.takeConf(i, conf)
	})
}

func (s *survey) takeConf(i int, conf fourletter.ConfAnswer) {
	s.lists[i] = conf.Membership
	text, _ := conf.Get("serverId")
	if id, err := strconv.Atoi(text); err == nil && id > 0 {
		s.ids[i] = id
	}
}

// exit is the error that ends the command with the status of the verdict.
func (s *survey) exit() error {
	if s.Verdict == fourletter.Healthy {
		return nil
	}
	return exitError(s.Verdict.ExitStatus())
}

// try returns the remedies without duplicates.
func (s *survey) try() []string {
	var out []string
	for _, c := range s.conditions() {
		if c.Do != "" && !slices.Contains(out, c.Do) {
			out = append(out, c.Do)
		}
	}
	for _, do := range s.tryElse() {
		if !slices.Contains(out, do) {
			out = append(out, do)
		}
	}
	return out
}

// conditions returns the problems that the servers report.
func (s *survey) conditions() []conditionReport {
	out := []conditionReport{}
	for i, m := range s.Members {
		for _, c := range m.Conditions {
			out = append(out, conditionReport{Server: s.targets[i].name, Code: string(c.Code), Gravity: string(c.Gravity), Text: c.Text, Do: c.Do})
		}
	}
	return out
}

// tryElse returns the remedies apart from those of the conditions. It skips servers that do
// not serve and report the reason as a condition.
func (s *survey) tryElse() []string {
	var out []string
	var remote *inventory.Server // one that did not answer here
	for i, m := range s.Members {
		if m.State == fourletter.NotServing && len(m.Conditions) > 0 {
			continue
		}
		for _, do := range problem.Remedies(m.Err) {
			if !slices.Contains(out, do) {
				out = append(out, do)
			}
		}
		t := s.targets[i]
		if remote == nil && m.State == fourletter.Unreachable && t.server != nil && t.server.Connection == inventory.ConnectSSH {
			remote = t.server
		}
	}
	if s.Leader < 0 && s.Verdict == fourletter.Degraded && len(s.Members) > 0 {
		do := "name all servers of the ensemble, with -i or --servers, to see the one that leads"
		if s.name != "" {
			do = "the leader is not in the inventory: if it was taken out, run the command again that removes it from the ensemble (zkctl reconfig, or zkctl install without reconfigEnabled)"
		}
		out = append(out, do)
	}
	if remote != nil {
		out = append(out, fmt.Sprintf("if only SSH gets through to it, ask there: ssh %s %s", quote.Operand(remote.SSH.Address),
			quote.Remote(remote.Paths.Binary, "server", "status", "--config", remote.ConfigFile())))
	}
	return out
}

// notes names the servers without a vote, and the reasons for missing values in the table.
func (s *survey) notes() []string {
	out := []string{}
	var blind, silent []string
	for i, m := range s.Members {
		if m.NoVote {
			out = append(out, s.targets[i].name+" has no vote: the ensemble's member list does not name it; zkctl reconfig adds it (zkctl install, where reconfigEnabled is not set)")
		}
		if errors.Is(m.MntrErr, fourletter.ErrNotWhitelisted) {
			blind = append(blind, s.targets[i].name)
		} else if m.MntrErr != nil {
			out = append(out, fmt.Sprintf("data size and uptime of %s are not known: %v", s.targets[i].name, m.MntrErr))
		}
		if errors.Is(m.EnviErr, fourletter.ErrNotWhitelisted) && m.State == fourletter.NotServing {
			silent = append(silent, s.targets[i].name)
		}
	}
	if len(silent) > 0 {
		out = append(out, "envi is not in 4lw.commands.whitelist of "+strings.Join(silent, ", ")+": zkctl servers report their problems there")
	}
	if len(blind) > 0 {
		out = append(out, "mntr is not in 4lw.commands.whitelist of "+strings.Join(blind, ", ")+": data size and uptime are not known")
	}
	return out
}

// token replaces the spaces of a phrase for json.
func token(phrase string) string { return strings.ReplaceAll(phrase, " ", "_") }

func (s *survey) report() ensembleReport {
	r := ensembleReport{
		Ensemble: s.name, Conditions: s.conditions(), Verdict: token(s.Verdict.String()), Reasons: s.Reasons, Try: s.try(), Notes: s.notes(),
		Servers: make([]serverReport, len(s.Members)), Findings: []findingReport{},
	}
	for _, f := range s.findings() {
		r.Findings = append(r.Findings, reportFinding(f))
	}
	if r.Reasons == nil {
		r.Reasons = []string{}
	}
	if r.Try == nil {
		r.Try = []string{}
	}
	for i := range s.Members {
		r.Servers[i] = s.server(i)
	}
	r.LastElection, r.LastPurge, _ = s.lastEvents()
	if s.Leader >= 0 {
		r.Leader = &r.Servers[s.Leader].Name
	}
	return r
}

func (s *survey) server(i int) serverReport {
	m, t := s.Members[i], s.targets[i]
	r := serverReport{Name: t.name, Address: t.address, Leader: m.Leader, NoVote: m.NoVote, State: token(m.State.String())}
	if s.ids[i] > 0 {
		r.ID = &s.ids[i]
	}
	if m.Err != nil {
		r.Error = new(m.Err.Error())
	}
	if m.State != fourletter.Serving {
		return r
	}
	r.Role, r.Version = &m.Role, &m.Version
	r.Zxid, r.Epoch = new(m.Zxid.String()), new(m.Zxid.Epoch())
	if m.LagKnown {
		r.Lag = &m.Lag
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

// write prints the reported problems, the table and the verdict.
func (s *survey) write(w io.Writer, to screen) error {
	conditions := s.conditions()
	for _, c := range conditions {
		t := toneBad
		if c.Gravity == string(condition.Warning) {
			t = toneWarn
		}
		fmt.Fprintln(w, to.paint(t, fmt.Sprintf("%s: %s (%s): %s", c.Server, c.Code, c.Gravity, c.Text)))
		if c.Do != "" {
			fmt.Fprintf(w, "  try: %s\n", c.Do)
		}
	}
	if len(conditions) > 0 {
		fmt.Fprintln(w)
	}
	grid := s.table()
	dropped, err := grid.write(w, to)
	if err != nil {
		return err
	}
	noSpace := slices.Contains(dropped, freeColumn)
	if noSpace { // a line below has the least
		dropped = slices.DeleteFunc(dropped, func(title string) bool { return title == freeColumn })
	}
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
	if noSpace {
		s.writeLeastSpace(w)
	}
	s.writeLast(w)
	return s.writeFindings(w, to)
}

// writeVerdict prints the verdict, its reasons and the remedies.
func (s *survey) writeVerdict(w io.Writer, to screen) error {
	return s.printVerdict(w, to, s.Reasons, s.try())
}

func (s *survey) printVerdict(w io.Writer, to screen, reasons, try []string) error {
	name := "ensemble"
	if s.name != "" {
		name = "ensemble " + s.name
	}
	verdict := [...]string{"HEALTHY", "DEGRADED, but serving", "NOT SERVING"}[s.Verdict]
	verdictTone := [...]tone{toneGood, toneWarn, toneBad}[s.Verdict]
	fmt.Fprintf(w, "%s: %s%s\n", name, to.paint(verdictTone, verdict), s.summary())
	for _, reason := range reasons {
		fmt.Fprintf(w, "  - %s\n", reason)
	}
	for _, do := range try {
		fmt.Fprintf(w, "  try: %s\n", do)
	}
	for _, note := range s.notes() {
		fmt.Fprintf(w, "  note: %s\n", note)
	}
	return nil
}

// summary counts the servers that serve.
func (s *survey) summary() string {
	serving := 0
	for _, m := range s.Members {
		if m.State == fourletter.Serving {
			serving++
		}
	}
	out := fmt.Sprintf(" (%d of %d servers serve", serving, len(s.Members))
	if s.Leader >= 0 {
		out += ", " + s.targets[s.Leader].name + " leads"
	}
	return out + ")"
}

func (s *survey) table() *table {
	t := &table{columns: []column{
		{title: "HOST"}, {title: "ADDRESS", drop: 1}, {title: "ID", right: true}, {title: "ROLE"}, {title: "STATE"},
		{title: "ZXID"}, {title: "EPOCH", right: true, drop: 10}, {title: "LAG", right: true},
		{title: "CONN", right: true, drop: 2}, {title: "OUTST", right: true, drop: 3}, {title: "LATENCY", right: true, drop: 5},
		{title: "ZNODES", right: true, drop: 7}, {title: "DATA", right: true, drop: 8}, {title: "VERSION", drop: 9}, {title: "UPTIME", right: true, drop: 6},
	}}
	space := s.leastSpace() >= 0
	if space {
		t.columns = append(t.columns, column{title: freeColumn, right: true, drop: 4})
	}
	for i := range s.Members {
		row := s.row(i)
		if space {
			row = append(row, s.freeSpace(i))
		}
		t.add(s.tone(i), row...)
	}
	if s.name == "" { // the address is the name
		t.columns = append(t.columns[:1:1], t.columns[2:]...)
		t.columns[0].title = "SERVER"
		for i, r := range t.rows {
			t.rows[i] = append(r[:1:1], r[2:]...)
		}
	}
	return t
}

func (s *survey) tone(i int) tone {
	m := s.Members[i]
	switch {
	case m.State == fourletter.Unreachable:
		return toneBad
	case m.State != fourletter.Serving, m.OtherEpoch, m.ReadOnly:
		return toneWarn
	case m.Leader:
		return toneLead
	}
	return toneNone
}

// row is the line of one server; the leader's role has a star.
func (s *survey) row(i int) []string {
	m, t := s.Members[i], s.targets[i]
	id, state := "", m.State.String()
	if s.ids[i] > 0 {
		id = strconv.Itoa(s.ids[i])
	}
	if m.State != fourletter.Serving {
		role := ""
		if t.server != nil {
			role = string(t.server.Role)
		}
		return []string{t.name, t.address, id, role, strings.ToUpper(state), "", "", "", "", "", "", "", "", "", ""}
	}
	role, lag, data, uptime := m.Role, "", "", ""
	if m.Leader {
		role += "*"
	}
	if m.LagKnown {
		lag = strconv.FormatInt(m.Lag, 10)
	}
	if m.DataSize != fourletter.Unknown {
		data = humanBytes(m.DataSize)
	}
	if m.Uptime >= 0 {
		uptime = humanAge(m.Uptime)
	}
	latency := fmt.Sprintf("%d/%s/%d", m.Latency.Min, strconv.FormatFloat(m.Latency.Avg, 'f', -1, 64), m.Latency.Max)
	return []string{
		t.name, t.address, id, role, state, m.Zxid.String(), strconv.FormatUint(uint64(m.Zxid.Epoch()), 10), lag,
		strconv.FormatInt(m.Connections, 10), strconv.FormatInt(m.Outstanding, 10), latency,
		strconv.FormatInt(m.NodeCount, 10), data, shortVersion(m.Version), uptime,
	}
}

// shortVersion removes the commit and the date: "3.8.0-<hash>, built on <date>".
func shortVersion(v string) string {
	v, _, _ = strings.Cut(v, ",")
	if i := strings.LastIndexByte(v, '-'); i > 0 {
		v = v[:i]
	}
	return v
}
