package migrate

import (
	"fmt"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/internal/apache"
	"github.com/zkctl/zkctl/internal/shellquote"
	"github.com/zkctl/zkctl/pkg/install/internal/apache/compare"
	"github.com/zkctl/zkctl/pkg/install/problem"
)

// A Setting is a setting that some old servers have, and what becomes of it.
type Setting struct {
	compare.Setting
	Servers  []string
	Accepted bool // clients would notice, and the operator knows
}

// Merge adds the settings of one server to those of the others. accepted has the keys of the accepted differences.
func Merge(all []Setting, server string, more []compare.Setting, accepted []string) []Setting {
	for _, s := range more {
		if at := slices.IndexFunc(all, func(o Setting) bool { return o.Setting == s }); at >= 0 {
			all[at].Servers = append(all[at].Servers, server)
			continue
		}
		ok := s.ClientsNotice && slices.ContainsFunc(accepted, func(key string) bool { return sameKey(key, s.Key) })
		all = append(all, Setting{Setting: s, Servers: []string{server}, Accepted: ok})
	}
	return all
}

// CheckAccepted refuses the differences that clients would see, unless they are accepted. The refusal names the accepted keys
// that match no setting.
func CheckAccepted(all []Setting, accepted ...string) error {
	var keys, lines, flags, keep []string
	for _, s := range all {
		if s.ClientsNotice && !s.Accepted && !slices.Contains(keys, s.Key) {
			keys, lines, flags = append(keys, s.Key), append(lines, s.Key+": "+s.Note), append(flags, "--accept "+shellquote.Word(s.Key))
			sameOnAll := !slices.ContainsFunc(all, func(o Setting) bool { return o.Key == s.Key && o.Value != s.Value })
			if line := compare.Line(s.Setting); line != "" && sameOnAll {
				keep = append(keep, line)
			}
		}
	}
	if len(keys) == 0 {
		return nil
	}
	for _, key := range accepted {
		if key != RefusedKey && !slices.ContainsFunc(all, func(s Setting) bool { return sameKey(key, s.Key) }) {
			lines = append(lines, "(--accept "+shellquote.Word(key)+" matches no setting)")
		}
	}
	do := "give config in the inventory the old values where zkctl supports them"
	if len(keep) > 0 {
		do += `, as in "config: {` + strings.Join(keep, ", ") + `}"`
	}
	return &problem.Problem{Op: "migrate", Err: fmt.Errorf("refused, because clients would see a difference:\n  %s", strings.Join(lines, "\n  ")),
		Do: do + ", or go on with " + strings.Join(flags, " ")}
}

// keepsExposure reports whether the way back leaves a key as the old server had it, so that it is as open as it was. An earlier
// release of zkctl may have caused the difference.
func (e *edit) keepsExposure(key, was, now string) bool {
	if key == "4lw.commands.whitelist" { // every inventory has one, and adopt used to add conf
		return now == was+", conf" || e.Old.Setting(key) == "" && !strings.HasPrefix(e.Server.Apache.Version, "3.4")
	}
	// Without its key, zkctl's AdminServer listens on loopback, but Apache's on all addresses.
	return key == apache.IPv4Key || key == "admin.serverAddress" && now == ""
}
