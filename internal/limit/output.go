package limit

import (
	"bytes"
	"cmp"
	"fmt"
	"os/exec"
)

// Output runs a command, and returns what it prints. It kills a command that prints more than most bytes, or more than
// [Settings] bytes of errors. These go to cmd.Stderr instead, if that is set.
func Output(cmd *exec.Cmd, most int64) (stdout, stderr []byte, err error) {
	out, said := &capture{cmd: cmd, most: most}, &capture{cmd: cmd, most: Settings}
	cmd.Stdout = out
	if cmd.Stderr == nil {
		cmd.Stderr = said
	}
	err = cmd.Run()
	if full := cmp.Or(out.err, said.err); full != nil {
		return nil, nil, fmt.Errorf("its output is %w; check that it is the right command", full)
	}
	return out.text.Bytes(), said.text.Bytes(), err
}

// capture collects one output of a command.
type capture struct {
	cmd  *exec.Cmd
	most int64
	text bytes.Buffer
	err  error
}

func (c *capture) Write(b []byte) (int, error) {
	if int64(c.text.Len()+len(b)) <= c.most {
		return c.text.Write(b)
	}
	c.err = Exceeded(c.most)
	_ = c.cmd.Process.Kill() // it may have ended; its children get SIGPIPE
	return 0, c.err
}
