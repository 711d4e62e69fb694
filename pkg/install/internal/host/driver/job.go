package driver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/zkctl/zkctl/internal/hostfact"
	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/internal/shellquote"
	"github.com/zkctl/zkctl/internal/trial"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

// A Job is a command that the host starts by itself: the purge, the backup, or the start at boot without systemd.
type Job struct {
	What   string           // such as "the purge"
	Server inventory.Server // with the account of the job

	Optional bool // nobody has asked for the job, so a failed trial is only a warning

	Unit string // without .service; "" if a hook starts the job

	Hook    Hook
	Command string // that the hook hands to the shell
	Log     string // to which Command writes; may be ""
}

// CronCommand returns the command that cron hands to the shell for the first line of a user's crontab.
func CronCommand(lines string) string {
	line, _, _ := strings.Cut(lines, "\n")
	fields := 6
	if strings.HasPrefix(line, "@") {
		fields = 2
	}
	words := strings.SplitN(line, " ", fields)
	command, _, _ := strings.Cut(strings.ReplaceAll(words[len(words)-1], `\%`, "\x00"), "%") // the rest is its input
	return strings.ReplaceAll(command, "\x00", "%")
}

// trialLimit is how long a trial may take. It does little, but its unit may wait for a mount.
const trialLimit = 2 * time.Minute

// The exit statuses of the scripts for a job that they did not start.
const (
	tooOld  = 71
	running = 72
)

// knowsTrials ends a script unless the program $1 knows trials. An earlier release would purge or back up in earnest.
const knowsTrials = `help=$("$1" purge --help) || exit 1
case $help in *` + trial.Variable + `*) ;; *) exit 71 ;; esac
`

// UnitTrialScript starts the unit $2 as a trial, which it learns from the file $3. If the unit fails, the script prints its journal.
const UnitTrialScript = knowsTrials + unitJournal + hostfact.UnitUnchanged + `unit=$2 file=$3 waited=0
has() { systemctl show "$unit" | grep -qF "$1"; }
! has NeedDaemonReload=yes || unit_unchanged "$unit" || systemctl daemon-reload || exit 1
has "=$file " || { echo "$unit does not read $file: it is masked, or a drop-in resets EnvironmentFile=" >&2; exit 1; }
while has ActiveState=activating; do # a start would only wait for that run
  [ $waited -lt 10 ] || exit 72
  sleep 1; waited=$((waited + 1))
done
systemctl reset-failed "$unit" 2>/dev/null
since=$(date '+%Y-%m-%d %H:%M:%S')
echo "` + trial.Variable + `=` + trial.Until + `$(($(date +%s) + 600))" >"$file" || exit 1
systemctl start "$unit"; status=$?
rm -f "$file"
if [ $status -ne 0 ]; then
  unit_journal "$unit" --since "$since" -n 30 >&2
  exit 1
fi
! has ConditionResult=no || { echo "systemd skips $unit, because a condition is not met" >&2; exit 1; }`

// HookTrialScript runs its arguments after $2, which write to the log $2.
const HookTrialScript = knowsTrials + `log=$2; shift 2
before=0; [ ! -f "$log" ] || before=$(wc -c <"$log")
"$@" >&2 && exit 0
[ ! -f "$log" ] || tail -c +$((before + 1)) "$log" >&2
exit 1`

// ErrRunning means that a job could not be tried, because its schedule has started it.
var ErrRunning = errors.New("it is running")

// Try starts a job as its unit or its hook does, but as a trial: see package trial. It may return a warning instead of an error.
func (h Host) Try(ctx context.Context, j Job) (warning string, err error) {
	warning, err = h.try(ctx, j)
	says := ctx.Err() == nil && !errors.Is(err, transport.ErrConnectionLost) // otherwise nothing is known about the job
	if p, ok := errors.AsType[*problem.Problem](err); ok && j.Optional && says {
		return fmt.Sprintf("%s will fail: %v; %s", j.What, p.Err, strings.TrimSuffix(p.Do, triesAgain)), nil
	}
	return warning, err
}

const triesAgain = ". Then zkctl install tries it again"

