package install

import (
	"slices"
	"testing"
)

// stop works on a host with a full disk, also if no healthy host is chosen.
func TestStopOnSickHost(t *testing.T) {
	for _, only := range [][]string{{"zk2"}, {"zk2", "zk3"}} {
		f := runFakes(t, 5)
		f["zk2"].diskStatus, f["zk2"].stderr = 1, "No space left on device"
		s := f.session(t, f.inventory(t, 5), func(o *Options) {
			o.Only, o.Lock, o.SkipUnreachable, o.OnlyStops = only, true, true, true
		})
		mustApply(t, s, mustPlanAction(t, s, StopServers))
		for name, h := range f {
			if runs := h.daemon || h.running["zkctl-"+name+".service"]; runs == slices.Contains(only, name) {
				t.Errorf("after the stop of %v, %s runs: %v", only, name, runs)
			}
		}
	}
}
