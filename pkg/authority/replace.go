package authority

import (
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/zkctl/zkctl/internal/limit"
	"github.com/zkctl/zkctl/pkg/server/storage/disk"
)

// A Step is one of the three with which an authority is replaced. Each takes effect when CertFile is replaced, and can be
// repeated. None needs the key of the former authority.
type Step int

// The steps, in their order. The zero Step is none.
const (
	Add    Step = iota + 1 // a new authority is trusted too
	Switch                 // the new one signs
	Finish                 // only the new one is trusted
)

// NextDir is the directory of the new authority, below that of the former one, from [Add] until [Switch].
const NextDir = "next"

const (
	// knownFile has the certificates of all authorities that took part in a replacement in its directory. With it, zkctl
	// tells a host that has missed a step from a copy of the directory that has missed one.
	knownFile = "known.pem"

	// namePrefix begins the name of each authority that zkctl creates.
	namePrefix = "zkctl authority of "
)

// Stage returns the last step of an unfinished replacement, or 0.
func (a *Authority) Stage() Step {
	switch {
	case a.Next != nil:
		return Add
	case a.others != "":
		return Switch
	}
	return 0
}

// readOthers sets the other authorities from the certificates in CertFile. It ignores those that were added by hand.
func (a *Authority) readOthers(certs []*x509.Certificate) error {
	text, err := limit.ReadFile(filepath.Join(a.Dir, knownFile), limit.Keys)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	a.known = string(text)
	next, err := a.nextCert()
	if err != nil {
		return err
	}
	for _, cert := range certs {
		if cert.Equal(a.Cert) || !a.knows(cert) {
			continue
		}
		if a.others += string(certPEM(cert.Raw)); cert.Equal(next) {
			a.Next = cert
		}
	}
	return nil
}

func (a *Authority) knows(cert *x509.Certificate) bool {
	return slices.ContainsFunc(ParseCerts([]byte(a.known)), cert.Equal)
}

// nextCert returns the certificate in NextDir, or nil if there is none.
func (a *Authority) nextCert() (*x509.Certificate, error) {
	next, err := Open(filepath.Join(a.Dir, NextDir))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	return next.Cert, nil
}

// Switching reports whether the authority in NextDir signs already, and its files have yet to be moved.
func (a *Authority) Switching() bool {
	next, err := a.nextCert()
	return err == nil && a.Cert.Equal(next)
}

// KeyPath returns the file with the key of the authority.
func (a *Authority) KeyPath() string {
	file := filepath.Join(a.Dir, NextDir, KeyFile)
	if _, err := os.Stat(file); err == nil && a.Switching() {
		return file
	}
	return filepath.Join(a.Dir, KeyFile)
}

// Created reports whether zkctl has created an authority, by its name.
func Created(cert *x509.Certificate) bool {
	return strings.HasPrefix(cert.Subject.CommonName, namePrefix)
}

// Missed reports whether a host that trusts these authorities has seen a step that was made with another copy of the directory.
func (a *Authority) Missed(trusted []*x509.Certificate) bool {
	unknown := func(cert *x509.Certificate) bool {
		return Created(cert) && !cert.Equal(a.Cert) && !a.knows(cert)
	}
	switch {
	case len(trusted) == 0:
		return false
	case a.Stage() == Add && trusted[0].Equal(a.Next), a.Stage() == Switch && len(trusted) == 1 && trusted[0].Equal(a.Cert):
		return true
	}
	return slices.ContainsFunc(trusted, a.Cert.Equal) && slices.ContainsFunc(trusted, unknown)
}

// After returns the authority as it is after [Switch] or [Finish]. It changes no file.
func (a *Authority) After(step Step) *Authority {
	out := *a
	switch {
	case step == Switch && a.Stage() == Add:
		out.Cert, out.others, out.Next = a.Next, string(EncodeCerts(slices.DeleteFunc(a.Trusted(), a.Next.Equal))), nil
	case step == Finish && a.Stage() == Switch:
		out.others = ""
	}
	return &out
}

// Make makes a step in the directory, and returns the authority after it. The caller must check that the hosts are ready
// for it. For [Add] the directory need not exist.
func (a *Authority) Make(step Step, ensemble string) (*Authority, error) {
	var err error
	if step == Add {
		err = a.add(ensemble)
	} else {
		after := a.After(step)
		if err = after.write(CertFile, after.Trusted()); err == nil {
			err = after.moveNext()
		}
	}
	if err != nil {
		return nil, fmt.Errorf("replace the certificate authority in %s: %w", a.Dir, err)
	}
	return Open(a.Dir)
}

func (a *Authority) write(name string, certs []*x509.Certificate) error {
	return disk.WriteAtomic(disk.OS{}, filepath.Join(a.Dir, name), EncodeCerts(certs), 0o644)
}

func (a *Authority) add(ensemble string) error {
	if err := os.MkdirAll(a.Dir, 0o700); err != nil {
		return err
	}
	if err := hideFromGit(a.Dir); err != nil {
		return err
	}
	if err := (disk.OS{}).SyncDir(filepath.Dir(a.Dir)); err != nil {
		return err
	}
	dir := filepath.Join(a.Dir, NextDir)
	_ = os.Remove(dir) // an interrupted switch may have left it empty
	// Some clients look for an authority by its name alone, so the names must differ.
	next, err := Create(dir, ensemble+" "+time.Now().UTC().Format(time.DateTime))
	if err != nil {
		return err
	}
	if _, err := os.Stat(filepath.Join(a.Dir, OperatorFile)); errors.Is(err, fs.ErrNotExist) { // it was lost with the key
		text, err := limit.ReadFile(filepath.Join(dir, OperatorFile), limit.Keys)
		if err == nil {
			err = disk.WriteAtomic(disk.OS{}, filepath.Join(a.Dir, OperatorFile), text, 0o600)
		}
		if err != nil {
			return err
		}
	}
	trusted := append(slices.DeleteFunc(a.Trusted(), next.Cert.Equal), next.Cert)
	if err := a.write(knownFile, append(ParseCerts([]byte(a.known)), trusted...)); err != nil {
		return err
	}
	return a.write(CertFile, trusted)
}

// moveNext moves the files in NextDir up, where they replace those of the former authority. The operator may have put others
// there too.
func (a *Authority) moveNext() error {
	if !a.Switching() {
		return nil
	}
	dir := filepath.Join(a.Dir, NextDir)
	files, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	for _, f := range files {
		if f.Name() == CertFile || f.Name() == ignoreFile {
			continue
		}
		if err := os.Rename(filepath.Join(dir, f.Name()), filepath.Join(a.Dir, f.Name())); err != nil {
			return err
		}
	}
	if err := (disk.OS{}).SyncDir(a.Dir); err != nil {
		return err
	}
	return os.RemoveAll(dir)
}
