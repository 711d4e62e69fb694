// Package soak keeps three servers busy with values of changing sizes, waves of znodes, sessions, watches and changes of the
// leader. Their memory, goroutines, open files and disk use must level off.
//
//	make soak                     half an hour
//	go test -v ./test/server/soak        a sample
package soak
