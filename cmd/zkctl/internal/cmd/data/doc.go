// Package data has the commands that purge, back up, restore and recover the data of an ensemble.
package data
