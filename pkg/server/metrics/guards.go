package metrics

// Guards counts the actions of the server's limits and protections.
type Guards struct {
	// ConnectionsRejected counts connections that exceeded a limit: for one address, for
	// all connections, or for the rate of new sessions.
	ConnectionsRejected Counter `zk:"connection_rejected"`
	// ConnectionsDropped counts connections that the client closed.
	ConnectionsDropped Counter `zk:"connection_drop_count"`
	// ConnectionsExpired counts connections that were silent for too long, with or without
	// a session.
	ConnectionsExpired Counter `zk:"sessionless_connections_expired"`
	// ConnectionRequests counts the new and resumed sessions that the throttle accepted,
	// ConnectionRevalidations only the resumed ones.
	ConnectionRequests      Counter `zk:"connection_request_count"`
	ConnectionRevalidations Counter `zk:"connection_revalidate_count"`
	// TokenDeficit is the number of missing tokens when a session was accepted.
	TokenDeficit Summary `zk:"connection_token_deficit"`
	// LargeRequestsRejected counts requests that exceeded the limit for large requests.
	LargeRequestsRejected Counter `zk:"large_requests_rejected"`
	// StaleRequests counts requests that were executed although their client could not be
	// interested in them any more, StaleRequestsDropped those that were dropped.
	StaleRequests        Counter `zk:"stale_requests"`
	StaleRequestsDropped Counter `zk:"stale_requests_dropped"`
	// ThrottleWaits counts how often requests were delayed, ThrottleQueueTime is the delay
	// in ms.
	ThrottleWaits     Counter `zk:"request_throttle_wait_count"`
	ThrottleQueueTime Summary `zk:"request_throttle_queue_time_ms,advanced"`
	// ThrottledOps counts requests that were refused because they had waited too long.
	ThrottledOps Counter `zk:"throttled_ops"`
	// SlowReadersClosed counts connections that were closed because the client did not read
	// its answers, ArrivalsClosed those whose large request arrived too slowly while others
	// waited for memory. Apache has no such metrics.
	SlowReadersClosed Counter `zk:"slow_readers_closed"`
	ArrivalsClosed    Counter `zk:"slow_arrivals_closed"`
	// ConnectionsHeld counts the connections that began to wait for the next leader. Of the
	// clients at the end of a term, ConnectionsKept counts those that were still connected in the
	// next one, and ConnectionsNotKept the others. Apache has no such metrics.
	ConnectionsHeld    Counter `zk:"connections_held"`
	ConnectionsKept    Counter `zk:"connections_kept"`
	ConnectionsNotKept Counter `zk:"connections_not_kept"`
	// HandshakesRefused counts TLS handshakes that exceeded the limit for concurrent ones,
	// HandshakesFailed those that failed.
	HandshakesRefused Counter `zk:"tls_handshake_exceeded"`
	HandshakesFailed  Counter `zk:"unsuccessful_handshake"`
}
