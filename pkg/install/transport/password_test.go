package transport

import (
	"context"
	"errors"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"golang.org/x/crypto/ssh"

	"github.com/zkctl/zkctl/internal/parallel"
	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/install/problem"
)

func password(text string, err error) *Password {
	return &Password{From: "the key", Read: func(context.Context) (string, error) { return text, err }}
}

func TestStoredSudoPassword(t *testing.T) {
	counting := strings.Replace(askingSudo, "n=$((n+1))", `n=$((n+1)); echo wrong >>"@DIR@/sudo.log"`, 1)
	for _, tt := range []struct {
		what, sudo string
		password   *Password
		says       string // "" for success
		wrong      int    // tries on all hosts
	}{
		{"right", counting, password("s3cret word", nil), "", 0},
		{"not needed", fakeSudo, password("", errors.New("no such file")), "", 0},
		{"unreadable", counting, password("", errors.New("no such file")), "no such file", 0},
		{"wrong", counting, password("hunter2", nil), "refused", 1},
		{"wrong, and one try", strings.Replace(counting, "$n = 3", "$n = 1", 1), password("hunter2", nil), "refused", 1},
	} {
		t.Run(tt.what, func(t *testing.T) {
			var shared trials
			var hosts []Host
			var logs []string
			for _, name := range []string{"zk1", "zk2", "zk3"} {
				h, s := sudoHost(t, nil, tt.sudo)
				m := h.(*machine)
				m.name, m.password, m.trials = name, tt.password, &shared
				hosts, logs = append(hosts, h), append(logs, filepath.Join(s.dir, "sudo.log"))
			}
			for range 2 { // as after a reconnect
				for _, err := range parallel.Map(hosts, func(_ int, h Host) error { _, err := h.Root(testContext(t)); return err }) {
					if tt.says == "" {
						must(t, err)
					} else if !errors.Is(err, ErrSudoPassword) || !strings.Contains(err.Error(), tt.says) || strings.Contains(err.Error(), "hunter2") ||
						!strings.Contains(problem.Remedy(err), "the key") {
						t.Errorf("Root = %v", err)
					}
				}
			}
			wrong := 0
			for _, log := range logs {
				wrong += strings.Count(string(testutil.ReadFile(t, log)), "\nwrong\n")
			}
			if wrong != tt.wrong {
				t.Errorf("a wrong password was tried %d times", wrong)
			}
		})
	}
}

// The real sudo gets the stored password, and the user is asked only for the code.
func TestStoredSudoPasswordWithCode(t *testing.T) {
	ask := &fakePrompter{answers: map[QuestionKind][]string{Challenge: {"11111111"}}}
	m := codeHost(t, ask, "", "", "PASSWORD", "CODE").(*machine)
	m.password, m.trials = password("s3cret word", nil), new(trials)
	_, err := m.Root(testContext(t))
	if err != nil || ask.count() != 1 {
		t.Errorf("Root = %v after %d questions", err, ask.count())
	}
}

func TestStoredLoginPassword(t *testing.T) {
	var wrong atomic.Int32
	check := func(text string) (*ssh.Permissions, error) {
		if text != "s3cret word" {
			wrong.Add(1)
			return nil, errors.New("wrong")
		}
		return nil, nil
	}
	s := startFake(t, &ssh.ServerConfig{
		PasswordCallback: func(_ ssh.ConnMetadata, text []byte) (*ssh.Permissions, error) { return check(string(text)) },
		KeyboardInteractiveCallback: func(_ ssh.ConnMetadata, ask ssh.KeyboardInteractiveChallenge) (*ssh.Permissions, error) {
			answers, err := ask("", "", []string{"Password: "}, []bool{false})
			if err != nil {
				return nil, err
			}
			return check(answers[0])
		},
	}, nil)
	c := newClient(t)
	c.know(t, s.known())
	d := NewDialer(c.opts)
	to, err := ParseTarget("ops@" + s.host + ":" + s.port)
	must(t, err)
	to.Password = password("hunter2", nil)
	for range 2 {
		if _, err := d.Dial(testContext(t), to); !errors.Is(err, ErrAuth) || !strings.Contains(err.Error(), "the password of the key") || wrong.Load() != 1 {
			t.Errorf("Dial = %v after %d wrong passwords", err, wrong.Load())
		}
	}
	to.Password = password("s3cret word", nil)
	h, err := d.Dial(testContext(t), to)
	must(t, err)
	must(t, h.Close())
}
