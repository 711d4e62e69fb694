// Package risk works out the effects of a plan that package check judges. It reaches no host.
//
//	history.go    servers whose data the ensemble has given up
//	passwords.go  passwords that change, and former ones that would return
//	quorum.go     whether servers are a quorum
//	outage.go     whether a plan interrupts the service
package risk
