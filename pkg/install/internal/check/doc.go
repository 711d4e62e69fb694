// Package check has rules that judge the effect of a plan. They depend only on their arguments, and reach no host.
//
//	history.go    servers whose data the ensemble has given up
//	passwords.go  passwords that change, and former ones that would return
//	quorum.go     whether servers are a quorum
//	outage.go     whether a plan interrupts the service
package check
