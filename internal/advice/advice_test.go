package advice

import (
	"strings"
	"testing"

	"github.com/zkctl/zkctl/inventory"
)

func TestComplete(t *testing.T) {
	for _, want := range []string{
		"try: zkctl start -i a.yaml --only zk1",
		"correct it, and run zkctl tls rotate -i a.yaml; then zkctl install -i a.yaml",
		"run zkctl upgrade -i a.yaml again, or zkctl rollback -i a.yaml",
		"run zkctl rename a b -i FILE, which moves the data",
		"try: zkctl server rejoin, or zkctl status -i a.yaml",
		"try: zkctl doctor --servers zk1",
		"or accept it: zkctl stop -i a.yaml --only zk1",
		"keep them: zkctl recover chose them",
		"zkctl recover has given it up",
		"run zkctl installer",
	} {
		text := strings.ReplaceAll(want, " -i a.yaml", "")
		if got := Complete(text, "-i a.yaml"); got != want || Complete(got, "-i a.yaml") != want || Complete(text, "") != text {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	}
}

func TestOn(t *testing.T) {
	for want, login := range map[string]inventory.Login{
		"ssh root@zk1 'a | b'":              {User: "root"},
		"ssh zk1 sudo 'a | b'":              {},
		"ssh -t -p 23 ops@zk1 sudo 'a | b'": {User: "ops", Port: 23},
		"ssh -t zk1 sudo 'a | b'":           {SudoPassword: inventory.Secret{Env: "P"}},
		"ssh ops@zk1 'a | b'":               {User: "ops", Sudo: new(false)},
	} {
		login.Address = "zk1"
		if got := On(Shell(inventory.Server{SSH: login}), "a | b"); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
