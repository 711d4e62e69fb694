package authplan

import (
	"encoding/base64"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/test/need"
)

// Apache's servers read JAAS files with the parser of the JDK.
func TestJavaReadsJAASFile(t *testing.T) {
	java := need.Program(t, "java", "default-jdk-headless")
	need.Program(t, "javac", "default-jdk-headless")
	const peer = `p"e\er`
	c := Content{Setup: Setup{Peering{Level: Required, Uses: password(peer)}, Required}, Kerberos: Kerberos{Principal: "zk/a@R"}, Clients: Clients{Kerberos: true}}
	want := map[string]string{"QuorumLearner password": peer, "Server principal": "zk/a@R"}
	for i, text := range []string{`a"b\`, `\n\101`, "\t1\x7f", `"; }; /* // */`, " pä$s\u00a0{🔑} ", `$\{a}`, "'#=", "007"} {
		name := fmt.Sprintf("%d-a.b_c", i)
		c.Clients.Users = append(c.Clients.Users, User{name, text, text + "2"})
		want["Server user_"+name], want["Server previous_"+name] = text, text+"2"
	}
	file := filepath.Join(t.TempDir(), "jaas.conf")
	testutil.Must(t, os.WriteFile(file, c.jaas(Version{"/etc/zk ctl/" + DirName, 1}), 0o600))
	out, err := exec.CommandContext(t.Context(), java, "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-D"+KeyJAAS+"="+file, "testdata/Options.java", "Server", "QuorumServer", "QuorumLearner").CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	for key, value := range want {
		if !strings.Contains(string(out), key+" "+base64.StdEncoding.EncodeToString([]byte(value))+"\n") {
			t.Errorf("%s is not %q in\n%s", key, value, out)
		}
	}
}
