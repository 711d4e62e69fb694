package server

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"time"

	"github.com/zkctl/zkctl/internal/hostfact"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

// outlasting returns a command that runs argv beyond the end of this login. It warns if there is none.
func (o *serverOptions) outlasting(ctx context.Context, argv []string) []string {
	if groups, _ := os.ReadFile("/proc/self/cgroup"); !strings.Contains(string(groups), "/session-") {
		return argv
	}
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	script := transport.Script("ask systemd-logind about the logout", hostfact.LogoutScript)
	ask := exec.CommandContext(ctx, script[0], script[1:]...)
	ask.WaitDelay = time.Second
	out, err := ask.Output()
	if err != nil {
		fmt.Fprintf(o.env.Stderr, "zkctl: warning: ask systemd-logind whether the server would end with this login: %v\n", err)
		return argv
	}
	logout := hostfact.ParseLogout(string(out))
	if why, remedy := logout.Fault(); why != "" {
		fmt.Fprintf(o.env.Stderr, "zkctl: warning: %s\n  try: %s; then restart the server\n", why, remedy)
	}
	return logout.Outlasting(argv)
}
