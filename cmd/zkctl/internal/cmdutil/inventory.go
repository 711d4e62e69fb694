package cmdutil

import (
	"os"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"
)

// InventoryEnv is the environment variable with the default inventory. Several files are
// separated by colons.
const InventoryEnv = "ZKCTL_INVENTORY"

// DefaultInventory is the inventory that zkctl init creates. Commands that only read use it without -i.
const DefaultInventory = "hosts.yaml"

// InventoryUsage is the beginning of the help of -i.
const InventoryUsage = "`FILE` inventory; repeatable (default $" + InventoryEnv

// These environment variables have the password for sudo, or name its file. The inventory overrides them.
const (
	SudoPasswordEnv     = "ZKCTL_SUDO_PASSWORD"
	SudoPasswordFileEnv = "ZKCTL_SUDO_PASSWORD_FILE"
)

// AuthEnv is the environment variable that has what the file of --auth-file would have.
const AuthEnv = "ZKCTL_AUTH"

func InventoryPaths(env Environment, paths []string) []string {
	if len(paths) > 0 {
		return paths
	}
	return slices.DeleteFunc(strings.Split(env.Getenv(InventoryEnv), ":"), func(p string) bool { return p == "" })
}

// UseDefaultInventory sets the value of -i to hosts.yaml in the current directory, if that exists and neither the flag nor
// the environment names an inventory. It is for commands that only read. Those that ask servers call target.Flags.Selected.
func UseDefaultInventory(env Environment, inventories *cli.StringSlice) error {
	if _, err := os.Stat(DefaultInventory); err == nil && len(InventoryPaths(env, inventories.Value())) == 0 {
		return inventories.Set(DefaultInventory)
	}
	return nil
}
