package install

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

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

// A formCheck finds out whether the ensemble could form again.
type formCheck struct {
	hosts  *fleet
	state  *ensembleState
	prober *prober
}

// checkForming returns an error if the ensemble could not form again after a restart or an election. Running servers do
// not read their files again, and their connections outlive their certificates, so an ensemble may serve in that state.
//
// It is called when a plan is made, and leaves out the servers whose files the plan repairs. It is called again, with
// prepared set, right before the first restart. An operation that repairs nothing passes an empty plan.
func (fc *formCheck) checkForming(ctx context.Context, plan Plan, prepared bool) error {
	all := fc.candidates(plan, prepared)
	errs := make([]error, len(all))
	var wg sync.WaitGroup
	for i := range all {
		wg.Go(func() { errs[i] = fc.hosts.connectedTo(all[i].v).readReadiness(ctx, &all[i]) })
	}
	wg.Wait()
	if err := errors.Join(errs...); err != nil {
		return err
	}
	var faults []error
	for _, c := range all {
		faults = append(faults, fc.faultOf(c, all))
	}
	err := errors.Join(faults...)
	if err == nil && !plan.job.mayInterrupt {
		err = fc.checkLoaded(ctx, all)
	}
	if err != nil {
		return fmt.Errorf("refused, because the ensemble might not form again after a restart or an election:\n%w", err)
	}
	return nil
}

// candidates returns the running voters and the servers that restart, except those that cannot be checked yet.
func (fc *formCheck) candidates(plan Plan, prepared bool) []candidate {
	var out []candidate
	for _, v := range fc.hosts.servers {
		if !fc.state.found[v.Name].runs || fc.hosts.connectedTo(v) == nil {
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
				later = later || slices.ContainsFunc(do.turn.changes, Change.givesMeta) || c.replaced && c.config != nil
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
func (fc *formCheck) faultOf(c candidate, all []candidate) error {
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
	case fc.state.found[c.v.Name].apache:
		do = apacheRepair
	case ofTLS:
		do = fc.certificateRemedy(c)
	case c.config != nil:
		do = "correct the inventory, or the file that it names"
	}
	return &problem.Problem{On: c.v.Name, Err: errors.New(fault), Do: do}
}

// newAuthority is the advice if the authority of managed TLS cannot be used any more.
const newAuthority = "replace the authority; no server restarts: zkctl tls rotate --authority"

// certificateRemedy returns the advice for a server whose key or certificates cannot be used.
func (fc *formCheck) certificateRemedy(c candidate) string {
	switch {
	case !fc.state.found[c.v.Name].usesManaged():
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
func (fc *formCheck) checkLoaded(ctx context.Context, all []candidate) error {
	var stale []string
	restarts := false
	for _, c := range all {
		if fc.state.found[c.v.Name].conf.tls.Level >= tlsplan.Preferred && len(fc.hosts.servers) > 1 && tlsplan.HasInvalidCertificate(fc.prober.status(ctx, c.v)) {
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
