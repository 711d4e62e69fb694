package auth

import (
	"fmt"
	"slices"

	"github.com/zkctl/zkctl/pkg/server/proto"
)

// setEnforce sets the schemes that clients need (AuthenticationHelper.java).
func (p *Policy) setEnforce() error {
	key := "enforce.auth.schemes"
	switch {
	case p.cfg.RequireSASL:
		key, p.enforce = "sessionRequireClientSASLAuth", []string{"sasl"}
	case p.cfg.Enforced:
		p.enforce = p.cfg.EnforcedSchemes
	default:
		return nil
	}
	if len(p.enforce) == 0 {
		return fmt.Errorf("enforce.auth.enabled is true, but enforce.auth.schemes is empty: add a scheme, for example enforce.auth.schemes=digest")
	}
	for _, name := range p.enforce {
		switch {
		case p.Offers(name):
		case name == "sasl":
			return fmt.Errorf("%s needs the scheme sasl: add authProvider.sasl=org.apache.zookeeper.server.auth.SASLAuthenticationProvider", key)
		default:
			return fmt.Errorf("%s needs the scheme %s, which is not available; available: %s", key, name, p.names())
		}
	}
	return nil
}

// Enforces reports whether clients must authenticate.
func (p *Policy) Enforces() bool { return p.enforce != nil }

// Suffices reports whether a client with these identities may send requests. Otherwise the
// answer is [proto.ErrRequireSASL], whatever the required schemes are.
func (p *Policy) Suffices(ids []proto.ID) bool {
	return p.enforce == nil || slices.ContainsFunc(ids, func(id proto.ID) bool { return slices.Contains(p.enforce, id.Scheme) || id == HostOperator() })
}

// Required returns the schemes of which a client needs one, for the log.
func (p *Policy) Required() []string { return slices.Clone(p.enforce) }

func (p *Policy) requiresSASL() bool { return slices.Contains(p.enforce, "sasl") }
