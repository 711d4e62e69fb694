// Package sshserver is an SSH server inside a test. It needs neither sshd nor root.
package sshserver

import (
	"io"
	"net"
	"os/exec"
	"strconv"

	"golang.org/x/crypto/ssh"
)

// A Handler runs the command line of a session.
type Handler func(ch ssh.Channel, line string)

// Serve serves a connection after its login, until it ends. It forwards connections to the loopback interface, and
// has no sftp.
func Serve(chans <-chan ssh.NewChannel, reqs <-chan *ssh.Request, run Handler) {
	go ssh.DiscardRequests(reqs)
	for nc := range chans {
		if nc.ChannelType() == "direct-tcpip" {
			go forward(nc)
		} else {
			go session(nc, run)
		}
	}
}

func session(nc ssh.NewChannel, run Handler) {
	ch, reqs, err := nc.Accept()
	if err != nil {
		return
	}
	for req := range reqs {
		var msg struct{ Command string }
		ok := req.Type == "exec" && ssh.Unmarshal(req.Payload, &msg) == nil
		_ = req.Reply(ok, nil)
		if ok {
			go run(ch, msg.Command)
		}
	}
}

func forward(nc ssh.NewChannel) {
	var to struct {
		Host   string
		Port   uint32
		Origin []byte `ssh:"rest"`
	}
	if ssh.Unmarshal(nc.ExtraData(), &to) != nil || !net.ParseIP(to.Host).IsLoopback() {
		_ = nc.Reject(ssh.Prohibited, "not a loopback address")
		return
	}
	conn, err := net.Dial("tcp", net.JoinHostPort(to.Host, strconv.Itoa(int(to.Port))))
	if err != nil {
		_ = nc.Reject(ssh.ConnectionFailed, "Connection refused")
		return
	}
	ch, reqs, err := nc.Accept()
	if err != nil {
		_ = conn.Close()
		return
	}
	go ssh.DiscardRequests(reqs)
	go pour(ch, conn)
	pour(conn, ch)
}

func pour(to io.WriteCloser, from io.Reader) {
	_, _ = io.Copy(to, from)
	_ = to.Close()
}

// Shell returns a handler that runs commands like sshd. Options change each command before it starts.
func Shell(options ...func(*exec.Cmd)) Handler {
	return func(ch ssh.Channel, line string) {
		defer func() { _ = ch.Close() }()
		cmd := exec.Command("/bin/sh", "-c", line)
		cmd.Stdout, cmd.Stderr = ch, ch.Stderr()
		for _, option := range options {
			option(cmd)
		}
		in, err := cmd.StdinPipe()
		if err != nil || cmd.Start() != nil {
			return
		}
		go pour(in, ch)
		_ = cmd.Wait()
		SendStatus(ch, cmd.ProcessState.ExitCode())
	}
}

// SendStatus reports the exit status of a command.
func SendStatus(ch ssh.Channel, code int) {
	_, _ = ch.SendRequest("exit-status", false, ssh.Marshal(struct{ Code uint32 }{uint32(code)}))
}
