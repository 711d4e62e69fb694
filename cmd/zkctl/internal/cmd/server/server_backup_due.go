package server

import (
	"context"
	"errors"
	"time"
)

// backupWaits are the times for which a scheduled backup waits.
type backupWaits struct {
	patience time.Duration // for the server, before a failure is recorded; at boot, the server still loads its data
	limit    time.Duration // for the server, in all; it is below the time limit of the unit
	poll     time.Duration
}

func usualWaits() backupWaits {
	return backupWaits{patience: 10 * time.Minute, limit: 4 * time.Hour, poll: 2 * time.Second}
}

// runScheduled makes the backup that the timer or cron asks for, or with missedOnly the one that a reboot has prevented. It waits
// for its turn, for another run and for the server. It makes none if another run has made one meanwhile.
func (r *backupRun) runScheduled(ctx context.Context, missedOnly bool) error {
	good := r.job.ReadRecord().Good
	wanted := func() bool {
		record := r.job.ReadRecord()
		return record.Good.Equal(good) && (!missedOnly || r.job.Missed(r.info.ModTime(), record, time.Now()))
	}
	if !wanted() {
		return nil
	}
	if err := pause(ctx, r.turn()); err != nil {
		return err
	}
	for end := time.Now().Add(r.waits.limit); ; {
		err := r.runIf(ctx, wanted)
		_, down := errors.AsType[notServingError](err)
		if !down && !errors.Is(err, errBackupRuns) || !r.awaitChance(ctx, end) {
			return err
		}
		missedOnly = missedOnly && !down // this run has replaced the record of the missed one
	}
}

// runIf makes a backup if it is still wanted once this run has the lock.
func (r *backupRun) runIf(ctx context.Context, wanted func() bool) error {
	if err := r.readJob(); err != nil { // it may have been changed or removed meanwhile
		return err
	}
	unlock, err := r.lock()
	if err != nil {
		return err
	}
	defer unlock()
	if !wanted() {
		return nil
	}
	return r.runLocked(ctx, r.waits.patience)
}

// awaitChance waits without the lock until the server serves. It gives up at end, and when the job is gone.
func (r *backupRun) awaitChance(ctx context.Context, end time.Time) bool {
	for time.Now().Before(end) && pause(ctx, 5*r.waits.poll) == nil && r.readJob() == nil {
		if cfg, err := r.config(); err == nil && notCurrent(r.status(ctx, cfg)) == nil {
			return true
		}
	}
	return false
}
