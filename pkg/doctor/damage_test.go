package doctor

import (
	"slices"
	"testing"
)

// A server is stopped before its files change, and data that no other server has are not moved away.
func TestRepairOfDamagedData(t *testing.T) {
	const (
		stop, start         = "zkctl stop -i hosts.yaml --only zk3", "zkctl start -i hosts.yaml --only zk3"
		stopUnit, startUnit = "ssh zk3 sudo systemctl stop zk", "ssh zk3 sudo systemctl restart zk"
		rejoin              = "ssh zk3 sudo /usr/local/bin/zkctl server rejoin --config /etc/zkctl/zoo.cfg --yes"
		log                 = "ssh zk3 sudo tail -n 50 /var/log/zkctl/zookeeper.log"
	)
	suffix := "/version-2.damaged-" + now.UTC().Format("20060102T150405Z")
	data, txns := "ssh zk3 sudo mv /d/version-2 /d"+suffix, "ssh zk3 sudo mv /l/version-2 /l"+suffix
	for name, tc := range map[string]struct {
		change func(*Facts, *Server)
		want   []string
	}{
		"installed":    {func(*Facts, *Server) {}, []string{stop, rejoin, start}},
		"no inventory": {func(f *Facts, _ *Server) { f.Inventory = "" }, []string{stopUnit, rejoin, startUnit}},
		"no unit": {func(f *Facts, s *Server) { f.Inventory, s.Host.Unit = "", Unit{} },
			[]string{rejoin, "ssh zk3 sudo /usr/local/bin/zkctl server start --config /etc/zkctl/zoo.cfg"}},
		"one member":         {func(_ *Facts, s *Server) { s.Host.MyID.Listed = []int{3} }, []string{"ssh zk3 sudo /usr/local/bin/zkctl snapshot verify /d /l"}},
		"Apache":             {func(_ *Facts, s *Server) { s.Host.Apache = true }, []string{stopUnit, data, txns, startUnit}},
		"Apache, adopted":    {func(_ *Facts, s *Server) { s.Host.Apache, s.Adopted = true, true }, []string{stop, data, txns, start}},
		"Apache, standalone": {func(_ *Facts, s *Server) { s.Host.Apache, s.Host.MyID.Listed = true, nil }, []string{log, stopUnit}},
		"Apache, one member": {func(_ *Facts, s *Server) { s.Host.Apache, s.Host.MyID.Listed = true, []int{3} }, []string{log, stopUnit}},
	} {
		for _, failure := range []string{
			"java.io.IOException: CRC check failed",
			"java.io.IOException: The current epoch, 0, is older than the last zxid, 4294967549",
			"java.io.IOException: The accepted epoch, 9 is less than the current epoch, a",
			"java.io.IOException: Found null in /d/version-2/currentEpoch",
		} {
			f := healthy()
			s := stopped(&f)
			s.Host.Unit, s.Host.DataDirs = Unit{Name: "zk", State: "activating", Result: "exit-code"}, []string{"/d", "/l"}
			s.Host.Log.Failure, s.Host.Log.Cause = failure, DataCorrupt
			tc.change(&f, s)
			if found := Diagnose(f); len(found) != 1 || found[0].Code != DataCorrupt || !slices.Equal(found[0].Commands, tc.want) {
				t.Errorf("%s, %s: want %s with %q, got %+v", name, failure, DataCorrupt, tc.want, found)
			}
		}
	}
}
