package hostrun

import (
	"slices"
	"strings"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install"
	"github.com/zkctl/zkctl/pkg/install/problem"
)

// refuseApache returns an error if a command cannot work with the servers of Apache ZooKeeper in an inventory. A command
// that is not listed here is refused.
func refuseApache(command string, servers []inventory.Server) error {
	if slices.Contains([]string{"start", "stop", "restart", "backup", "plan", "install", "uninstall", "migrate", pastCommand}, command) {
		return nil
	}
	name, instead := strings.ReplaceAll(command, "-", " "), ""
	switch command {
	case "leader":
		name, instead = "leader move", "zkctl restart --only LEADER makes the others elect a new one"
	case "reconfig":
		instead = "with reconfigEnabled, the command reconfig of zkctl shell changes the members; run zkctl adopt again afterwards"
	case "upgrade", "rollback":
		instead = "zkctl install updates the program on the hosts"
	}
	err := install.RefuseApache("zkctl "+name, servers)
	if err == nil || instead == "" {
		return err
	}
	return &problem.Problem{Err: err, Do: instead}
}
