package server

import (
	"cmp"
	"fmt"
	"io"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/ui"
	"github.com/zkctl/zkctl/pkg/server/config"
)

// EffectiveConfig is the output of zkctl server config with -o json and yaml.
type EffectiveConfig struct {
	File     string          `json:"file"`
	Settings []effectiveJSON `json:"settings"`
}

type effectiveJSON struct {
	Key        string           `json:"key"`
	Value      string           `json:"value"`                // a secret is "********"
	From       string           `json:"from"`                 // FILE:LINE, "-D", a variable's name, or "default"
	Overridden []overriddenJSON `json:"overridden,omitempty"` // values given elsewhere that lost
	Note       string           `json:"note,omitempty"`       // why the key has no effect
}

type overriddenJSON struct {
	Value string `json:"value"`
	From  string `json:"from"`
}

func serverConfig(env cmdutil.Environment) *cli.Command {
	o := &serverOptions{env: env, showWarnings: true}
	var explain bool
	var form ui.Output
	return &cli.Command{
		Name: "config", Usage: "print the effective configuration, with secrets masked", ArgsUsage: zooCfgArgs,
		Flags: append(o.settingFlags(), form.Flag(),
			&cli.BoolFlag{Name: "explain", Usage: "show where values come from, and keys without effect", Destination: &explain}),
		Action: func(c *cli.Context) error {
			cfg, err := o.load(c)
			if err != nil {
				return err
			}
			warnings, err := cfg.ReadMyID()
			for _, w := range warnings {
				fmt.Fprintf(env.Stderr, "zkctl: warning: %s\n", w)
			}
			if err != nil { // the server would not start, but the settings can be shown
				fmt.Fprintf(env.Stderr, "zkctl: warning: %v\n", err)
			}
			answer := newEffectiveConfig(cfg)
			return form.Print(env.Stdout, answer, func(w io.Writer) error {
				if explain {
					return answer.explain(w, ui.ScreenOf(env))
				}
				return answer.plain(w)
			})
		},
	}
}

func newEffectiveConfig(cfg *config.Config) EffectiveConfig {
	out := EffectiveConfig{File: cfg.File}
	for _, e := range cfg.Explain() {
		j := effectiveJSON{Key: e.Key, Value: e.Value, From: e.Origin.String(), Note: e.Note}
		for _, lost := range e.Overridden {
			j.Overridden = append(j.Overridden, overriddenJSON{lost.Value, lost.Origin.String()})
		}
		out.Settings = append(out.Settings, j)
	}
	return out
}

// plain writes the keys that have an effect as lines of a zoo.cfg.
func (e EffectiveConfig) plain(w io.Writer) error {
	for _, s := range e.Settings {
		if s.Note != "" {
			continue
		}
		if _, err := fmt.Fprintf(w, "%s=%s\n", s.Key, s.Value); err != nil {
			return err
		}
	}
	return nil
}

// explain writes a table with the origin of each value.
func (e EffectiveConfig) explain(w io.Writer, to ui.Screen) error {
	t := &ui.Table{Columns: []ui.Column{{Title: "KEY"}, {Title: "VALUE"}, {Title: "FROM"}, {Title: "NOTE", Drop: 1}}}
	for _, s := range e.Settings {
		tone, note := ui.ToneNone, []string{}
		if s.Note != "" {
			tone, note = ui.ToneWarn, append(note, "no effect: "+s.Note)
		}
		for _, lost := range s.Overridden {
			note = append(note, fmt.Sprintf("overrides %s from %s", cmp.Or(lost.Value, "-"), lost.From))
		}
		t.Add(tone, s.Key, s.Value, s.From, strings.Join(note, "; "))
	}
	_, err := t.Write(w, to)
	return err
}
