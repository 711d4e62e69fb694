package server

import (
	"github.com/zkctl/zkctl/pkg/server/internal/report"
	"github.com/zkctl/zkctl/pkg/server/metrics"
	"github.com/zkctl/zkctl/pkg/server/storage"
)

// Words returns the four-letter words that a server knows: Apache's, and those that only this server has.
func Words() []string { return report.Words() }

// newReport creates the reporter for the parts of this run.
func (s *Server) newReport() {
	if s.report == nil { // the metrics outlast a restart
		s.metrics.GaugesFrom(func(g *metrics.Gauges) { s.report.Gauges(g) })
	}
	s.report = report.New(report.Parts{
		Config: s.cfg, Version: s.opts.Version, Start: s.start, Log: s.log,
		Metrics: s.metrics, Conditions: s.conditions, Events: s.record.log, Samples: s.samples,
		Auth: s.auth, Store: s.store, Pipeline: s.pipeline, Consensus: s.consensus, Peer: s.peer,
		Members: s.members, ClientAddress: s.clientAddress, SecureAddress: s.secureAddress,
		InMemory: s.inMemory.Load, Stretches: s.stretches(), Backup: s.backup.Load, GivenUp: s.recoveries.sender.Servers,
		FreeSpace: s.freeSpace, HostGauges: s.hostGauges,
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
