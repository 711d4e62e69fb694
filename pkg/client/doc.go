// Package client is a client for ZooKeeper servers, of zkctl and of Apache ZooKeeper 3.4 to 3.9.
//
//	c, err := client.Open(ctx, client.Config{Servers: []string{"zk1", "zk2", "zk3"}})
//	if err != nil {
//		return err
//	}
//	defer c.Close()
//	data, stat, err := c.Get(ctx, "/app/config")
//
// # Sessions
//
// A [Client] has one session. It connects to one server at a time, and changes to another one when the connection is
// lost. The session, its ephemeral znodes and its watches survive that, if the client is back within the session timeout.
// When the session has expired, [Client.Done] is closed, all calls fail with [ErrSessionExpired], and the program opens a
// new Client.
//
// # Requests
//
// All methods can be used by several goroutines at once. Their requests share the connection without waiting for each
// other. While there is no connection, requests wait for one until their context ends. The first use of an operation that
// version 3.4 lacks is sent alone on each connection, because a server that does not know it closes the connection.
//
// When the connection is lost during a request, a read is repeated, up to five times. A write is not, because the server may have made the
// change already: it fails with an error for which errors.Is(err, [ErrMaybeWritten]) is true.
//
// Errors of the server can be tested with errors.Is as well, for example for [ErrNoNode].
//
// # Watches
//
// [Client.AddWatch] reports all changes of a znode, or of a whole tree, until it is closed. It needs servers of version 3.6
// or newer. [Client.GetW], [Client.StatW] and [Client.ChildrenW] report only the next change, and work with all versions.
package client
