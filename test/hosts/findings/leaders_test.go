package findings

import (
	"testing"

	"github.com/zkctl/zkctl/pkg/doctor"
	"github.com/zkctl/zkctl/test/sample"
)

// leaderFaults need four servers: the last one is an observer.
func leaderFaults() []fault {
	return []fault{
		{code: doctor.TwoLeaders, cause: formerLeader, person: heal},
		{code: doctor.OldEpoch, cause: formerLeader, person: heal},
	}
}

// formerLeader separates the leader and the observer from the others, which elect another leader. The former leader has a
// long syncLimit and no fastFailover, so it does not notice for a while that it was replaced, and the observer stays with it.
func formerLeader(t *testing.T, s *scene) {
	observer := s.Servers[3]
	s.reinstall(t, map[string]string{"config": "fastFailover: false", s.h.Name: ", config: {syncLimit: 240}"})
	s.Expect(t, 0, "zkctl leader move "+s.h.Name+" -i hosts.yaml --yes")
	s.separate(t, s.h, observer)
	s.Fill(t, 3, 10, s.Others(s.h, observer)...) // from then on, the observer is behind
	s.expect(doctor.TwoLeaders, doctor.Critical, nil)
	s.expect(doctor.OldEpoch, doctor.Error, observer)
}

// TestFormerLeader causes the faults that need an observer.
func TestFormerLeader(t *testing.T) {
	sample.Omit(t)
	t.Parallel()
	w := newWorld(t, 4)
	w.observer = true
	w.play(t, leaderFaults()[0]) // it has both findings
}
