package setup

import (
	"bytes"
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/internal/shellquote"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/problem"
)

// InitCommand returns zkctl init.
func InitCommand(env cmdutil.Environment) *cli.Command {
	var file string
	var secure bool
	return &cli.Command{
		Name: "init", Usage: "write an inventory for your hosts", ArgsUsage: "[[USER@]HOST[:PORT] ...]",
		Flags: []cli.Flag{
			&cli.StringFlag{Name: "file", Aliases: []string{"f"}, Usage: "`FILE` write to this new file (default standard output)", Destination: &file, TakesFile: true},
			&cli.BoolFlag{Name: "secure", Usage: "require TLS and ZooKeeper logins; create the passwords", Destination: &secure},
		},
		Action: func(c *cli.Context) error {
			var text bytes.Buffer
			addresses := strings.FieldsFunc(strings.Join(c.Args().Slice(), ","), func(r rune) bool { return r == ',' })
			var err error
			if secure {
				err = inventory.SecureExample(&text, filepath.Base(secretsDir(file)), addresses...)
			} else {
				err = inventory.Example(&text, addresses...)
			}
			if err != nil {
				return cmdutil.UsageError{Err: err}
			}
			if _, err := os.Lstat(file); secure && err != nil { // otherwise writeNew refuses the file
				if err := createPasswords(env, secretsDir(file)); err != nil {
					return err
				}
			}
			if file == "" {
				_, err := env.Stdout.Write(text.Bytes())
				return err
			}
			return writeNew(env, file, text.Bytes())
		},
	}
}

// writeNew writes a file that must not be there yet.
func writeNew(env cmdutil.Environment, file string, text []byte) error {
	f, err := os.OpenFile(file, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
	if errors.Is(err, fs.ErrExist) {
		return &problem.Problem{Op: "write " + file, Err: errors.New("the file exists"), Do: "name another file, or remove that one"}
	}
	if err != nil {
		return err
	}
	_, err = f.Write(text)
	if err := errors.Join(err, f.Close()); err != nil {
		return err
	}
	_, err = fmt.Fprintf(env.Stderr, "wrote %s; edit it, then: zkctl install -i %s\n", file, shellquote.Word(file))
	return err
}

// secretsDir returns the directory for the passwords of an inventory: hosts-secrets for hosts.yaml, and for "".
func secretsDir(file string) string {
	return strings.TrimSuffix(strings.TrimSuffix(cmp.Or(file, "hosts"), ".yaml"), ".yml") + "-secrets"
}

// createPasswords creates the files in dir that the secure example names. It keeps those that exist.
func createPasswords(env cmdutil.Environment, dir string) error {
	fail := func(err error) error {
		return &problem.Problem{Op: "create the passwords", Err: err, Do: "name a file in a directory that you may write to with --file"}
	}
	var text bytes.Buffer // without the user's addresses, which may need more keys to be valid
	if err := inventory.SecureExample(&text, "secrets"); err != nil {
		return err
	}
	inv, err := inventory.Parse(inventory.Options{}, inventory.Source{Name: "the example", Dir: "/", Text: text.Bytes()})
	if err != nil {
		return err
	}
	if err := os.Mkdir(dir, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return fail(err)
	}
	if _, err := createSecret(filepath.Join(dir, ".gitignore"), "*"); err != nil {
		return fail(err)
	}
	if err := os.Chmod(dir, 0o700); err != nil {
		return fail(err)
	}
	for _, s := range inv.Auth.Secrets() {
		file := filepath.Join(dir, filepath.Base(s.File))
		created, err := createSecret(file, rand.Text())
		switch {
		case err != nil:
			return fail(err)
		case created:
			fmt.Fprintf(env.Stderr, "wrote a new password to %s\n", file)
		default:
			fmt.Fprintf(env.Stderr, "kept the password in %s\n", file)
		}
	}
	return nil
}

// createSecret writes one line to a new file that only its owner can read. It does nothing if the file exists.
func createSecret(file, line string) (created bool, err error) {
	f, err := os.OpenFile(file, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if errors.Is(err, fs.ErrExist) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	_, err = f.WriteString(line + "\n")
	if err := errors.Join(err, f.Sync(), f.Close()); err != nil {
		return false, errors.Join(err, os.Remove(file)) // the next run must not keep a part of a password
	}
	return true, nil
}
