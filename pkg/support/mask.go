package support

import (
	"bytes"
	"io"

	"github.com/zkctl/zkctl/internal/secret"
	"github.com/zkctl/zkctl/pkg/server/config"
)

// Masked replaces a secret.
const Masked = secret.Masked

// Secrets are values that must not get into a bundle, wherever they appear. It is safe for concurrent use.
type Secrets struct{ known secret.Known }

// Learn adds a value. Short and simple ones are not added: a password like "zookeeper" also appears as a word.
func (s *Secrets) Learn(value string) { s.known.Learn(value) }

// LearnConfig adds the secrets of a zoo.cfg, also if a key is written with escapes.
func (s *Secrets) LearnConfig(text []byte) {
	cfg, _, _ := config.Parse("zoo.cfg", bytes.NewReader(text)) // faults do not matter here
	if cfg == nil {
		return
	}
	for key, value := range cfg.Raw {
		if secret.Key(key) {
			s.Learn(value)
		}
	}
}

// A Form says how a text is masked.
type Form int

const (
	// Settings have one setting per line. Everything after the name of a secret is masked.
	Settings = Form(secret.Settings)
	// YAML is like Settings, and values may continue in lines with a greater indent.
	YAML = Form(secret.YAML)
	// Prose has secrets anywhere in a line, as logs do. Only the value is masked.
	Prose = Form(secret.Prose)
)

// A Masker writes a text without secrets. Close writes the last line.
type Masker struct{ masker *secret.Masker }

// NewMasker returns a Masker that writes to w.
func NewMasker(w io.Writer, form Form, secrets *Secrets) *Masker {
	return &Masker{secret.NewMasker(w, secret.Form(form), &secrets.known)}
}

// Count returns how many secrets were masked.
func (m *Masker) Count() int { return m.masker.Count() }

// Names returns the names of the masked settings, without duplicates.
func (m *Masker) Names() []string { return m.masker.Names() }

// Write masks complete lines and writes them.
func (m *Masker) Write(b []byte) (int, error) { return m.masker.Write(b) }

// Close writes the last line if it has no end.
func (m *Masker) Close() error { return m.masker.Close() }
