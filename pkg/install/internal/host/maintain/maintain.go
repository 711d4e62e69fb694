// Package maintain runs an operator's command on a host, and reboots it. A directory on the host notes how far that has come, so
// that an interrupted roll continues.
//
// The command runs in the background and writes to a file. A lost connection or an interrupted zkctl must not end a package
// manager in the middle of its work, and the next run must not start a second one.
package maintain

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"path"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/zkctl/zkctl/pkg/install/internal/host/driver"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

// Format is the version of a [Note].
const Format = 1

// Lasts is how long a note counts. A roll that was given up must not make next week's roll skip a host.
const Lasts = 72 * time.Hour

// A Job is what a roll does on each host while its servers are down.
type Job struct {
	Run           string // a command for /bin/sh; may be ""
	Reboot        bool
	RebootTimeout time.Duration
	StartOver     bool // the notes of an interrupted roll do not count
	RunTimeout    time.Duration
}

// ID is equal for jobs that do the same. The command may have a secret, so a note does not keep it.
func (j Job) ID() string {
	return fmt.Sprintf("%x", sha256.Sum256(fmt.Appendf(nil, "%t %s", j.Reboot, j.Run)))
}

// A Note says that a roll has begun on a host.
type Note struct {
	Format   int       `json:"format"`
	Job      string    `json:"job"`
	Time     time.Time `json:"time"`
	Boot     string    `json:"boot"`               // the boot id at the beginning
	Finished []string  `json:"finished,omitempty"` // once the host is finished: its servers, and those of all hosts before it
}

// A State is what a host says about its maintenance.
type State struct {
	Boot     string // the boot id; "" if unknown
	GoesDown bool   // a shutdown has begun, or is about to
	PID      int    // of the command's process group; 0 if it does not run
	Status   int    // the command's exit status; -1 if it has none
	Note     Note   // zero without one
}

// For returns the state without what belongs to another job, or to a roll that is too old.
func (s State) For(j Job, now time.Time) State {
	if j.StartOver || s.Note.Format != Format || s.Note.Job != j.ID() || now.Sub(s.Note.Time) > Lasts {
		s.Note, s.Status = Note{}, -1
	}
	return s
}

// Ran reports whether the job's command has succeeded, if it has one.
func (s State) Ran(j Job) bool { return j.Run == "" || s.Status == 0 }

// Busy reports whether the command runs or the host goes down, so that nobody can count on its servers.
func (s State) Busy() bool { return s.PID != 0 || s.GoesDown }

// Rebooted reports whether the host has rebooted since the roll has begun there.
func (s State) Rebooted() bool { return s.Note.Boot != "" && s.Boot != s.Note.Boot }

// Worked reports whether only the start of the servers is left.
func (s State) Worked(j Job) bool { return s.Ran(j) && (!j.Reboot || s.Rebooted()) && !s.GoesDown }

// StateScript prints a [State] for the directory $1. It reads the process, then the status, then the shutdown. So a command that
// ends meanwhile has a status, and a reboot that it has requested is seen. A scheduled shutdown counts in its last five minutes,
// and from the start if it is newer than the command. While an inhibitor delays a shutdown, only systemd-logind knows of it.
const StateScript = `read -r boot </proc/sys/kernel/random/boot_id; echo "boot=$boot"
[ -s "$1/pid" ] && read -r pid since <"$1/pid" && [ "$since" = "$boot" ] && kill -0 "$pid" 2>/dev/null && echo "pid=$pid"
[ -s "$1/status" ] && echo "status=$(cat -- "$1/status")"
[ -s "$1/note.json" ] && echo "note=$(cat -- "$1/note.json")"
if [ -d /run/systemd/system ]; then
  due=/run/systemd/shutdown/scheduled logind=org.freedesktop.login1
  { [ -e $due ] && { [ -e /run/nologin ] || { [ -e "$1/command" ] && [ ! "$1/command" -nt $due ]; }; }; } ||
    [ "$(busctl --timeout=5 --auto-start=no call $logind /org/freedesktop/login1 org.freedesktop.DBus.Properties Get ss $logind.Manager PreparingForShutdown)" = "v b true" ] ||
    [ "$(systemctl is-system-running)" = stopping ]
else
  runlevel | grep -q '[06]$'
fi 2>/dev/null && echo down=1; :`

// StateCommand returns the command whose output [Parse] reads.
func StateCommand(dir string) []string {
	return transport.Script("read the state of the maintenance", StateScript, dir)
}

// Parse parses the output of [StateScript].
func Parse(out string) State {
	values := make(map[string]string)
	for line := range strings.Lines(out) {
		key, value, _ := strings.Cut(strings.TrimSpace(line), "=")
		values[key] = value
	}
	s := State{Boot: values["boot"], GoesDown: values["down"] != "", Status: -1}
	if status, err := strconv.Atoi(values["status"]); err == nil {
		s.Status = status
	} else {
		s.PID, _ = strconv.Atoi(values["pid"])
	}
	if json.Unmarshal([]byte(values["note"]), &s.Note) != nil {
		s.Note = Note{} // the host is worked on again
	}
	return s
}

// A Host is a machine with the directory for its maintenance.
type Host struct {
	driver.Host
	Dir string
}

// read runs a command that changes nothing. With a directory, its output never comes from an earlier call: see [transport.Recall].
func (h Host) read(ctx context.Context, argv []string) ([]byte, error) {
	res, err := h.Conn.Run(ctx, transport.Command{Argv: argv, Dir: "/", Reads: true, Patience: patience})
	return res.Stdout, err
}

// patience limits the wait for a host that may have gone down without closing its connections.
const patience = 20 * time.Second

