// Package client has the commands that use an ensemble as a client: znodes, locks, elections and configuration files.
package client
