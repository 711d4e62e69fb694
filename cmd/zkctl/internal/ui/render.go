package ui

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/olekukonko/tablewriter"
	"github.com/olekukonko/tablewriter/renderer"
	"github.com/olekukonko/tablewriter/tw"
	"github.com/urfave/cli/v2"
	"golang.org/x/term"
	"gopkg.in/yaml.v3"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/internal/jsontext"
	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/internal/tty"
)

// Output is the output format of a command, the value of -o.
type Output string

// The output formats. The fields of json and yaml are documented at the printed types.
// Releases only add fields.
const (
	OutputTable Output = "table"
	OutputJSON  Output = "json"
	OutputYAML  Output = "yaml"
)

// Flag returns the flag -o. "text" is another name for the table.
func (o *Output) Flag() cli.Flag { return o.FlagWithDefault(OutputTable) }

// FlagWithDefault is Flag for a command whose output is mainly for programs.
func (o *Output) FlagWithDefault(format Output) cli.Flag {
	const list = "table, json, yaml"
	return &cli.StringFlag{
		Name: "output", Aliases: []string{"o"}, Value: string(format), Destination: (*string)(o),
		Usage: "`FORMAT` output format: " + list,
		Action: func(_ *cli.Context, v string) error {
			switch Output(v) {
			case OutputTable, OutputJSON, OutputYAML:
			case "text":
				*o = OutputTable
			default:
				return cmdutil.Usagef("-o %s: one of %s", v, list)
			}
			return nil
		},
	}
}

// Print writes value as json or yaml, or calls table.
func (o Output) Print(w io.Writer, value any, table func(io.Writer) error) error {
	var buf bytes.Buffer
	var err error
	switch o {
	case OutputJSON:
		err = jsontext.Print(&buf, value)
	case OutputYAML:
		err = PrintYAML(&buf, value)
	default:
		err = table(&buf)
	}
	if err != nil {
		return err
	}
	_, err = w.Write(buf.Bytes())
	return err
}

// PrintYAML converts the value to JSON first, so that both have the same fields.
func PrintYAML(w io.Writer, value any) error {
	text, err := json.Marshal(value)
	if err != nil {
		return err
	}
	var doc yaml.Node
	if err := yaml.Unmarshal([]byte(jsontext.Controls.Replace(string(text))), &doc); err != nil {
		return err
	}
	plain(&doc)
	e := yaml.NewEncoder(w)
	e.SetIndent(2)
	if err := e.Encode(&doc); err != nil {
		return err
	}
	return e.Close()
}

// plain removes the braces and quotes of JSON that YAML does not need.
func plain(n *yaml.Node) {
	n.Style = 0
	for _, sub := range n.Content {
		plain(sub)
	}
}

// Screen describes the output for a table.
type Screen struct {
	Width int  // in characters; 0: unlimited
	Color bool // use escape sequences for colors
	Live  bool // a terminal that can be redrawn

	Terminal  bool   // any terminal, also a dumb one
	Inventory string // for advice: see cmdutil.Environment
}

// ScreenOf describes standard output. COLUMNS also sets the width in a pipe, because
// watch(1) sets it.
func ScreenOf(e cmdutil.Environment) Screen {
	width, _ := strconv.Atoi(e.Getenv("COLUMNS"))
	s := Screen{Width: max(width, 0), Inventory: e.Inventory}
	f, ok := tty.Direct(e.Stdout).(*os.File)
	if !ok || !term.IsTerminal(int(f.Fd())) {
		return s
	}
	s.Terminal = true
	s.Live = e.Getenv("TERM") != "dumb"
	s.Color = s.Live && e.Getenv("NO_COLOR") == ""
	if w, _, err := term.GetSize(int(f.Fd())); err == nil && w > 0 {
		s.Width = w
	}
	return s
}

// Tone is the color of a line. It only repeats information that the text has.
type Tone string

const (
	ToneNone Tone = ""
	ToneGood Tone = "\x1b[32m" // green
	ToneWarn Tone = "\x1b[33m" // yellow
	ToneBad  Tone = "\x1b[31m" // red
	ToneLead Tone = "\x1b[1m"  // bold
)

const toneEnd = "\x1b[0m"

// Paint colors text if the screen has colors.
func (s Screen) Paint(t Tone, text string) string {
	if !s.Color || t == ToneNone {
		return text
	}
	return string(t) + text + toneEnd
}