func (h Host) try(ctx context.Context, j Job) (warning string, err error) {
	limited, cancel := context.WithTimeout(ctx, trialLimit)
	defer cancel()
	var cron CronFault
	if j.Unit == "" && (j.Hook == HookCron || j.Hook == HookCrontab) {
		cron = h.CronFault(j.Server, j.Hook, func(argv ...string) string {
			out, _ := h.Output(limited, argv...) // the trial meets the same error
			return out
		})
	}
	if cron.Why != "" && !cron.Stopped {
		return "", &problem.Problem{Op: "try " + j.What + " of", On: j.Server.Name, Err: errors.New(cron.Why),
			Do: strings.TrimSuffix(cron.Remedy+": "+cron.Command, ": ") + triesAgain}
	}
	_, err = h.Conn.Run(limited, transport.Command{Argv: h.trialCommand(j), Dir: "/"})
	exit, exited := errors.AsType[*transport.ExitError](err)
	said := ""
	switch {
	case err == nil && cron.Stopped:
		return fmt.Sprintf("nothing will start %s, because %s; start it", j.What, cron.Why), nil
	case err == nil:
		return "", nil
	case ctx.Err() == nil && limited.Err() != nil:
		if err = fmt.Errorf("it did not end within %v", trialLimit); j.Unit != "" { // else it would run in earnest later
			err = errors.Join(err, h.Run(ctx, "systemctl", "stop", "--no-block", j.Unit+".service"))
		}
	case errors.Is(err, transport.ErrConnectionLost):
		return "", err
	case !exited:
	case exit.Code == tooOld:
		return fmt.Sprintf("%s was not tried, because %s is of a release without trials", j.What, j.Server.Paths.Binary), nil
	case exit.Code == running:
		return "", ErrRunning
	default:
		said = string(exit.Stderr)
		err = errors.New(cmp.Or(failureIn(said), strings.ReplaceAll(strings.TrimSpace(said), "\n", "; "), "it failed without a message"))
	}
	do := "see why this fails on that host: " + trial.Variable + "=yes " + j.Command
	if j.Unit != "" {
		do = sandboxAdvice(said, j.Unit+".service") + "see journalctl -u " + shellquote.Word(j.Unit+".service") + " on that host"
	}
	return "", &problem.Problem{Op: "try " + j.What + " of", On: j.Server.Name, Err: err, Do: hostAdvice(said) + do + triesAgain}
}

// trialCommand returns the command that tries a job.
func (h Host) trialCommand(j Job) []string {
	program := j.Server.Paths.Binary
	if j.Unit != "" {
		return transport.Script("start the trial", UnitTrialScript, program, j.Unit+".service", trial.EnvironmentFile(j.Unit))
	}
	path := "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
	if j.Hook == HookCrontab {
		path = "/usr/bin:/bin"
	}
	argv := []string{"env", "-i", "HOME=/", "SHELL=/bin/sh", "PATH=" + path, trial.Variable + "=yes", "/bin/sh", "-c", j.Command}
	if j.Hook == HookCron { // the others take the account themselves
		argv = h.As(j.Server, argv)
	}
	return append(transport.Script("start the trial", HookTrialScript, program, j.Log), argv...)
}

// failureIn returns the reason in the journal or the log of a job or a server: that of zkctl, or else why systemd could not start
// zkctl. It may be "".
func failureIn(said string) string {
	own, setUp := "", []string(nil)
	for line := range strings.Lines(said) {
		if step := failedStep.FindString(line); step != "" {
			own, setUp = "", append(setUp, step)
		} else if !ofSystemd.MatchString(line) {
			own += line
		}
	}
	if reason := LastError(own); reason != "" || setUp == nil {
		return reason
	}
	return "systemd: " + strings.Join(lists.Unique(setUp), "; ")
}

// The lines of systemd in the journal of a unit.
var (
	failedStep = regexp.MustCompile(`Failed (at step|to set up mount namespacing).*`)
	ofSystemd  = regexp.MustCompile(`^(\S+\.service\b|Failed to start |Starting |Stopped |Unit )`)
)

// sandboxAdvice returns an advice that another one can follow, if the journal of a unit suggests that its sandbox is in the way.
func sandboxAdvice(said, unit string) string {
	signs := []string{"step namespace", "read-only file system", "permission denied", "no such file or directory"}
	if !slices.ContainsFunc(signs, func(s string) bool { return strings.Contains(strings.ToLower(said), s) }) {
		return ""
	}
	return "check whether the unit's sandbox hides or protects that path (systemctl cat " + shellquote.Word(unit) + "), and "
}
