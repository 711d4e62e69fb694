// Package risk works out the effects of a plan that package check judges. It reaches no host.
//
//	history.go    servers whose data the ensemble has given up
//	passwords.go  passwords that change, and former ones that would return
//	outage.go     whether a plan interrupts the service
//	hostchange.go whether a host may be removed, replaced or renamed; risks.go says what that means for clients
package risk
