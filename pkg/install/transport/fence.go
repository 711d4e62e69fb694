package transport

import (
	"bytes"
	"errors"
	"fmt"
	"sync/atomic"
)

// TCP keeps sending a request after the connection was closed, even after the process has ended. So a command that was
// sent into a network outage can reach the host minutes later, when another run works there. Only the host can refuse it,
// because the request may also wait in a bastion, a ProxyCommand or OpenSSH.

// Fence makes a host drop late commands. From now on, a command that may change the host starts only if the first line
// of file contains token. If the host refuses a command while the caller still waits for it, the fence is removed and the
// command is sent again: a run that has lost its lock must still be able to start the server that it has stopped.
//
// An empty file name removes the fence. The fence also applies to [Host.Root]. Fence does nothing unless h comes from
// [Dialer.Dial]; h may be wrapped by [NewRecall] and [Shared].
func Fence(h Host, file, token string) {
	switch h := h.(type) {
	case *machine:
		h.engine.fence.set(file, token)
	case *Recall:
		Fence(h.Host, file, token)
	case shared:
		Fence(h.Host, file, token)
	}
}

// errFenced means that the host has refused a command at the fence. The command has changed nothing.
var errFenced = errors.New("refused at the fence")

// fenceScript takes the file and the token. It starts no process. If it refuses, it prints fencedOutput and exits with
// exitFenced.
const (
	fenceScript  = `zkctl_fence=; { read -r zkctl_fence <%s; } 2>/dev/null; case $zkctl_fence in *%s*) ;; *) printf ` + fencedOutput + `; exit 49;; esac; `
	fencedOutput = "zkctl-fenced"
	exitFenced   = 49
)

// A fence is the state of [Fence] for a connection. It is nil on this machine, where no command is late.
type fence struct{ check atomic.Pointer[string] }

func (f *fence) set(file, token string) {
	if f == nil {
		return
	}
	var check string
	if file != "" {
		check = fmt.Sprintf(fenceScript, Quote(file), Quote(token))
	}
	f.check.Store(&check)
}

func (f *fence) remove() { f.set("", "") }

// script returns the shell commands that check the fence, or "" if there is none.
func (f *fence) script() string {
	if f == nil || f.check.Load() == nil {
		return ""
	}
	return *f.check.Load()
}

// fenced reports whether a script has ended at the fence.
func fenced(code int, stdout []byte) bool {
	return code == exitFenced && bytes.HasSuffix(stdout, []byte(fencedOutput)) // a login shell may print something first
}
