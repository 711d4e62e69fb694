package server

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"strconv"
	"syscall"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/target"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/ui"
	"github.com/zkctl/zkctl/internal/backupjob"
	"github.com/zkctl/zkctl/internal/input"
	"github.com/zkctl/zkctl/internal/shellquote"
	"github.com/zkctl/zkctl/internal/trial"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/server/config"
	"github.com/zkctl/zkctl/templates"
)

// serverBackup returns the command that the timer or cron runs for the section backup of an inventory.
func serverBackup(env cmdutil.Environment) *cli.Command {
	var file string
	var scheduled bool
	return &cli.Command{
		Name: "backup", Usage: "make the scheduled backup of this host now",
		Flags: []cli.Flag{
			&cli.StringFlag{Name: "job", Usage: "`FILE` " + backupjob.FileName + " (default in the directory of zoo.cfg)", Destination: &file, TakesFile: true},
			&cli.BoolFlag{Name: "scheduled", Usage: "first wait for backup.stagger, and for the server", Destination: &scheduled},
		},
		Action: func(c *cli.Context) error {
			if c.Args().Present() {
				return cmdutil.Usagef("server backup takes no arguments; name the job with --job")
			}
			if file == "" {
				zooCfg, named := env.ZooCfg()
				if !named {
					zooCfg = "/etc/zkctl/zoo.cfg"
				}
				file = backupJobBeside(zooCfg)
			}
			r, err := newBackupRun(env, file)
			if err != nil {
				return err
			}
			if err := r.becomeOwner(); err != nil {
				return &problem.Problem{Op: "run as the owner of " + r.file, Err: err}
			}
			if trial.Asked(env.Getenv(trial.Variable)) {
				return r.try()
			}
			if scheduled {
				return r.runScheduled(c.Context, env.Getenv(templates.MissedVariable) != "")
			}
			return r.run(c.Context)
		},
	}
}

func backupJobBeside(zooCfg string) string {
	return filepath.Join(filepath.Dir(zooCfg), backupjob.FileName)
}

// scheduledBackup returns the function with which a server reads the state of its backups.
func scheduledBackup(zooCfg string) func() *fourletter.Backup {
	if abs, err := filepath.Abs(zooCfg); err == nil {
		zooCfg = abs
	}
	return func() *fourletter.Backup { return backupjob.ReadState(backupJobBeside(zooCfg)) }
}

func newBackupRun(env cmdutil.Environment, file string) (*backupRun, error) {
	if err := input.NeedFile(file, "the job runs as the owner of its file"); err != nil {
		return nil, err
	}
	file, err := filepath.Abs(file)
	if err != nil {
		return nil, err
	}
	r := &backupRun{env: env, file: file, status: askOwnServer, memory: freeMemory, disk: freeDisk, waits: usualWaits()}
	return r, r.readJob()
}

// readJob reads the job and its owner from one open file.
func (r *backupRun) readJob() error {
	f, err := os.OpenFile(r.file, os.O_RDONLY|syscall.O_NOFOLLOW, 0) // the server's account may own the directory
	if errors.Is(err, fs.ErrNotExist) {
		return &problem.Problem{Op: "backup", Err: fmt.Errorf("no backup is scheduled here: %s does not exist", r.file),
			Do: "run zkctl install, with backup.enabled: true in the inventory, or name another file with --job; zkctl backup needs no schedule"}
	}
	if err != nil {
		return err
	}
	defer f.Close()
	if r.info, err = f.Stat(); err != nil {
		return err
	}
	text, err := io.ReadAll(io.LimitReader(f, 1<<20))
	if err == nil {
		r.job, err = backupjob.Parse(text)
	}
	if err != nil {
		return &problem.Problem{Op: "read " + r.file, Err: err, Do: "--job names the " + backupjob.FileName + " beside zoo.cfg; zkctl install writes it again"}
	}
	return nil
}

