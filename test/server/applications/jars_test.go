package applications

import (
	"slices"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/test/ensemble"
	"github.com/zkctl/zkctl/test/internal/maven"
)

// Each list has the versions that the application's release depends on, but only the jars that these tests load.
// All dependencies would take several times as long to download.

func kafka39() []string {
	return slices.Concat(
		group("org.apache.kafka", "3.9.2", `kafka_2.13 kafka-clients kafka-server kafka-server-common kafka-metadata kafka-raft
			kafka-group-coordinator kafka-group-coordinator-api kafka-transaction-coordinator kafka-storage kafka-storage-api`),
		group("org.apache.zookeeper", "3.8.4", "zookeeper zookeeper-jute"),
		group("org.scala-lang", "2.13.15", "scala-library scala-reflect"),
		jackson("2.16.2"), netty("4.1.105.Final"),
		group("io.netty", "4.1.105.Final", "netty-codec"),
		strings.Fields(`org.scala-lang.modules:scala-collection-compat_2.13:2.10.0 org.scala-lang.modules:scala-java8-compat_2.13:1.0.2
			com.typesafe.scala-logging:scala-logging_2.13:3.9.5 com.yammer.metrics:metrics-core:2.2.0 net.sf.jopt-simple:jopt-simple:5.0.4
			org.pcollections:pcollections:4.0.1 commons-validator:commons-validator:1.10.1 net.sourceforge.argparse4j:argparse4j:0.7.0
			com.fasterxml.jackson.datatype:jackson-datatype-jdk8:2.16.2`))
}

func kafka28() []string {
	return slices.Concat(
		group("org.apache.kafka", "2.8.2", "kafka_2.13 kafka-clients kafka-metadata kafka-raft"),
		group("org.apache.zookeeper", "3.5.9", "zookeeper zookeeper-jute"),
		group("org.scala-lang", "2.13.5", "scala-library scala-reflect"),
		group("com.fasterxml.jackson.core", "2.10.5", "jackson-core jackson-annotations"),
		strings.Fields(`org.scala-lang.modules:scala-collection-compat_2.13:2.3.0 org.scala-lang.modules:scala-java8-compat_2.13:0.9.1
			com.typesafe.scala-logging:scala-logging_2.13:3.9.2 com.yammer.metrics:metrics-core:2.2.0 net.sf.jopt-simple:jopt-simple:5.0.4
			com.fasterxml.jackson.core:jackson-databind:2.10.5.1`))
}

// hbase26 has Hadoop 3 in place of the Hadoop 2 of that release, which does not start on Java 25.
func hbase26() []string {
	return slices.Concat(
		group("org.apache.hbase", "2.6.7", `hbase-server hbase-common hbase-logging hbase-http hbase-protocol hbase-protocol-shaded hbase-procedure
			hbase-client hbase-zookeeper hbase-replication hbase-metrics hbase-metrics-api hbase-hadoop-compat hbase-hadoop2-compat hbase-asyncfs`),
		group("org.apache.hbase.thirdparty", "4.1.14", `hbase-shaded-protobuf hbase-shaded-netty hbase-shaded-miscellaneous hbase-shaded-gson
			hbase-shaded-jetty hbase-unsafe`),
		group("org.apache.hadoop", "3.4.3", "hadoop-common hadoop-auth hadoop-hdfs hadoop-hdfs-client"),
		group("org.apache.hadoop.thirdparty", "1.5.0", "hadoop-shaded-guava hadoop-shaded-protobuf_3_25"),
		group("org.apache.zookeeper", "3.8.6", "zookeeper zookeeper-jute"),
		group("io.opentelemetry", "1.49.0", "opentelemetry-api opentelemetry-context"),
		strings.Fields(`io.opentelemetry.semconv:opentelemetry-semconv:1.29.0-alpha commons-cli:commons-cli:1.5.0 commons-io:commons-io:2.18.0
			commons-codec:commons-codec:1.15 org.apache.commons:commons-collections4:4.4 commons-logging:commons-logging:1.3.0
			org.apache.commons:commons-configuration2:2.10.1 org.apache.commons:commons-text:1.14.0 org.apache.commons:commons-lang3:3.18.0
			org.apache.commons:commons-math3:3.6.1 io.dropwizard.metrics:metrics-core:3.2.6 com.google.protobuf:protobuf-java:2.5.0
			com.github.ben-manes.caffeine:caffeine:2.8.1 org.agrona:agrona:1.12.0 com.lmax:disruptor:3.4.4 javax.servlet:javax.servlet-api:3.1.0
			org.codehaus.woodstox:stax2-api:4.2.1 com.fasterxml.woodstox:woodstox-core:5.4.0 com.google.re2j:re2j:1.1`))
}

func dubbo33() []string {
	return slices.Concat(
		group("org.apache.curator", "5.9.0", "curator-x-discovery curator-recipes curator-framework curator-client"),
		group("org.apache.zookeeper", "3.9.2", "zookeeper zookeeper-jute"),
		jackson("2.13.5"), netty("4.2.15.Final"),
		group("io.netty", "4.2.15.Final", "netty-codec-base netty-codec-http netty-codec-http2 netty-handler-proxy"),
		strings.Fields(`org.apache.dubbo:dubbo:3.3.8 org.apache.dubbo:hessian-lite:4.0.5 org.javassist:javassist:3.31.0-GA org.yaml:snakeyaml:2.6
			com.alibaba.fastjson2:fastjson2:2.0.66 com.google.protobuf:protobuf-java:4.35.0 com.google.guava:guava:33.5.0-android
			io.modelcontextprotocol.sdk:mcp:0.11.2 io.projectreactor:reactor-core:3.8.5 org.reactivestreams:reactive-streams:1.0.4`))
}

// flink23 returns a class path with all dependencies. The integration tier does not need it.
func flink23(t *testing.T) string {
	t.Helper()
	return maven.ClassPath(t, slices.Concat(group("org.apache.flink", "2.3.1", "flink-runtime flink-streaming-java"),
		group("org.slf4j", "1.7.36", "slf4j-api slf4j-simple"))...)
}

func jackson(version string) []string {
	return group("com.fasterxml.jackson.core", version, "jackson-core jackson-databind jackson-annotations")
}

func netty(version string) []string {
	return group("io.netty", version, `netty-handler netty-common netty-resolver netty-buffer netty-transport
		netty-transport-native-unix-common netty-transport-classes-epoll`)
}

// group returns the artifacts of a group that have the same version.
func group(id, version, names string) (artifacts []string) {
	for name := range strings.FieldsSeq(names) {
		artifacts = append(artifacts, id+":"+name+":"+version)
	}
	return artifacts
}

// classPath returns the jars of artifacts and of a logger, without their dependencies.
func classPath(t *testing.T, artifacts []string) string {
	t.Helper()
	return maven.ClassPath(t, slices.Concat(artifacts, group("org.slf4j", "1.7.36", "slf4j-api slf4j-simple"), []string{"-*:*"})...)
}

// TestJars fails if a jar of the integration tier cannot be had. Run alone, it fills the cache.
func TestJars(t *testing.T) {
	for _, artifacts := range [][]string{kafka39(), dubbo33(), hbase26()} {
		classPath(t, artifacts)
	}
	for _, release := range []string{ensemble.Line39, newestClient} {
		ensemble.ReleaseJars(t, release)
	}
}
