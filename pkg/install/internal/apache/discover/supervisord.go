package discover

import (
	"cmp"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/internal/shellquote"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

var (
	// Section matches a section in a file of supervisord, and captures its name.
	Section      = regexp.MustCompile(`(?m)^[ \t]*\[([^]\n]+)\].*(?:\n[ \t\r]*(?:[^[\s].*)?$)*`)
	iniComment   = regexp.MustCompile(`\s[;#].*`)
	configOption = regexp.MustCompile(`\x00(?:-n?c\x00?|--configuration[=\x00])([^\x00]+)`)
)

// iniOption returns the first line of an option in a section, and its value. Lines with more indent continue it.
func iniOption(section, key string) (line, value string) {
	m := regexp.MustCompile(`(?m)^([ \t]*)` + key + `[ \t]*[=:](.*)`).FindStringSubmatch(section)
	if m == nil {
		return "", ""
	}
	more := captured(regexp.MustCompile(`(?m)^`+m[1]+key+`[ \t]*[=:].*((?:\n`+m[1]+`[ \t].*)*)`), section)
	return m[0], strings.Join(strings.Fields(iniComment.ReplaceAllString(m[2]+more, "")), " ")
}

// readSupervisord sets Control if supervisord runs the server, and has a file with its program.
func (i *inspection) readSupervisord() {
	parent, child, ok := strings.Cut(i.get("supervised", i.pid()), " ")
	if !ok || i.underCloudera() {
		return
	}
	daemon, env := process(i.source, parent), process(i.source, child).in.Env
	at := slices.IndexFunc(daemon.in.Argv, func(w string) bool { return path.Base(w) == "supervisord" })
	file := captured(configOption, i.raw("cmdline", parent))
	for _, usual := range []string{"supervisord.conf", "etc/supervisord.conf", "/etc/supervisord.conf", "/etc/supervisor/supervisord.conf"} {
		file = cmp.Or(file, i.get("real", daemon.abs(usual)))
	}
	file = daemon.abs(file)
	group, name := variable(env, "SUPERVISOR_GROUP_NAME"), variable(env, "SUPERVISOR_PROCESS_NAME")
	files := []string{file}
	_, included := iniOption(i.raw("file", file), "files")
	for pattern := range strings.FieldsSeq(strings.ReplaceAll(included, "%(here)s", path.Dir(file))) {
		if !path.IsAbs(pattern) {
			pattern = path.Join(path.Dir(file), pattern)
		}
		files = append(files, i.lines("glob", pattern)...)
	}
	programs := lists.Flat(files, func(f string) []string { return i.readPrograms(f, name, child == i.pid()) })
	if at < 0 || !slices.Contains(programs, "program:"+name) && !slices.Contains(programs, "program:"+group) {
		return
	}
	i.in.Control = transport.QuoteAll(daemon.abs(strings.TrimSuffix(daemon.in.Argv[at], "d")+"ctl"), "-c", file) + " {action} " + shellquote.Script(group+":"+name)
	if user := daemon.in.User; user != "root" { // root must not run that user's program
		i.in.Control = transport.QuoteAll("su", "-s", "/bin/sh", user, "-c", i.in.Control)
	}
}

// readPrograms adds the programs in a file of supervisord that start the server, and returns their sections. The server runs
// below the program above. Unless it is that process itself, this may also be sshd or cron.
func (i *inspection) readPrograms(file, above string, itself bool) (names []string) {
	for _, section := range Section.FindAllStringSubmatch(i.raw("file", file), -1) {
		line, command := iniOption(section[0], "command")
		starts := lists.Filter(i.follow(Line{file, command}), func(l Line) bool { return startWords.MatchString(i.expanded(l)) })
		if own := section[1] == "program:"+above && (itself || len(starts) > 0); line == "" || !own && !i.startsIt(command) {
			continue
		}
		names, i.in.Starters = append(names, section[1]), lists.Add(i.in.Starters, Line{file, line})
		if _, log := iniOption(section[0], "stdout_logfile"); path.IsAbs(log) && !strings.Contains(log, "%") && !strings.HasPrefix(log, "/dev/") {
			i.in.Log = cmp.Or(i.in.Log, log)
		}
		for _, l := range starts {
			script := i.shell(l.File)
			if l.File == file {
				script = new(parseShell(command))
			}
			i.doubtShared(l.File, script.others(0))
		}
	}
	return names
}
