// Package applications runs the Java client, Kafka, HBase, Dubbo, ClickHouse and Patroni with the settings of docs/connect.md.
//
// The ensemble is on the hosts of a testbed, and the JVMs are in the network of its controller. A driver from testdata keeps each
// application busy, and remembers what was acknowledged. None of that may be lost. An operation on the ensemble must also leave
// every ephemeral znode as it was, so that no controller, master or member has changed.
//
// The integration tier restarts the ensemble under the smallest form of Kafka, HBase and Dubbo, and lets the newest Java clients
// log in with TLS. make applications runs everything.
// TestSpeed prints its figures with -v; they mean something only on a quiet machine.
package applications
