package discover

import (
	"cmp"
	"path"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/internal/secret"
	"github.com/zkctl/zkctl/internal/shellquote"
	"github.com/zkctl/zkctl/pkg/server/config"
)

var (
	// javaVariable matches the variables that the JVM reads, and scriptVariable those that the start scripts read.
	javaVariable   = regexp.MustCompile(`^(JAVA_TOOL_OPTIONS|JDK_JAVA_OPTIONS|_JAVA_OPTIONS|KRB5_CONFIG)$`)
	scriptVariable = regexp.MustCompile(`^(JAVA_HOME|ZOOCFGDIR|ZOOPIDFILE|ZOO_LOG\w+|ZOO_DATADIR\w+|ZK_SERVER_HEAP|(SERVER_)?JVMFLAGS|JMX\w+|KAFKA_\w+_OPTS|KAFKA_OPTS|LOG_DIR|EXTRA_ARGS)$`)
	optionName     = regexp.MustCompile(`^-(Xm[xs]|javaagent:|[^=]*=?)`)
)

// envFiles returns the files from which zkServer.sh reads variables.
func (i *inspection) envFiles() []string {
	dir := path.Dir(i.in.ConfigFile)
	if i.bin != "" {
		dir = cmp.Or(variable(i.in.Env, "ZOOCFGDIR"), path.Dir(i.bin)+"/conf")
	}
	return []string{i.abs(dir + "/zookeeper-env.sh"), i.abs(dir + "/java.env")}
}

// startCommand returns a command that starts the server as it runs now, or "" if that would show a secret.
func (i *inspection) startCommand() string {
	in := i.in
	script, words := i.script()
	if !script {
		words = slices.Concat([]string{cmp.Or(in.Program, in.Argv[0])}, in.Argv[1:])
	}
	var parts []string
	for _, entry := range i.startVariables(script) {
		name, value, _ := strings.Cut(entry, "=")
		parts = append(parts, name+"="+shellquote.Script(value))
	}
	command := strings.Join(append(parts, shellquote.Script(words...)), " ")
	if out := i.stdout(); !script && out != "" {
		command += " >>" + shellquote.Script(out) + " 2>&1"
	}
	if i.needsWorkDir(script) {
		command = "cd " + shellquote.Script(in.WorkDir) + " && " + command
	}
	showsSecret := func(p config.Property) bool {
		return p.Value != "" && secret.In(p.Key, p.Value) && strings.Contains(command, "-D"+p.Key+"=")
	}
	if slices.ContainsFunc(in.Flags, showsSecret) || secret.Text(secret.Prose, command) != command || strings.ContainsFunc(command, func(c rune) bool { return c < ' ' }) {
		return ""
	}
	if !utf8.ValidString(command) { // an inventory cannot hold it
		return ""
	}
	return command
}

// script returns the call of the server's own start script, and whether it has one.
func (i *inspection) script() (bool, []string) {
	if i.bin == "" || i.in.ConfigFile == "" {
		return false, nil
	}
	apache, kafka := i.bin+"/zkServer.sh", i.bin+"/zookeeper-server-start.sh"
	switch hasApache, hasKafka := i.get("real", apache) != "", i.get("real", kafka) != ""; {
	case hasApache && i.in.ConfigFile == path.Join(cmp.Or(variable(i.in.Env, "ZOOCFGDIR"), i.bin+"/../conf"), "zoo.cfg"):
		return true, []string{apache, "start"}
	case hasApache:
		return true, []string{apache, "start", i.in.ConfigFile}
	case hasKafka:
		return true, []string{kafka, "-daemon", i.in.ConfigFile}
	}
	return false, nil
}

// startVariables returns the variables of the process that its caller has set.
func (i *inspection) startVariables(script bool) []string {
	var own string // what the scripts set themselves
	for _, file := range i.envFiles() {
		if script {
			own += strings.Join(commands(i.raw("file", file)), "\n") + "\n"
		}
	}
	var all []string
	for _, entry := range i.in.Env {
		name, value, _ := strings.Cut(entry, "=")
		switch {
		case !javaVariable.MatchString(name) && !(script && scriptVariable.MatchString(name)) && (script || !strings.HasPrefix(entry, "CLASSPATH=")):
			continue
		case strings.HasSuffix(name, "JVMFLAGS"):
			value = i.callersFlags(name, value, own)
		case strings.Contains(own, name+"="):
			continue
		}
		if value != "" {
			all = append(all, name+"="+value)
		}
	}
	slices.Sort(all)
	home := strings.TrimSuffix(i.in.Program, "/bin/java")
	if script && variable(i.in.Env, "JAVA_HOME") == "" && !strings.Contains(own, "JAVA_HOME=") && home != i.in.Program && !strings.HasPrefix(home, "/usr/lib") {
		all = slices.Insert(all, 0, "JAVA_HOME="+home) // the caller had it in its PATH
	}
	return all
}

// callersFlags returns the options of a variable without those that the scripts add. An agent must not be loaded twice.
func (i *inspection) callersFlags(name, value, own string) string {
	added := []string{"-Xmx" + cmp.Or(variable(i.in.Env, "ZK_SERVER_HEAP"), "1000") + "m"}
	if name == "JVMFLAGS" {
		added = strings.Fields(variable(i.in.Env, "SERVER_JVMFLAGS"))
	}
	return strings.Join(slices.DeleteFunc(strings.Fields(value), func(w string) bool {
		option := optionName.FindString(w)
		return slices.Contains(added, w) || option != "" && strings.Contains(own, option)
	}), " ")
}

// stdout returns the file with the standard output of the process, or "".
func (i *inspection) stdout() string {
	return lists.First(parseDescriptors(i.lines("fds", i.pid())), func(f openFile) bool { return f.fd == "1" }).path
}

// needsWorkDir reports whether the server uses a relative path.
func (i *inspection) needsWorkDir(script bool) bool {
	paths := []string{i.in.Flag("zookeeper.log.dir")}
	for _, p := range slices.Concat(i.in.Flags, i.in.Properties) {
		if key := strings.TrimPrefix(p.Key, "zookeeper."); fileKey.MatchString(key) || slices.Contains([]string{"dataDir", "dataLogDir", "dynamicConfigFile"}, key) {
			paths = append(paths, strings.TrimSpace(p.Value))
		}
	}
	return !script || slices.ContainsFunc(paths, func(p string) bool { return p != "" && !path.IsAbs(p) })
}
