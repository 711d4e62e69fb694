package server

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"sync"
	"time"

	"github.com/zkctl/zkctl/internal/shellquote"
	"github.com/zkctl/zkctl/pkg/server/condition"
	"github.com/zkctl/zkctl/pkg/server/internal/report"
	"github.com/zkctl/zkctl/pkg/server/periodic"
	"github.com/zkctl/zkctl/pkg/server/storage"
)

// If files that a restart needs are gone, the server leaves the ensemble and closes its clients'
// connections. The process stays, because its tree may be the last copy. If the files come back,
// the server starts again from them. Otherwise another process gets the tree with SendRescue.

// errFilesBack ends a run after which the server starts again from its files.
var errFilesBack = errors.New("the files are back")

// ErrFilesInPlace is returned by [Server.SendRescue] while the server has its files.
var ErrFilesInPlace = errors.New("the server's files are in place")

// runWithFiles runs the parts that write to the data directories, for as long as the files are
// there. Then it keeps the tree.
func (s *Server) runWithFiles(ctx context.Context) error {
	givenUp := s.recoveries.givenUp
	if givenUp.Err() != nil {
		return s.stayGivenUp(ctx)
	}
	writing, stop := context.WithCancelCause(ctx)
	defer context.AfterFunc(givenUp, func() { stop(nil) })()
	var wg sync.WaitGroup
	if s.cfg.PurgeInterval > 0 {
		wg.Go(func() { s.purgeLoop(writing) })
	}
	if s.cfg.PurgeInterval > 0 || s.opts.ScheduledPurge != nil {
		k := s.newDiskKeeper(writing)
		s.diskLog.keeper = k
		s.keeper.Store(k)
		defer s.keeper.Store(nil)
		wg.Go(k.run)
	}
	defer wg.Wait()
	go watchFiles(writing, s.store, max(s.cfg.TickTime/2, time.Millisecond), stop) // not waited for, because the disk may hang
	err := s.runConsensus(writing)
	stop(err)
	if ctx.Err() != nil {
		return nil
	}
	if givenUp.Err() != nil {
		return s.stayGivenUp(ctx)
	}
	gone := s.whatIsGone(errors.Join(context.Cause(writing), err))
	if gone == nil {
		return err
	}
	return s.keepTree(ctx, gone)
}

// watchFiles checks the files periodically, and calls stop if some are gone.
func watchFiles(ctx context.Context, store *storage.Store, period time.Duration, stop func(error)) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-periodic.After(period):
		}
		if err := store.Check(); err != nil {
			stop(err)
			return
		}
	}
}

// whatIsGone returns the missing file that caused err, or nil if there is another cause. A write
// may fail before a check has noticed anything.
func (s *Server) whatIsGone(err error) *storage.GoneError {
	var gone *storage.GoneError
	switch {
	case errors.As(s.store.Check(), &gone), errors.As(err, &gone):
		return gone
	case errors.Is(err, fs.ErrNotExist):
		return &storage.GoneError{Path: "a file in " + s.dirText(), What: "was deleted or moved while it was written"}
	}
	return nil
}

// keepTree waits until ctx ends or the files are back. The consensus has ended.
func (s *Server) keepTree(ctx context.Context, gone *storage.GoneError) error {
	s.parts.Store(nil)
	s.store.StopSnapshots()
	// This server has acknowledged the transactions in its log, so the leader may have committed
	// them. They are applied now, as a restart would do.
	s.pipeline.Commit(s.diskLog.unapplied())
	tree, digest, err := s.pipeline.Frozen()
	if err != nil {
		return err
	}
	s.inMemory.Store(&report.MemoryCopy{Store: s.store, Tree: tree, Digest: digest})
	defer s.inMemory.Store(nil)
	for pause := s.cfg.TickTime; ; {
		s.reportGone(gone, tree.Zxid())
		select {
		case <-ctx.Done():
			s.log.Error("the server stops, and gives up the data that it has only in memory", "zxid", fmt.Sprintf("0x%x", tree.Zxid()))
			return nil
		case <-time.After(pause):
		}
		began := time.Now()
		if !errors.As(s.store.Check(), &gone) && s.store.Intact() {
			s.log.Info("the files are back; starting again from them")
			return errFilesBack
		}
		pause = max(s.cfg.TickTime, 10*time.Since(began)) // these checks may have read large files
	}
}

func (s *Server) reportGone(gone *storage.GoneError, zxid int64) {
	var cause condition.Cause
	first, flags := "do not stop this process; to write its data to disk again", "--rescue"
	if gone.OtherDisk {
		cause = condition.OtherDisk
		first, flags = "do not stop this process; mount the disk as before, and the server continues; if the disk is lost", "--rescue --new-disk"
	}
	do := fmt.Sprintf("%s: zkctl restart %s -i INVENTORY, or on this host: zkctl server stop %[2]s --config %s, and start the server", first, flags, shellquote.Word(s.cfg.File))
	s.conditions.SetCaused(condition.FilesGone, cause, fmt.Sprintf("%v; the server has stopped serving, and keeps its data up to 0x%x in memory", gone, zxid), do)
}

// restartFromFiles prepares the next iteration of Run, which loads the files again. The store is
// closed.
func (s *Server) restartFromFiles() (err error) {
	s.conditions.Clear(condition.FilesGone)
	s.updateConfig()
	s.fronts, s.httpPorts, s.peer = nil, nil, nil
	s.store, err = storage.Open(s.storageOptions())
	return err
}

// FilesGone returns the condition of a server that has its data only in memory.
func (s *Server) FilesGone() (c condition.Condition, gone bool) {
	return s.conditions.Get(condition.FilesGone)
}

// SendRescue writes the state of a server whose files are gone to w, for [storage.ReadRescue].
func (s *Server) SendRescue(w io.Writer) error {
	c := s.inMemory.Load()
	if c == nil {
		return ErrFilesInPlace
	}
	return c.Store.SendRescue(w, c.Tree, c.Digest)
}
