// Package hostrun runs a command on the hosts of an inventory: it connects, shows the plan, asks, applies it and
// reports the result.
package hostrun
