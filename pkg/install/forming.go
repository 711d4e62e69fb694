package install

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/internal/readiness"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/tlsplan"
	"github.com/zkctl/zkctl/pkg/install/problem"
)

// A candidate is a running server that must be able to come back after a restart or an election.
type candidate struct {
	v        inventory.Server
	restarts bool
	config   []byte // the zoo.cfg that it gets in its turn; nil if that on the host stays
	program  string // that checks its files
	newUnit  bool   // it gets a new unit in its turn
	replaced bool   // it gets another program, which is not on the host yet

	report readiness.Report
}

// restartsAny reports whether the first stage of the plan restarts a running server.
func (p Plan) restartsAny() bool {
	return slices.ContainsFunc(p.Hosts, func(h HostPlan) bool {
		return slices.ContainsFunc(h.Starts, func(st Start) bool { return st.Restart })
	})
}

// checkForming fails if the ensemble could not form again after a restart or an election. Running servers do
// not read their files again, and their connections outlive their certificates, so an ensemble may serve in that state.
//
// It is called when a plan is made, and leaves out the servers whose files the plan repairs. It is called again, with
// prepared set, right before the first restart. An operation that repairs nothing passes an empty plan.
func checkForming(in inputs, plan Plan, prepared bool) {
	fc := judge{inputs: in}
	all := fc.candidates(plan, prepared)
	for i := range all {
		fc.hosts.connectedTo(all[i].v).readReadiness(&all[i])
	}
	var faults []error
	for _, c := range all {
		faults = append(faults, fc.faultOf(c, all))
	}
	err := errors.Join(faults...)
	if err == nil && !plan.job.mayInterrupt {
		err = fc.checkLoaded(all)
	}
	if err != nil {
		fc.fail(fmt.Errorf("refused, because the ensemble might not form again after a restart or an election:\n%w", err))
	}
}

// candidates returns the running voters and the servers that restart, except those that cannot be checked yet.
func (j judge) candidates(plan Plan, prepared bool) []candidate {
	var out []candidate
	for _, v := range j.hosts.servers {
		if !j.state.found[v.Name].runs || j.hosts.connectedTo(v) == nil {
			continue
		}
		c, later := candidate{v: v, program: v.Paths.Binary}, false
		for _, h := range plan.Hosts {
			if !slices.Contains(h.Servers, v.Name) {
				continue
			}
			later = !prepared && slices.ContainsFunc(h.Changes, func(ch Change) bool { return ch.repairs(v.Name) })
			if at := slices.IndexFunc(h.Starts, func(st Start) bool { return st.Server == v.Name }); at >= 0 {
				do := h.Starts[at].do
				c.restarts, c.config = true, do.turn.config
				c.newUnit = slices.ContainsFunc(do.turn.changes, func(ch Change) bool { return ch.Step == "service" })
				c.replaced = !prepared && do.program != nil && do.program.late
				if prepared {
					c.program = do.program.newest(c.program)
				}
				// Its account may be unable to read the files before its turn, and only the new program may know its new keys.
				later = later || slices.ContainsFunc(do.turn.changes, func(ch Change) bool { return ch.kind == givesMeta }) || c.replaced && c.config != nil
			}
		}
		if !later && (c.restarts || v.Role == inventory.Participant) {
			out = append(out, c)
		}
	}
	return out
}

// repairs reports whether the change is made before the first restart, and gives a server something that it starts with.
func (c Change) repairs(server string) bool {
	return (c.Server == server || c.Server == "") && (!c.late || c.alone) &&
		slices.Contains([]string{"binary", "account", "directories", certificateStep, authStep, configurationStep, "id", "service"}, c.Step)
}

// faultOf returns why a server would not start or would be refused by another one, or nil.
func (j judge) faultOf(c candidate, all []candidate) error {
	fault, ofTLS := c.report.Fault, c.report.TLS
	for _, o := range all {
		if fault != "" || o.v.Name == c.v.Name || c.report.Servers == nil || o.report.Servers == nil || o.report.Fault != "" {
			continue
		}
		if err := o.report.Servers.Accepts(*c.report.Servers, o.report.Now); err != nil {
			fault, ofTLS = fmt.Sprintf("%s would refuse the certificate in %s: %v", o.v.Name, c.report.Servers.File, err), true
		}
	}
	if fault == "" {
		return nil
	}
	do := "zkctl install writes the server's files again; correct those that zkctl did not write on the host"
	switch {
	case j.state.found[c.v.Name].apache:
		do = apacheRepair
	case ofTLS:
		do = j.certificateRemedy(c)
	case c.config != nil:
		do = "correct the inventory, or the file that it names"
	}
	return &problem.Problem{On: c.v.Name, Err: errors.New(fault), Do: do}
}

// newAuthority is the advice if the authority of managed TLS cannot be used any more.
const newAuthority = "replace the authority; no server restarts: zkctl tls rotate --authority"

// certificateRemedy returns the advice for a server whose key or certificates cannot be used.
func (j judge) certificateRemedy(c candidate) string {
	switch {
	case !j.state.found[c.v.Name].usesManaged():
		return "put valid keys and certificates on the hosts, and check their clocks"
	case c.v.TLS.IsOwn():
		return "put valid certificates into the files of tls.servers, and run zkctl tls rotate; if they are new, check the clocks of the hosts"
	case strings.HasPrefix(c.report.Fault, "the authority"):
		return newAuthority
	}
	return "zkctl tls rotate renews the certificates without a restart; if they are new, check the clocks of the hosts"
}

// checkLoaded returns an error if servers still use invalid certificates, although their files are valid by now. They
// would refuse the first server that restarts. One such server is no obstacle if it restarts, because it goes first.
func (j judge) checkLoaded(all []candidate) error {
	var stale []string
	restarts := false
	for _, c := range all {
		if j.state.found[c.v.Name].conf.tls.Level >= tlsplan.Preferred && len(j.hosts.servers) > 1 && j.prober.usesInvalidCertificate(c.v) {
			stale, restarts = append(stale, c.v.Name), c.restarts
		}
	}
	if len(stale) == 0 || len(stale) == 1 && restarts {
		return nil
	}
	do := "the servers must restart together, which interrupts the service: zkctl restart --at-once; or zkctl stop and then zkctl install, if the inventory names new files"
	if len(stale) == 1 {
		do = "zkctl restart --only " + stale[0]
	}
	return &problem.Problem{On: strings.Join(stale, ", "), Err: errors.New("the certificate in use is not valid, and the new one has not been read"), Do: do}
}
