package manual

import (
	"go/ast"
	"go/token"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

var (
	statusConstant = regexp.MustCompile(`^[eE]xit[A-Z]`)
	// takesStatus matches the functions and types that turn a number into an exit status.
	takesStatus = regexp.MustCompile(`^([eE]xit|[eE]xitError|[sS]tatusError|Status)$`)
)

// exitStatuses collects the exit statuses in source.
type exitStatuses struct {
	source
	meanings map[int]string // the comments of the constants
	numbers  map[int]string // a place for each status that is written as a number
	problems []string
}

// findStatuses reads the commands. The library packages have constants for the statuses of other programs, which do not count.
func findStatuses(s source) *exitStatuses {
	e := &exitStatuses{source: s, meanings: make(map[int]string), numbers: make(map[int]string)}
	for _, f := range s.files {
		command := strings.HasPrefix(s.at(f), "cmd/") || strings.HasPrefix(s.at(f), "internal/")
		for n := range ast.Preorder(f) {
			switch n := n.(type) {
			case *ast.GenDecl:
				if n.Tok == token.CONST && command {
					e.constants(n)
				}
			case *ast.CallExpr:
				e.given(n.Fun, n.Args)
			case *ast.CompositeLit:
				if lastName(n.Type) != "Status" { // structs of this name describe servers
					e.given(n.Type, n.Elts)
				}
			}
		}
	}
	for _, status := range slices.Sorted(maps.Keys(e.numbers)) {
		if e.meanings[status] == "" {
			e.problems = append(e.problems, e.numbers[status]+": the exit status "+strconv.Itoa(status)+" has no constant")
		}
	}
	return e
}

func (e *exitStatuses) constants(d *ast.GenDecl) {
	for _, spec := range d.Specs {
		c, ok := spec.(*ast.ValueSpec)
		if !ok || !statusConstant.MatchString(c.Names[0].Name) {
			continue
		}
		if len(c.Values) == 1 && statusConstant.MatchString(lastName(c.Values[0])) {
			continue // another name for a status
		}
		status, ok := number(c.Values...)
		if !ok || c.Comment == nil {
			e.problems = append(e.problems, e.at(c)+": write this exit status as a number, with its meaning in a comment behind it")
			continue
		}
		if e.meanings[status] != "" {
			e.problems = append(e.problems, e.at(c)+": this exit status has a constant already")
		}
		e.meanings[status] = strings.TrimSpace(c.Comment.Text())
	}
}

// given records the numbers among the values of a function or type that takes an exit status.
func (e *exitStatuses) given(to ast.Expr, values []ast.Expr) {
	if !takesStatus.MatchString(lastName(to)) {
		return
	}
	for _, value := range values {
		if field, ok := value.(*ast.KeyValueExpr); ok {
			value = field.Value
		}
		if status, ok := number(value); ok {
			e.numbers[status] = e.at(value)
		}
	}
}

// number returns the value of a single integer literal.
func number(values ...ast.Expr) (int, bool) {
	if len(values) != 1 {
		return 0, false
	}
	literal, ok := values[0].(*ast.BasicLit)
	if !ok {
		return 0, false
	}
	n, err := strconv.Atoi(literal.Value)
	return n, err == nil
}

func TestExitStatusPage(t *testing.T) {
	found := findStatuses(program(t))
	for _, problem := range found.problems {
		t.Error(problem)
	}
	var rows [][]string
	for _, status := range slices.Sorted(maps.Keys(found.meanings)) {
		rows = append(rows, []string{strconv.Itoa(status), Escape(found.meanings[status])})
	}
	page := NewPage("Exit statuses", "the constants in the source, by test/manual/exit_test.go")
	page.Block("Every command can exit with 0, 1 and 2. Only commands that [use an ensemble](../scripts.md), and `ping` for a login, exit with 5 or more.")
	page.Table([]string{"status", "meaning"}, rows)
	page.Block("## By command")
	page.Table([]string{"command", "statuses"}, [][]string{
		{"`status`, `leader`", "0 if the ensemble is healthy, 3 if it serves with a problem, 4 if it does not serve or has two leaders"},
		{"`doctor`", "0 without [findings](findings.md), 4 with a critical one, otherwise 3"},
		{"`install`, `plan`", "4 if the ensemble does not serve, also if there is nothing to change"},
		{"`plan --exit-code`", "3 if there is something to change"},
		{"`status` for several ensembles", "4 if one does not serve, otherwise 1 if an inventory cannot be used, otherwise 3 if one has a problem"},
		{"`status --may-stop`", "0 if the host may go down now, 3 if not, 4 if the ensemble does not serve"},
		{"`clients balance`", "3 if the load stays uneven"},
		{"`start`, `stop`, `restart`", "3 if a [host was unreachable](../troubleshoot.md#a-host-is-unreachable) and left out"},
		{"`events`, `logs`, `history`, `ping`, `clients`, `sessions`, `watches`, `support-bundle`", "3 if the answer of a host or server is missing"},
		{"`tls status`", "3 if a certificate must be renewed or cannot be used"},
		{"`server status`", "4 if the server does not run or does not serve"},
		{"`txnlog`", "3 if the last record is incomplete, 1 if a file is damaged, 2 if it needs the data directory to judge a gap"},
		{"`snapshot diff`", "3 if the snapshots differ"},
		{"`znode diff`", "1 if the trees differ, like diff(1)"},
		{"`bench`", "3 if some requests failed"},
		{"`shell` with a file of commands", "that of the first command that fails"},
		{"`lock`, `elect`, `register`", "that of the command that they ran, which can be any number"},
	})
	page.Check(t, reference+"exit-statuses.md", *update)
}

func TestNewStatusesAreFound(t *testing.T) {
	found := findStatuses(snippet(t, `
		const (
			exitNew = 10 // something new
			exitUnexplained = 11
		)
		func f() {
			_ = exitError(10)
			_ = exitError(12)
			_ = statusError{err, 13}
			os.Exit(14)
		}`))
	if want := map[int]string{10: "something new"}; !maps.Equal(found.meanings, want) {
		t.Errorf("found %v, want %v", found.meanings, want)
	}
	if len(found.problems) != 4 {
		t.Errorf("want a problem for each of 11 to 14, got %q", found.problems)
	}
}
