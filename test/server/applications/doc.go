// Package applications runs client libraries, Kafka, HBase, Dubbo, Flink, ClickHouse and Patroni with the settings of docs/connect.md.
//
// The ensemble is on the hosts of a testbed, and the JVMs are in the network of its controller. A driver from testdata keeps each
// application busy, and remembers what was acknowledged. None of that may be lost. An operation on the ensemble must also leave
// every ephemeral znode as it was, so that no controller, master or member has changed.
//
// A restart keeps plain connections. Java, Curator, kazoo and C clients must report no change of state through an upgrade and a
// rollback, and a Flink job must run on through an upgrade. Each of them must notice a restart with --close-connections.
//
// The fixture checks zkctl's promises for each operation as well.
//
// The integration tier lets the newest Java client log in with TLS. Its samples run these four clients and the other Java clients,
// and make the smallest form of Kafka, HBase and Dubbo reconnect in a restart. make applications FULL=1 runs everything.
// TestSpeed prints its figures with -v; they mean something only on a quiet machine.
package applications
