package server

import (
	"github.com/zkctl/zkctl/pkg/server/metrics"
	"github.com/zkctl/zkctl/pkg/server/storage"
)

// Words returns the four-letter words that a server knows: Apache's, and those that only this server has.
func Words() []string { return knownWords() }

// newReport creates the reporter for the parts of this run.
func (s *Server) newReport() {
	if s.report == nil { // the metrics outlast a restart
		s.metrics.GaugesFrom(func(g *metrics.Gauges) { s.report.gauges(g) })
	}
	s.report = newReporter(reportedParts{
		cfg: s.cfg, version: s.opts.Version, start: s.start, log: s.log,
		metrics: s.metrics, conditions: s.conditions, events: s.record.log, samples: s.samples,
		auth: s.auth, store: s.store, pipeline: s.pipeline, consensus: s.consensus, peer: s.peer,
		members: s.members, clientAddress: s.clientAddress, secureAddress: s.secureAddress,
		inMemory: s.inMemory.Load, undoSince: s.undoSince.Load, backup: s.backup.Load,
		freeSpace: s.freeSpace, hostGauges: s.hostGauges,
	})
}

func (s *Server) hostGauges(g *metrics.Gauges) {
	for _, d := range s.space {
		d.gauges(g)
	}
	s.backupGauges(g)
	s.memory.gauges(g)
}

// countRecovery measures the recovery at the start.
func (s *Server) countRecovery(r *storage.Recovered) {
	s.metrics.LoadTime.Observe(r.Took.Milliseconds())
	s.metrics.StartSnapTime.Observe(r.Snapshot.Took.Milliseconds())
	s.metrics.StartTxnsTime.Observe((r.Took - r.Snapshot.Took).Milliseconds())
	s.metrics.StartTxns.Observe(r.Replayed)
}
