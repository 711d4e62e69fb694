// Package top is the live view of an ensemble: zkctl top.
// It serves only zkctl's commands.
//
// A [model] has the answers of the servers and what the user chose, and turns them into lines for a given size. It has no
// I/O and no clock, so its tests need neither servers nor a terminal. The poller asks the servers, and the terminal draws
// lines and reads keys; [Run] connects the three.
//
//	model.go      answers in, state of the ensemble
//	rates.go      differences between two answers of a server, sparklines
//	keys.go       what each key does
//	frame.go      the lines of the screen: head, findings, view, keys
//	servers.go, clients.go, paths.go, details.go   the views
//	table.go, text.go   columns that fit, and text of known width
//	poll.go, terminal.go, run.go   servers, terminal, and the loop
package top
