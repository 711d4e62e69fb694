// Package config reads zoo.cfg like Apache ZooKeeper and returns a typed [Config].
//
// A zoo.cfg is a Java properties file (java.util.Properties, ISO-8859-1). Apache ZooKeeper parses
// the keys of QuorumPeerConfig.java strictly. It turns every other key into a Java system property
// with the prefix "zookeeper.", and the feature that reads the property ignores a bad value. This
// package does the same, but ignores nothing silently. Keys without an effect are a [Warning], and
// errors that prevent Apache ZooKeeper from starting are a [Fault]. All of them are reported at
// once, with file, line and key.
//
// Intended differences from Apache ZooKeeper:
//
//   - jute.maxbuffer, readonlymode.enabled, znode.container.* and the JAAS file work in zoo.cfg. Apache ZooKeeper reads them only from the Java command line. A [Source] with the command line takes precedence for them.
//   - Two servers on the same host and port are refused. With Apache ZooKeeper the second one fails to bind.
//   - A key that protects data is a fault if this server does not support it, because the data would be exposed.
//
// Files: properties.go has the file syntax. fields.go binds the keys of the table in
// internal/apache to fields, and settings.go parses their values.
// servers.go has the ensemble, and validate.go the rules between keys. flags.go and origin.go
// handle settings outside the file, and explain.go shows where each value comes from.
package config
