// Package datadir has what the commands for backups share with those that work on a data directory.
package datadir
