// Package auth authenticates clients and checks their permissions: the authentication
// schemes, the rules for ACLs, and the clients that must authenticate. To read it, start
// with
//
//	policy.go    the schemes, and their properties
//	acl.go       what an ACL permits, and which ACLs are valid
//	identity.go  the identities of a connection, and their order
//	sasl.go      SASL, whose mechanisms are in digestmd5 and internal/kerberos
//	password.go  the passwords of SASL users in other places than SASL
//	enforce.go   clients that must authenticate before they send requests
//	dn.go        X.500 names as Java prints and parses them
//
// A [Policy] is immutable and safe for concurrent use.
//
// Source: ZooKeeperServer.java (checkACL, processSasl), PrepRequestProcessor.java
// (fixupACL), ProviderRegistry.java and the providers in its package,
// AuthenticationHelper.java.
package auth
