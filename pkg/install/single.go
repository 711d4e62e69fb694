package install

import (
	"strings"

	"github.com/zkctl/zkctl/inventory"
)

// neverStandalone reports whether a server has standaloneEnabled=false. It then needs a member list even if it is the only
// server, as it may be after a recovery.
func neverStandalone(v inventory.Server) bool {
	value, _ := v.Config.Get("standaloneEnabled")
	return strings.EqualFold(strings.TrimSpace(value), "false")
}

// growsByRestart reports whether a server is the only one, and needs a restart to get other members.
func (fl *fleet) growsByRestart(v inventory.Server) bool {
	return len(fl.servers) == 1 && !(neverStandalone(v) && reconfigures(v))
}
