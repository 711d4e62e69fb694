// Package setup has the commands that install, start and stop an ensemble, and change its hosts, settings and version.
package setup
