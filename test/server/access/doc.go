// Package access tests who may use what: every route of the AdminServer, every four-letter word and every client command, for
// an anonymous, a made-up, an ordinary and a super user, with and without enforced logins. Each test also lists what the
// program has, and fails if something has no row in its table.
package access
