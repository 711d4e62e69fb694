package automate

import (
	"os"
	"os/exec"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/test/ensemble"
	"github.com/zkctl/zkctl/test/need"
	"github.com/zkctl/zkctl/test/sample"
)

const changeSetting = "sed -i 's/^config: {/&maxClientCnxns: 99, /' hosts.yaml\n"

func TestPlanAndApply(t *testing.T) {
	w, pipeline := newWorld(t), recipes(t, "Plan and apply")[0]
	w.run(t, 1, pipeline, "hosts.yaml")
	w.inventory(t, "hosts.yaml", "shop", "")
	w.run(t, 0, pipeline, "HEALTHY")
	w.run(t, 0, pipeline, "nothing to do")
	w.run(t, 0, "zkctl plan --exit-code -o json", `"pending": false`)
	w.run(t, 0, changeSetting+"zkctl plan -o json", `"pending": true`)
	w.run(t, 3, "zkctl plan --exit-code -o json", `"pending": true`)
	w.run(t, 0, "zkctl install --yes -i hosts.yaml -o json", `"pending": false`)
}

func TestEarlyErrorsAreJSON(t *testing.T) {
	w := newWorld(t)
	for line, status := range map[string]int{
		"plan -i none.yaml -o json": 1, "status --output=json -i none.yaml": 1, "status ensembles -o json": 1, "inventory check -o json none.yaml": 1,
		"restore none.tar.gz -i none.yaml -o json": 1, "install -o json": 2, "install --yess -o json": 2, "instal -o json": 2, "znode ls / -i none.yaml -o json": 1,
	} {
		w.run(t, status, "zkctl "+line+" >out", "zkctl: ")
		if f := testutil.JSON[struct{ Error string }](t, testutil.ReadFile(t, w.path("out"))); f.Error == "" {
			t.Errorf("%s: no error", line)
		}
	}
	w.run(t, 1, "zkctl plan -i none.yaml -o yaml 2>/dev/null", "error: ", "- correct the path")
	for _, line := range []string{"backup verify none", "txnlog verify none", "server check --config none"} { // a report stays alone
		testutil.Lacks(t, w.run(t, 1, "zkctl "+line+" -o json"), `"try"`)
	}
}

func TestPin(t *testing.T) {
	w := newWorld(t)
	old, next := w.release(t, "old", "7"), w.release(t, "new", "8")
	w.inventory(t, "hosts.yaml", "shop", "version: "+old+" # tested")
	const yes = " --yes -i hosts.yaml\n"
	w.run(t, 1, "new install"+yes, "pins version "+old, "--binary")
	w.run(t, 0, "new install --binary old"+yes)
	w.run(t, 1, "grep -v ^version hosts.yaml >none.yaml; old install --yes -i none.yaml", "has no version")
	w.run(t, 0, "cp old rebuilt; echo >>rebuilt; rebuilt plan --exit-code; new plan --exit-code")
	w.run(t, 0, changeSetting+"new install"+yes+"cmp old shop/zkctl; old plan --exit-code; cp hosts.yaml before.yaml")
	w.run(t, 1, `sed 's/^version: .*/version: ${V}/' hosts.yaml >variable.yaml; V=`+old+" new upgrade --yes -i variable.yaml", "nothing was changed", "set version to")

	w.run(t, 0, "new upgrade --dry-run; cmp hosts.yaml before.yaml", "pins version "+next)
	w.run(t, 0, "new upgrade --only zk1"+yes+"cmp hosts.yaml before.yaml", "still pins")
	w.run(t, 1, "new plan", "the host has v"+next)
	w.run(t, 0, "new upgrade"+yes+"cmp new shop/zkctl; old plan --exit-code; tee upgraded.yaml <hosts.yaml", "version: "+next+" # tested")
	w.run(t, 0, "new inventory pull localhost", "version: "+next)

	w.run(t, 0, "new rollback"+yes+"cmp hosts.yaml before.yaml; new plan --exit-code; new rollback"+yes)
	for _, command := range []string{"old install", "new install", "new rename zk1 zk2", "new reconfig"} { // nobody has committed the new pin
		w.run(t, 1, command+" --yes -i upgraded.yaml", "is pinned to version "+old, "--revert")
	}
	w.run(t, 0, "cmp old shop/zkctl; new backup --to . -i upgraded.yaml; new install --yes --revert -i upgraded.yaml; cmp new shop/zkctl")
	w.run(t, 0, "V="+next+" new rollback --yes -i variable.yaml 2>&1 | tail -n 1; new plan --exit-code", "set version to "+old)
}

// This zkctl manages the servers of a release, which can still use the records on the hosts. 0.5.0 cannot read the key version.
func TestPinOfRelease(t *testing.T) {
	releases := ensemble.Releases()
	for commit, file := range map[string]string{"a1f1d5de": "plain.yaml", releases[len(releases)-1]: "hosts.yaml"} {
		t.Run(commit, func(t *testing.T) {
			sample.Long(t)
			w := newWorld(t)
			testutil.Must(t, os.Symlink(ensemble.Released(t, commit), w.path("old")))
			w.inventory(t, "hosts.yaml", "shop", "")
			w.run(t, 0, "export ZKCTL_INVENTORY=hosts.yaml; old install --yes\n"+changeSetting+`cp hosts.yaml plain.yaml
				echo "version: $(old version | cut -d' ' -f2)" >>hosts.yaml
				zkctl install --yes; cmp old shop/zkctl; zkctl upgrade --yes; zkctl rollback --yes; zkctl plan --exit-code; cmp old shop/zkctl
				old install --yes -i `+file)
		})
	}
}

// Debian has no Terraform. A run of all cases uses the one in PATH. Otherwise, a function prints its output.
func TestHostsFromTerraform(t *testing.T) {
	w, blocks := newWorld(t), recipes(t, "Hosts from Terraform")
	apply := "export CHECKPOINT_DISABLE=1; terraform apply -auto-approve >/dev/null"
	if _, err := exec.LookPath("terraform"); err != nil || !sample.All() {
		apply = `terraform() { echo '{"hosts":[{"address":"127.0.0.7","name":"zk1"}]}'; }`
	}
	testutil.WriteFile(t, w.path("main.tf"), blocks[0]+`variable "machines" { default = { zk1 = "127.0.0.7" } }`, 0o600)
	w.run(t, 0, apply+"; echo name: shop >settings.yaml\n"+blocks[1], "127.0.0.7", "shop: the inventory is valid")
}

func TestHostsFromAnsible(t *testing.T) {
	sample.Long(t)
	need.Program(t, "ansible-inventory", "ansible-core")
	need.Program(t, "jq", "jq")
	w := newWorld(t)
	testutil.WriteFile(t, w.path("inventory.ini"), "[web]\nwww\n[zookeeper]\nzk1 ansible_host=127.0.0.7\nzk[2:3].example.org\n", 0o600)
	testutil.Lacks(t, w.run(t, 0, "echo name: shop >settings.yaml\n"+recipes(t, "Hosts from Ansible")[0], "127.0.0.7", "zk3.example.org", "is valid"), "www")
}
