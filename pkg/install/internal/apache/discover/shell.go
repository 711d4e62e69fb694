package discover

import (
	"cmp"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"

	"mvdan.cc/sh/v3/syntax"
)

// A shellScript is what can be known of a script without running it.
type shellScript struct {
	valid     bool
	variables map[string]string // with their last values
	functions []string
	calls     [][]string // the words of each command; unknown variables stay as $NAME
}

// These limit scripts whose variables refer to themselves.
const (
	maxWord    = 4096
	maxNesting = 4
)

func parseShell(text string) shellScript {
	s := shellScript{variables: make(map[string]string)}
	file, err := ParseScript(text)
	if s.valid = err == nil; !s.valid {
		return s
	}
	for range 2 { // a function may use variables that are set below it
		s.calls, s.functions = nil, nil
		syntax.Walk(file, s.visit)
	}
	return s
}

func (s *shellScript) visit(node syntax.Node) bool {
	switch n := node.(type) {
	case *syntax.Assign:
		if n.Name != nil && n.Value != nil && !n.Append {
			s.variables[n.Name.Value] = s.word(n.Value.Parts)
		}
	case *syntax.FuncDecl:
		if n.Name != nil {
			s.functions = append(s.functions, n.Name.Value)
		}
	case *syntax.CallExpr:
		var words []string
		for _, w := range n.Args {
			if _, bare := w.Parts[0].(*syntax.ParamExp); bare {
				words = append(words, strings.Fields(s.word(w.Parts))...)
			} else {
				words = append(words, s.word(w.Parts))
			}
		}
		s.calls = append(s.calls, words)
	}
	return true
}

func (s *shellScript) word(parts []syntax.WordPart) (text string) {
	for _, part := range parts {
		switch p := part.(type) {
		case *syntax.Lit:
			text += p.Value
		case *syntax.SglQuoted:
			text += p.Value
		case *syntax.DblQuoted:
			text += s.word(p.Parts)
		case *syntax.ParamExp:
			text += s.parameter(p)
		default:
			text += "$_"
		}
	}
	return text[:min(len(text), maxWord)]
}

func (s *shellScript) parameter(p *syntax.ParamExp) string {
	switch e := p.Exp; {
	case p.Param == nil:
		return "$_"
	case e != nil && e.Word != nil && (e.Op == syntax.DefaultUnset || e.Op == syntax.DefaultUnsetOrNull):
		return cmp.Or(s.variables[p.Param.Value], s.word(e.Word.Parts))
	}
	return s.value(p.Param.Value)
}

func (s *shellScript) value(name string) string { return cmp.Or(s.variables[name], "$"+name) }

// expand fills the script's variables into one of its lines.
func (s *shellScript) expand(line string) string { return os.Expand(line, s.value) }

var (
	// serverWord matches the programs and classes of Apache ZooKeeper.
	serverWord = regexp.MustCompile(`(^|/)(zk(Server|Env|Cleanup)[\w.-]*|zookeeper-server-(start|stop|cleanup|initialize)(\.sh)?|bin/zookeeper-server)$|^org\.apache\.zookeeper\.|^\$ZOOMAIN$`)
	// helper matches the commands with which scripts prepare, report and stop. They start no service.
	helper = regexp.MustCompile(`^([:.\[]|\$0|source|test|true|false|exit|return|break|continue|shift|set|unset|trap|wait|read|cd|pwd|umask|ulimit|type|which|` +
		`echo|printf|logger|cat|tee|[ef]?grep|awk|sed|cut|tr|sort|uniq|head|tail|wc|expr|seq|date|sleep|usleep|id|whoami|getent|hostname|uname|` +
		`ls|find|stat|dirname|basename|readlink|realpath|mkdir|install|touch|chown|chgrp|chmod|ln|rm|rmdir|restorecon|nc|netstat|ss|lsof|` +
		`ps|jps|pgrep|pidof|p?kill|killproc|pidofproc|checkpid|status|status_of_proc|success|failure|warning|echo_\w+|log_\w+_msg|rc_\w+|ebegin|eend)$`)
	// wrapper matches the commands that run their arguments, and wrapperOption what comes before those.
	wrapper       = regexp.MustCompile(`^(exec|eval|command|env|nohup|setsid|nice|ionice|timeout|xargs|sudo|su|runuser|daemon|(ba|da)?sh)$`)
	wrapperOption = regexp.MustCompile(`^(-|\d+s?$|\w+=|\{\}$)`)
	scriptOption  = regexp.MustCompile(`^(-[a-z]*c|--command)$`)
)

// others returns the programs of a script that are neither Apache ZooKeeper nor helpers. It omits their arguments, which may
// have secrets.
func (s *shellScript) others(depth int) (programs []string) {
	if !s.valid || depth > maxNesting {
		return []string{"commands that zkctl cannot parse"}
	}
	for _, words := range s.calls {
		programs = append(programs, s.othersIn(words, depth)...)
	}
	slices.Sort(programs)
	return slices.Compact(programs)
}

func (s *shellScript) othersIn(words []string, depth int) []string {
	if len(words) == 0 {
		return nil
	}
	has := func(options ...string) bool {
		return slices.ContainsFunc(words, func(w string) bool { return slices.Contains(options, w) })
	}
	switch name := path.Base(words[0]); {
	case strings.ContainsAny(words[0], " \t\n;"): // the argument of su -c, eval or daemon
		inner := parseShell(words[0])
		return inner.others(depth + 1)
	case wrapper.MatchString(name):
		return s.othersIn(wrapped(name, words[1:]), depth)
	case helper.MatchString(name), slices.Contains(s.functions, words[0]), slices.ContainsFunc(words, serverWord.MatchString),
		name == "start-stop-daemon" && has("--stop", "-K", "--test", "--status"):
		return nil
	}
	return words[:1]
}

// wrapped returns the command in the arguments of a wrapper.
func wrapped(name string, args []string) []string {
	if at := slices.IndexFunc(args, scriptOption.MatchString); at >= 0 && (name == "su" || name == "runuser") {
		return args[at+1:]
	}
	for len(args) > 0 && wrapperOption.MatchString(args[0]) {
		if len(args) > 1 && slices.Contains([]string{"-u", "-g", "--user", "--pidfile", "--check"}, args[0]) {
			args = args[1:]
		}
		args = args[1:]
	}
	return args
}
