package allowlist

import (
	"slices"
	"strings"
	"testing"
)

// stars replaces each <>, which stands for a masked value.
func stars(text string) string { return strings.ReplaceAll(text, "<>", "********") }

func TestShell(t *testing.T) {
	for text, want := range map[string]string{
		"export KEYSTORE_PASS=hush\r\nJAVA_HOME=/opt/jdk # hush\r\n":            "export KEYSTORE_PASS=<>\nJAVA_HOME=/opt/jdk\n",
		"# zkCli.sh addauth digest:super:hush\n":                                "",
		"keytool -list -storepass hush -keypass -hush\n":                        "<> -storepass <> -keypass <>\n",
		"/bin/tool --login /hush -phush --login=hush\n":                         "/bin/tool --login <> --login=<>\n",
		"LOGIN='one\nhush'\nTZ=UTC":                                             "LOGIN=<>\nTZ=UTC\n",
		"LOGIN=a\\\nhush\n":                                                     "LOGIN=<>\n",
		"cat <<X\nhush\naHVzaA==\naHVzaDE=\nX\n":                                "<>\n",
		"JAVA_HOME=\"/opt\nLOGIN=hush\n":                                        "JAVA_HOME=<>\n",
		`JVMFLAGS="$JVMFLAGS -Xmx1g -Dmy.login=\"a hush\" -Djute.maxbuffer=9"`:  `JVMFLAGS="$JVMFLAGS -Xmx1g -Dmy.login=<> -Djute.maxbuffer=9"` + "\n",
		`JVMFLAGS="-javaagent:/a.jar=key=hush -XX:OnError='mail hush' -XX:+Ab"`: `JVMFLAGS="-javaagent:/a.jar=<> -XX:OnError=<> -XX:+Ab"` + "\n",
		"17 3 * * * zookeeper /usr/bin/zkctl purge --keep 300 /etc/zoo.cfg\n":   "17 3 * * * zookeeper /usr/bin/zkctl purge --keep 300 /etc/zoo.cfg\n",
		"Server {\n  user_admin=\"hush\";\n};\n":                                "<>\nuser_admin=<>\n<>\n",
	} {
		if got := new(Filter).Shell(text); got != stars(want) {
			t.Errorf("%q\n becomes %q\n    want %q", text, got, stars(want))
		}
	}
}

func TestCommand(t *testing.T) {
	var f Filter
	got := f.Command(strings.Fields("java -cp a.jar:b.jar -Dzookeeper.ssl.keyStore.password=hush1 -D x=hush2 org.apache.zookeeper.server.Main /etc/zoo.cfg hush3"))
	if want := stars("java -cp a.jar:b.jar -Dzookeeper.ssl.keyStore.password=<> -D x=<> org.apache.zookeeper.server.Main /etc/zoo.cfg <>"); strings.Join(got, " ") != want {
		t.Errorf("%q", got)
	}
	if !slices.Equal(f.Names, []string{"zookeeper.ssl.keyStore.password", "x"}) || !slices.Equal(f.Secrets, []string{"hush1"}) {
		t.Errorf("%+v", f)
	}
}

func TestUnit(t *testing.T) {
	const text = `# /etc/systemd/system/zk.service
[Service]
; hush
# hush
User=zookeeper
Environment="LOGIN=a hush" GOGC=50
ExecStart=/usr/bin/zkctl server start \
# hush
  --login hush
SetCredential=key:hush
hush
`
	const want = `# /etc/systemd/system/zk.service
[Service]
User=zookeeper
Environment=LOGIN=<> GOGC=50
ExecStart=/usr/bin/zkctl server start --login <>
SetCredential=<>
<>
`
	if got := new(Filter).Unit(text); got != stars(want) {
		t.Error(got)
	}
}

func TestInventory(t *testing.T) {
	const text = `# hush
name: &n hush # hush
auth:
  users:
    - password: {command: echo hush}
    - password: ${X:-hush}
    - password: ${X}
hosts:
  - config: {tickTime: 5, my.login: *n}
config:
  # hush
  ssl.keyStore.password: >
    hush
`
	const want = `name: &n <>
auth:
  users:
    - password: {command: <>}
    - password: <>
    - password: ${X}
hosts:
  - config: {tickTime: 5, my.login: *n}
config:
  ssl.keyStore.password: <>
`
	if got, err := new(Filter).Inventory(text); err != nil || got != stars(want) {
		t.Error(got, err)
	}
	if _, err := new(Filter).Inventory("a: *hush"); err == nil || strings.Contains(err.Error(), "hush") {
		t.Error(err)
	}
}

func FuzzFilter(f *testing.F) {
	f.Add("A_OPTS=\"-Da='b\\\n#")
	f.Add("config: &a {config: *a}")
	f.Fuzz(func(t *testing.T, after string) {
		var f Filter
		yaml, _ := f.Inventory("config: {my.login: Unlikely1234}\n" + after)
		_, _ = f.Inventory(after)
		got := f.Shell("LOGIN=Unlikely1234"+after) + f.Unit("Environment=LOGIN=Unlikely1234"+after) + yaml
		if !strings.Contains(after, "1234") && strings.Contains(got, "Unlikely1234") {
			t.Error(got)
		}
	})
}
