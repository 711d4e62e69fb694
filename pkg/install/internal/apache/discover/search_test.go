package discover

import (
	"fmt"
	"testing"
)

func TestProcessConfigs(t *testing.T) {
	const java = "java -Dlog4j.configuration=/etc/log4j.properties org.apache.zookeeper.server.quorum.QuorumPeerMain "
	for command, want := range map[string]string{
		java + "/etc/zk.conf ":                          "[/etc/zk.conf]",
		java + "../conf/zoo.cfg":                        "[/opt/zk/conf/zoo.cfg]",
		"zkctl server start-foreground --config /a.cfg": "[/a.cfg]",
	} {
		if got := fmt.Sprint(processConfigs(command, "/opt/zk/bin")); got != want {
			t.Errorf("%s: %s", command, got)
		}
	}
}
