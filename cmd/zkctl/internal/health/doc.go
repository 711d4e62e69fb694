// Package health asks the servers of an ensemble for their state and events, and reports a verdict.
package health