// State reads the present state.
func (h Host) State(ctx context.Context) (State, error) {
	out, err := h.read(ctx, StateCommand(h.Dir))
	return Parse(string(out)), err
}

// Begin replaces all that an earlier attempt has left by a note.
func (h Host) Begin(ctx context.Context, n Note) error {
	if err := h.Run(ctx, transport.Script("create a directory", BeginScript, h.Dir)...); err != nil {
		return err
	}
	return h.Write(ctx, n)
}

// BeginScript makes $1 an empty directory. Only its owner can read the command and its output.
const BeginScript = `rm -rf -- "$1" && mkdir -p -- "${1%/*}" && mkdir -m 700 -- "$1"`

// Write replaces the note.
func (h Host) Write(ctx context.Context, n Note) error {
	n.Format = Format
	text, err := json.Marshal(n)
	if err != nil {
		return err
	}
	return h.Conn.WriteFile(ctx, path.Join(h.Dir, "note.json"), append(text, '\n'), transport.FileMeta{Mode: 0o600})
}

// EndScript removes the directory $1, and the one above if only it was there.
const EndScript = `rm -rf -- "$1" || exit; rmdir -- "${1%/*}" 2>/dev/null; :`

// End removes the directory.
func (h Host) End(ctx context.Context) error {
	return h.Run(ctx, transport.Script("remove the notes of the roll", EndScript, h.Dir)...)
}

// StartScript runs its input in the background, with the files in the directory $1. The shell around it survives the signals
// of a shutdown, so a command that ends with a reboot still has a status.
const StartScript = `cd -- "$1" && cat >command && : >output || exit
$(command -v setsid) /bin/sh -c 'trap : HUP TERM
echo $$ "$(cat /proc/sys/kernel/random/boot_id)" >pid
(cd / && exec /bin/sh "$1/command"); echo $? >status' sh "$1" </dev/null >output 2>&1 &
n=0; until [ -s pid ]; do [ $((n += 1)) -lt 100 ] || { cat output >&2; exit 1; }; sleep 0.1 2>/dev/null || sleep 1; done`

// Start starts a command after [Host.Begin].
func (h Host) Start(ctx context.Context, command string) error {
	logout, err := h.Logout(ctx)
	if err != nil {
		return err
	}
	_, err = h.Conn.Run(ctx, transport.Command{Argv: logout.Outlasting(transport.Script("start the command", StartScript, h.Dir)), Stdin: strings.NewReader(command + "\n"), Login: true})
	return err
}

// EndCommandScript asks the process group $1 to end, and kills what is left of it after ten seconds. The kill of busybox does not know "--".
const EndCommandScript = `exec 2>/dev/null; kill -TERM "-$1" || exit 0; n=0
while kill -0 "-$1" && [ $((n += 1)) -le 10 ]; do sleep 1; done; kill -KILL "-$1"; sleep 1`

// EndCommand stops the command with a process id.
func (h Host) EndCommand(ctx context.Context, pid int) error {
	return h.Run(ctx, transport.Script("stop the command", EndCommandScript, strconv.Itoa(pid))...)
}

// InhibitorScript prints the locks of systemd-logind, in the form of busctl. systemctl obeys them only on a terminal.
const InhibitorScript = `[ ! -d /run/systemd/system ] || busctl call org.freedesktop.login1 /org/freedesktop/login1 org.freedesktop.login1.Manager ListInhibitors 2>/dev/null; :`

// Inhibitors describes the programs that block a shutdown, or returns "".
func (h Host) Inhibitors(ctx context.Context) (string, error) {
	out, err := h.read(ctx, transport.Script("look for programs that block a shutdown", InhibitorScript))
	return ParseInhibitors(string(out)), err
}

// inhibitor matches what a lock is for, who has it, why, its mode, the user and the process.
var inhibitor = regexp.MustCompile(strings.Repeat(`"((?:[^"\\]|\\.)*)" `, 4) + `\d+ (\d+)`)

// ParseInhibitors parses the output of [InhibitorScript].
func ParseInhibitors(out string) string {
	var all []string
	for _, m := range inhibitor.FindAllStringSubmatch(out, -1) {
		if strings.Contains(m[1], "shutdown") && m[4] == "block" {
			all = append(all, fmt.Sprintf("%s, process %s (%s)", m[2], m[5], m[3]))
		}
	}
	return strings.Join(all, "; ")
}

// OutputFile returns the file to which the command writes.
func (h Host) OutputFile() string { return path.Join(h.Dir, "output") }

// OutputScript prints a piece of the file $1, from its byte $2 on.
const OutputScript = `tail -c "+$2" -- "$1" 2>/dev/null | head -c 500000`

// Output returns the next piece of the command's output. It is empty at the present end.
func (h Host) Output(ctx context.Context, offset int) ([]byte, error) {
	return h.read(ctx, transport.Script("read the output of the command", OutputScript, h.OutputFile(), strconv.Itoa(offset+1)))
}

// RebootScript begins an orderly reboot, if the host still has the boot id $1.
const RebootScript = `read -r boot </proc/sys/kernel/random/boot_id; [ "$boot" = "$1" ] || exit 0
if [ -d /run/systemd/system ]; then exec systemctl --no-block reboot; fi; exec reboot`

// Reboot asks the host to reboot, unless it has done so since it had a boot id. The connection may end before it has answered.
func (h Host) Reboot(ctx context.Context, boot string) error {
	_, err := h.Conn.Run(ctx, transport.Command{Argv: transport.Script("reboot", RebootScript, boot), Patience: patience})
	return err
}
