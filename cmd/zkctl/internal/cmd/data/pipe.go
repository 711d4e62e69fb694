package data

import (
	"context"
	"io"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/hostrun"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/ui"
	"github.com/zkctl/zkctl/internal/tty"
)

// pipe is the name of a backup on standard output.
const pipe = "-"

func (o *backupOptions) checkPipe() error {
	switch {
	case o.keep > 0:
		return cmdutil.Usagef("backup --to - takes no --keep, which needs a directory")
	case o.Output != ui.OutputTable:
		return cmdutil.Usagef("backup --to - takes no -o, because its output is the backup; zkctl backup verify - -o json describes one")
	case tty.Is(o.Env.Stdout):
		return cmdutil.Usagef("backup --to - does not write to a terminal; add a pipe, or > FILE")
	}
	return nil
}

// streamTo returns the steps that write a backup to w.
func (o *backupOptions) streamTo(w io.Writer) func(context.Context, *hostrun.Session, *BackupReport) error {
	return func(ctx context.Context, s *hostrun.Session, _ *BackupReport) error {
		m, err := s.StreamBackup(ctx, w)
		if err == nil {
			s.Console.Say("%d znodes at %v, from %s\n", m.Znodes, m.Zxid, m.Server)
		}
		return err
	}
}
