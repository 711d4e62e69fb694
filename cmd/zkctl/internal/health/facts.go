package health

import (
	"context"
	"errors"
	"strconv"
	"sync"
	"time"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/target"
	"github.com/zkctl/zkctl/internal/advice"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/doctor"
	"github.com/zkctl/zkctl/pkg/doctor/gather"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/server/config"
)

// Survey is the state of an ensemble: the facts about its targets, and their assessment.
type Survey struct {
	Name    string
	Targets []target.Target
	Facts   doctor.Facts
	doctor.Assessment
}

// NewSurvey returns a survey with what the selection says about the servers. The caller adds their answers, and calls Assess.
func NewSurvey(chosen target.Selection) *Survey {
	s := &Survey{Name: chosen.Ensemble, Targets: chosen.Targets, Facts: doctor.Facts{At: time.Now(), Network: chosen.Flag}}
	for i, t := range chosen.Targets {
		server := doctor.Server{Name: t.Name, There: doctor.ShellOn(t.Address, advice.ShellHere())}
		if v := t.Server; v != nil {
			s.Facts.Inventory = chosen.Flag
			server.ID, server.Voter, server.There = v.ID, v.Role == inventory.Participant, advice.Shell(*v)
			server.Adopted, server.HadApache = v.IsApache(), v.Apache.IsSet()
			server.Peer = config.Address{Host: v.Address, QuorumPort: v.Ports.Quorum, ElectionPort: v.Ports.Election}
		} else if chosen.Here != nil && i == chosen.Own {
			server.There = advice.ShellHere()
		}
		s.Facts.Servers = append(s.Facts.Servers, server)
	}
	return s
}

// Assess judges the facts.
func (s *Survey) Assess() *Survey {
	for i, t := range s.Targets {
		s.Facts.Servers[i].Status.Address = t.Title() // so that the reasons name it
	}
	s.Facts.Voters = 0
	s.Facts.CountVoters()
	s.Assessment = doctor.Assess(s.Facts)
	return s
}

// Ask asks all targets, and judges their answers.
func Ask(ctx context.Context, chosen target.Selection, timeout time.Duration) *Survey {
	s := NewSurvey(chosen)
	target.Each(s.Targets, func(i int, _ target.Target) { s.AskServer(ctx, i, timeout) })
	s.AskRoutes(ctx)
	return s.Assess()
}

// AskServer asks one server for its status, its member list and the digests of its tree.
func (s *Survey) AskServer(ctx context.Context, i int, timeout time.Duration) {
	t, server := s.Targets[i], &s.Facts.Servers[i]
	for range fourletter.Rounds { // the server may begin or cease to serve between the words
		var status fourletter.Status
		var wg sync.WaitGroup
		wg.Go(func() { status = t.Status(ctx, timeout) })
		s.askConf(ctx, i, timeout)
		wg.Wait()
		if server.Status = status; !status.Contradicts(server.MembersErr) {
			break
		}
	}
	s.AskDigests(ctx, i, timeout)
}

// AskDigests asks a server that has told its status for the digests of its tree.
func (s *Survey) AskDigests(ctx context.Context, i int, timeout time.Duration) {
	server := &s.Facts.Servers[i]
	if _, ok := server.Status.Mntr.Int("digest_mismatches_count"); !ok || len(s.Targets) == 1 {
		return // before 3.6, hash is logged as a malformed request
	}
	if answer, err := s.Targets[i].Ask(ctx, timeout, fourletter.Hash); err == nil {
		server.Digests, _ = fourletter.ParseHash(answer) // the lines before an error are valid
	}
}

// AskRoutes finds out whether servers that were asked through SSH can be reached in no other way.
func (s *Survey) AskRoutes(ctx context.Context) {
	for i, shut := range target.ShutOut(ctx, s.Targets) {
		s.Facts.Servers[i].ShutOut = shut
	}
}

// askConf asks one server for its id and its member list.
func (s *Survey) askConf(ctx context.Context, i int, timeout time.Duration) {
	server := &s.Facts.Servers[i]
	var answer []byte
	answer, server.MembersErr = s.Targets[i].Ask(ctx, timeout, fourletter.Conf)
	conf, _ := fourletter.ParseConf(answer) // without an answer, it is empty
	gather.AddConf(server, conf)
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

// memberNotes names the servers with another role than in the inventory, or says why the members were not compared with it.
func (s *Survey) memberNotes() (out []string) {
	if s.Name == "" || s.Leader < 0 {
		return nil
	}
	const unchecked = ": it was not checked that these servers are the members, and which of them vote"
	switch leader := s.Facts.Servers[s.Leader]; {
	case errors.Is(leader.MembersErr, fourletter.ErrNotWhitelisted):
		return []string{"conf is not in 4lw.commands.whitelist of " + leader.Name + unchecked}
	case leader.MembersErr == nil && leader.Members == "": // Apache ZooKeeper 3.4
		return []string{leader.Name + " does not tell its member list" + unchecked}
	}
	for i, t := range s.Targets {
		if t.Server != nil && t.Server.Role == inventory.Participant && !s.Facts.Servers[i].Voter {
			out = append(out, t.Name+" has no vote: the ensemble's member list names it as an observer; zkctl reconfig changes that (zkctl install, where reconfigEnabled is not set)")
		}
	}
	return out
}