// Column is one column of a table.
type Column struct {
	Title string
	Right bool // align right, for numbers
	Drop  int  // columns are left out on a narrow screen, the highest first; 0: never
}

// Table has no borders, two spaces between columns and "-" in empty cells, so that grep,
// cut and awk can read it.
type Table struct {
	Columns []Column
	Rows    [][]string
	tones   []Tone
}

func (t *Table) Add(tone Tone, cells ...string) {
	for i, c := range cells {
		cells[i] = cmp.Or(c, "-")
	}
	t.Rows = append(t.Rows, cells)
	t.tones = append(t.tones, tone)
}

// Write prints the table and returns the titles of the columns that did not fit.
func (t *Table) Write(w io.Writer, s Screen) (dropped []string, err error) {
	if s.Terminal {
		t.escape()
	}
	shown, dropped := t.fit(s.Width)
	if len(t.Rows) > longTable {
		return dropped, t.writeLong(w, s, shown)
	}
	var buf bytes.Buffer
	if err := t.render(&buf, shown); err != nil {
		return nil, err
	}
	lines := strings.Split(strings.TrimRight(buf.String(), "\n"), "\n")
	for i, line := range lines {
		line = strings.TrimRight(line, " ")
		if i > 0 && i <= len(t.tones) {
			line = s.Paint(t.tones[i-1], line)
		}
		if _, err := fmt.Fprintln(w, line); err != nil {
			return nil, err
		}
	}
	return dropped, nil
}

// escape keeps each cell on its line, and lets the columns be as wide as what is shown.
func (t *Table) escape() {
	for _, row := range t.Rows {
		for i, cell := range row {
			row[i] = PlainText(cell)
		}
	}
}

// fit returns the columns that fit into width, and the titles of the others.
func (t *Table) fit(width int) (shown []int, dropped []string) {
	room := make([]int, len(t.Columns))
	total := -columnGap
	for i, c := range t.Columns {
		room[i] = utf8.RuneCountInString(c.Title)
		for _, r := range t.Rows {
			room[i] = max(room[i], utf8.RuneCountInString(r[i]))
		}
		total += room[i] + columnGap
	}
	gone := make([]bool, len(t.Columns))
	for width > 0 && total > width {
		next := -1
		for i, c := range t.Columns {
			if !gone[i] && c.Drop > 0 && (next < 0 || c.Drop > t.Columns[next].Drop) {
				next = i
			}
		}
		if next < 0 {
			break
		}
		gone[next] = true
		total -= room[next] + columnGap
	}
	for i, c := range t.Columns {
		if gone[i] {
			dropped = append(dropped, c.Title)
		} else {
			shown = append(shown, i)
		}
	}
	return shown, dropped
}

const columnGap = 2

func (t *Table) render(w io.Writer, shown []int) error {
	pick := func(cell func(int) string) []string {
		return lists.Map(shown, cell)
	}
	align := make([]tw.Align, len(shown))
	for i, c := range shown {
		align[i] = tw.AlignLeft
		if t.Columns[c].Right {
			align[i] = tw.AlignRight
		}
	}
	cells := tw.CellConfig{
		Formatting: tw.CellFormatting{AutoFormat: tw.Off, AutoWrap: tw.WrapNone},
		Alignment:  tw.CellAlignment{PerColumn: align},
		Padding:    tw.CellPadding{Global: tw.Padding{Right: strings.Repeat(" ", columnGap), Overwrite: true}},
	}
	grid := tablewriter.NewTable(w,
		tablewriter.WithConfig(tablewriter.Config{Header: cells, Row: cells, Behavior: tw.Behavior{TrimSpace: tw.Off, TrimTab: tw.Off, TrimLine: tw.Off}}),
		tablewriter.WithRenderer(renderer.NewBlueprint(tw.Rendition{
			Borders:  tw.BorderNone,
			Symbols:  tw.NewSymbols(tw.StyleNone),
			Settings: tw.Settings{Lines: tw.LinesNone, Separators: tw.SeparatorsNone},
		})))
	grid.Header(pick(func(c int) string { return t.Columns[c].Title }))
	for _, row := range t.Rows {
		if err := grid.Append(pick(func(c int) string { return row[c] })); err != nil {
			return err
		}
	}
	return grid.Render()
}

// Age is the time since a moment on a server's clock, which may be ahead of this one.
func Age(since time.Time) string { return humanize.Age(time.Since(since)) }
