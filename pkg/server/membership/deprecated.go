package membership

import (
	"github.com/zkctl/zkctl/pkg/server/config"
	"github.com/zkctl/zkctl/pkg/server/internal/oldmembers"
	"github.com/zkctl/zkctl/pkg/server/storage"
)

// Parse parses the text that servers send to each other.
//
// Deprecated: use [config.ParseMembership].
func Parse(text string) (config.Membership, error) {
	m, err := config.ParseMembership(text)
	return oldmembers.Fill(m), err
}

// Of returns m with its deprecated field set. Package quorum had a type of its own.
//
// Deprecated: use m.
func Of(m config.Membership) config.Membership { return oldmembers.Fill(m) }

// Member returns s with its deprecated fields set. Package quorum had a type of its own.
//
// Deprecated: use s.
func Member(s config.Server) config.Server { return oldmembers.FillServer(s) }

// Config returns m, with the servers of its deprecated field if it has no others.
// Package quorum had a type of its own.
//
// Deprecated: use m.
func Config(m config.Membership) (config.Membership, error) { return oldmembers.Read(m) }

// Base returns the stored memberships that apply to list.
//
// Deprecated: use [MembersFor].
func Base(list config.Membership, r *storage.Recovered) storage.Members { return MembersFor(list, r) }

// Since returns the memberships that are newer than list.
//
// Deprecated: use [NewerThan].
func Since(list config.Membership, r *storage.Recovered) (inForce, proposed *config.Membership, err error) {
	inForce, proposed, err = NewerThan(list, r)
	for _, m := range []*config.Membership{inForce, proposed} {
		if m != nil {
			*m = oldmembers.Fill(*m)
		}
	}
	return inForce, proposed, err
}