// becomeOwner gives this process a low priority, and makes it the first that the kernel ends for want of memory. If it is
// root's, it then takes the account that owns the job, which can write the job and must be able to read the backups.
func (r *backupRun) becomeOwner() error {
	target.YieldMemory()
	threads, _ := os.ReadDir("/proc/self/task")
	for _, t := range threads { // later ones inherit it
		if id, err := strconv.Atoi(t.Name()); err == nil {
			_ = syscall.Setpriority(syscall.PRIO_PROCESS, id, 10) // it may be lower already
		}
	}
	st, ok := r.info.Sys().(*syscall.Stat_t)
	if !ok || int(st.Uid) == os.Geteuid() {
		return nil
	}
	if os.Geteuid() != 0 {
		return errors.New("you are another user; use sudo")
	}
	u, err := user.LookupId(strconv.Itoa(int(st.Uid)))
	if err != nil { // an account of a directory service
		u = &user.User{HomeDir: "/"}
	}
	groups := []int{int(st.Gid)}
	ids, _ := u.GroupIds() // the group of the file is enough for the data
	for _, text := range ids {
		if id, err := strconv.Atoi(text); err == nil {
			groups = append(groups, id)
		}
	}
	r.environ = []string{"HOME=" + u.HomeDir, "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"} // as under cron
	return errors.Join(syscall.Setgroups(groups), syscall.Setgid(int(st.Gid)), syscall.Setuid(int(st.Uid)))
}

// run makes a backup, and records how that went.
func (r *backupRun) run(ctx context.Context) error {
	unlock, err := r.lock()
	if err != nil {
		return err
	}
	defer unlock()
	return r.runLocked(ctx, 0)
}

// runLocked is run for a caller that has the lock. patience is how long it waits for the server.
func (r *backupRun) runLocked(ctx context.Context, patience time.Duration) (err error) {
	r.record = r.job.ReadRecord()
	r.record.Cron, r.record.Delay, r.record.Tried, r.record.Busy = r.job.Cron, backupjob.Duration(r.turn()), time.Now().UTC(), true
	if r.record.First.IsZero() {
		r.record.First = r.record.Tried
	}
	if err = r.job.WriteRecord(r.record); err != nil {
		return &problem.Problem{Op: "record the backup", Err: err, Do: "check the space and the rights of " + shellquote.Path(filepath.Dir(r.job.Record))}
	}
	err = r.steps(ctx, patience)
	r.record.Busy, r.record.Error = false, ""
	if err != nil {
		r.record.Error = fmt.Sprintf("%.500s", ui.OneLine(err.Error()))
		r.say("failed")
	}
	return errors.Join(err, r.job.WriteRecord(r.record))
}

// turn returns the time after the scheduled one at which this host begins. The members take turns in the order of their ids.
func (r *backupRun) turn() (delay time.Duration) {
	if cfg, _, _ := config.Load(r.job.Config); cfg != nil { // steps reports an error
		for _, s := range cfg.Servers {
			if s.ID < int64(r.job.ID) {
				delay += time.Duration(r.job.Stagger)
			}
		}
	}
	return delay
}

var errBackupRuns = errors.New("another backup of this server is running")

// lock keeps a second backup of the server from starting. The kernel releases it with the process.
func (r *backupRun) lock() (unlock func(), err error) {
	f, err := os.OpenFile(backupjob.LockOf(r.job.Record), os.O_RDWR|os.O_CREATE, 0o600)
	if errors.Is(err, fs.ErrPermission) && os.Remove(backupjob.LockOf(r.job.Record)) == nil { // it was a former account's
		return r.lock()
	}
	if err != nil {
		return nil, &problem.Problem{Op: "backup", Err: err, Do: "zkctl install creates the directory, and gives it to the server's account"}
	}
	if err := syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		_ = f.Close()
		if errors.Is(err, syscall.EWOULDBLOCK) {
			return nil, &problem.Problem{Op: "backup", Err: errBackupRuns, Do: "wait until it has ended"}
		}
		return nil, fmt.Errorf("lock %s: %w", f.Name(), err)
	}
	return func() { _ = f.Close() }, nil
}

// pause waits for a time. It returns an error if ctx ends first.
func pause(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-time.After(d):
		return nil
	}
}
