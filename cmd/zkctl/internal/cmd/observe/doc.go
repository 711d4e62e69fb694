// Package observe has the commands that examine, restart, back up and repair a running ensemble.
package observe
