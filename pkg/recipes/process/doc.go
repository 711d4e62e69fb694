// Package process has what programs need to run another one under their control, and what differs between systems.
// It serves only zkctl's commands.
package process
