// Package curator runs Apache Curator's own tests on zkctl's server.
package curator
