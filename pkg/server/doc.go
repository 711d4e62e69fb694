// Package server runs a ZooKeeper-compatible server inside a Go program. For tests, use
// [github.com/zkctl/zkctl/pkg/server/servertest].
//
// Read a zoo.cfg with [config.Load] or [config.Parse], and call [config.Config.ReadMyID]. Pass it to [New], and call
// [Server.Run] in a goroutine. [Server.WaitServing] waits until clients are served, and [Server.Addr] returns their
// address. The defaults are those of zoo.cfg, so the AdminServer listens on 127.0.0.1:8080 unless admin.enableServer is false.
//
// A process can run several servers. A server handles no signals, and uses neither the default logger nor the default
// registry of Prometheus. Only [Options.OwnProcess] and [TuneGC] change the garbage collector.
//
// # Reading the code
//
// Start with
//
//	zab        the protocol of an ensemble, without I/O
//	storage    the data on disk
//	tree       the znodes, and the effect of transactions on them
//	quorum     sends and receives zab's packets, and runs its state machine
//	pipeline   the processing of requests
//	front      the client port
//
// quorum is the only package that runs zab, and zab imports no other package of this
// module. This package combines the parts for one zoo.cfg. internal/report answers the
// four-letter words and the requests to the AdminServer.
package server
