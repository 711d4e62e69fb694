// Package setup has the commands that install an ensemble and change its hosts, settings and version.
package setup
