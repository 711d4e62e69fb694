// Package observe has the commands that examine a running ensemble, its leader and its clients.
package observe
