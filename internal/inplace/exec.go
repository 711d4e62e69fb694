package inplace

import (
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"
	"syscall"

	"golang.org/x/sys/unix"
)

// variable is the environment variable with the descriptor of the state.
const variable = "ZKCTL_RESTART_STATE"

// Exec replaces this process by a program, which gets the state with [Inherit]. After an error the process must end.
func (s *State) Exec(program string, argv, env []string) error {
	f, err := memoryFile()
	if err != nil {
		return fmt.Errorf("create a file in memory: %w", err)
	}
	defer f.Close()
	if err := s.Encode(f); err != nil {
		return fmt.Errorf("write the state of the connections: %w", err)
	}
	fds := []int{int(f.Fd()), s.PIDFile}
	for _, l := range s.Listeners {
		fds = append(fds, l.FD)
	}
	for _, c := range s.Conns {
		fds = append(fds, c.FD)
	}
	syscall.ForkLock.Lock() // no child may inherit them
	defer syscall.ForkLock.Unlock()
	for _, fd := range fds {
		if _, err := unix.FcntlInt(uintptr(fd), unix.F_SETFD, 0); err != nil {
			return fmt.Errorf("pass on descriptor %d: %w", fd, err)
		}
	}
	err = syscall.Exec(program, argv, slices.Concat(env, []string{variable + "=" + strconv.Itoa(fds[0])})) //nolint:gosec // only root and the server's account can name the program
	return fmt.Errorf("run %s: %w", program, err)
}

// Inherit returns the state that the former program of this process has passed on, with open sockets. It returns nil after
// an ordinary start. Call it before a child is started. After an error the process must end, which closes the connections.
func Inherit() (*State, error) {
	fd, err := strconv.Atoi(os.Getenv(variable))
	if err != nil {
		return nil, nil //nolint:nilnil,nilerr // an ordinary start
	}
	_ = os.Unsetenv(variable)
	f := os.NewFile(uintptr(fd), "state")
	defer f.Close()
	s, err := Decode(io.NewSectionReader(f, 0, 1<<62))
	if err != nil {
		return nil, fmt.Errorf("read the state of the connections: %w", err)
	}
	syscall.CloseOnExec(s.PIDFile)
	s.Open()
	return s, nil
}
