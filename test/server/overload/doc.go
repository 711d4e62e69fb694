// Package overload starts a server and attacks it through the client port, in
// each way in which a client can overload it. It checks two things:
// how much memory the process uses, and whether another client is still served.
//
// Each attack does a fixed amount of work. The tests do not check how long
// anything takes.
package overload
