package install

import (
	"slices"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/inventory"
)

// renamed returns an inventory in which a host has another name.
func renamed(inv *inventory.Inventory, name, to string) *inventory.Inventory {
	out := *inv
	out.Hosts = slices.Clone(inv.Hosts)
	out.Hosts[slices.IndexFunc(out.Hosts, func(h inventory.Host) bool { return h.Name == name })].Name = to
	return &out
}

// The name was changed in the inventory, and nothing was installed since. The removal must find the service with the
// former name.
func TestUninstallAfterRename(t *testing.T) {
	h := newFakeHost(t, "zk1", true)
	before := remoteInventory(t, "")
	s := fakeSession(t, h, before, nil)
	applyAll(t, s)
	s = fakeSession(t, h, renamed(before, "zk1", "a"), nil)
	plan, err := s.PlanUninstall(t.Context(), true)
	must(t, err)
	mustApply(t, s, plan)
	if h.running["zkctl-zk1.service"] || h.enabled["zkctl-zk1.service"] || strings.Contains(h.state(), "Written by zkctl") {
		t.Errorf("after %q there is\n%s", lines(plan), h.state())
	}
}

// If the directories have the name of the host, the unit with the new name is written after the data has moved. It can
// only be enabled then.
func TestRenameMovesData(t *testing.T) {
	h := newFakeHost(t, "zk1", true)
	h.mkdir("/srv")
	before := remoteInventory(t, "paths: {baseDir: '/srv/{name}', binary: /usr/local/bin/zkctl}\n")
	applyAll(t, fakeSession(t, h, before, nil))
	h.mkdir("/srv/zk1/zkdata/version-2")
	h.files["/srv/zk1/zkdata/version-2/snapshot.5"] = &fakeFile{}
	plan := mustPlan(t, fakeSession(t, h, renamed(before, "zk1", "a"), func(o *Options) { o.Renamed = map[string]string{"a": "zk1"} }))
	late := make(map[string]bool)
	for _, c := range plan.Hosts[0].Changes {
		late[c.What] = c.of.Late
	}
	if !late["systemctl enable zkctl-a.service"] || !late["remove /etc/systemd/system/zkctl-zk1.service"] || late["create directory /srv/a/conf (mode 0755)"] {
		t.Errorf("changes, and whether they are late: %v", late)
	}
	if starts := plan.Hosts[0].Starts; len(starts) != 1 || starts[0].Moves != "snapshots from /srv/zk1/zkdata to /srv/a/zkdata, logs from /srv/zk1/zkdatalog to /srv/a/zkdatalog" {
		t.Errorf("starts: %+v", starts)
	}
}

// A rename that only had to wait can be repeated. A name that the host never had is a mistake. The hosts are in memory.
func TestRepeatRename(t *testing.T) {
	f := runFakes(t, 3)
	inv := f.inventory(t, 3)
	for _, former := range []string{"zk9", "zk7"} {
		file := HistoryFile(f.session(t, inv, nil).Servers()[1])
		f["zk2"].files[file] = &fakeFile{data: `{"host":"zk2","command":"zkctl rename zk7 zk2 -i hosts.yaml"}` + "\n"}
		s := f.session(t, inv, nil)
		c, err := s.PlanRename(t.Context(), former, "zk2", inv)
		if (err == nil) != (former == "zk7") || err == nil && (!c.Plan.Empty() || len(c.Notes) != 1) {
			t.Errorf("%s: %v, plan %q, notes %q", former, err, lines(c.Plan), c.Notes)
		}
		c.Close()
	}
}

// The others learn the new name for their web pages, without a restart. One that is away does not stop the rename.
func TestRenameTellsOthers(t *testing.T) {
	f := runFakes(t, 5)
	before, after := f.inventory(t, 5), renamed(f.inventory(t, 5), "zk2", "b")
	f["b"] = f["zk2"]
	delete(f, "zk5")
	c, err := f.session(t, before, func(o *Options) { o.SkipUnreachable = true }).PlanRename(t.Context(), "zk2", "b", after)
	defer func() { must(t, c.Close()) }()
	must(t, err)
	must(t, errOf(c.Apply(t.Context())))
	testutil.Lacks(t, strings.Join(lines(c.Plan), "\n"), "restart server zk")
	for _, h := range f {
		testutil.Contains(t, h.files["/etc/zkctl/zkctl.json"].data, `"2": "b"`)
	}
}
