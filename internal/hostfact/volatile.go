package hostfact

import (
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/internal/lists"
)

// Storage defines the function storage, which prints the input of [Volatile] for a server's dataDir $1, dataLogDir $2 and
// backup.dir $3. Each may be empty, or may not exist yet.
const Storage = `leads_to() (
  p=$1 rest= n=0
  while [ ! -e "$p" ] && [ $n -lt 100 ]; do
    n=$((n+1))
    if to=$(readlink "${p%/}"); then
      case $to in /*) p=$to ;; *) p=$(dirname "$p")/$to ;; esac
    else
      rest=/$(basename "$p")$rest p=$(dirname "$p")
    fi
  done
  printf '%s%s\n' "$(readlink -f "$p")" "$rest"
)
storage() {
  for storage_key in dataDir dataLogDir backup.dir; do
    case $1 in /*) printf '%s\t%s\t%s\n' "$storage_key" "$1" "$(leads_to "$1")" ;; esac
    shift
  done
  for storage_dir in /tmp /var/tmp /run /dev/shm; do
    printf 'temporary\t%s\t%s\n' $storage_dir "$(leads_to $storage_dir)"
  done
  cat /proc/self/mountinfo
  sed -n 's/.*,upperdir=\([^,]*\).*/\1/p' /proc/self/mountinfo | while read -r storage_dir; do
    [ ! -d "$storage_dir" ] || printf 'upper\t%s\t\n' "$storage_dir"
  done
} 2>/dev/null
`

// StorageScript runs the function storage.
const StorageScript = Storage + `storage "$@"`

// A Loss says which directories of a server will lose their files, and how to move them.
type Loss struct{ What, Remedy string }

// Volatile returns the directories in the output of the function storage whose files do not last. apache says whether
// the server is Apache ZooKeeper's. If there are keys in only, the other directories are left out.
func Volatile(out string, apache bool, only ...string) []Loss {
	s := parseStorage(out)
	s.dirs = lists.Filter(s.dirs, func(d directory) bool { return len(only) == 0 || slices.Contains(only, d.key) })
	var names, keys lists.Groups
	for i, d := range s.dirs {
		why := s.whyVolatile(d.real)
		if why == "" || d.key == "dataLogDir" && i > 0 && d.path == s.dirs[0].path {
			continue
		}
		name := d.key + " " + d.path
		if d.real != path.Clean(d.path) {
			name += " (really " + d.real + ")"
		}
		names.Add(name, why)
		keys.Add(d.key, why)
	}
	return lists.Map(names.Keys, func(why string) Loss {
		dirs := names.Values[why]
		return Loss{What: humanize.List(dirs) + humanize.Plural(len(dirs), " is ", " are ") + why, Remedy: howToMove(keys.Values[why], apache)}
	})
}

func howToMove(keys []string, apache bool) string {
	var steps []string
	data := lists.Filter(keys, func(key string) bool { return key != "backup.dir" })
	switch list := humanize.List(data); {
	case data == nil:
	case apache:
		steps = append(steps, "one server at a time: stop it, move the files to a disk, set "+list+" in its zoo.cfg and under apache in the inventory, and start it")
	default:
		steps = append(steps, "choose a disk for "+list+" under paths in the inventory; zkctl install then moves the data")
	}
	if len(data) < len(keys) {
		steps = append(steps, "choose a disk for backup.dir in the inventory, run zkctl install, and move the present backups there")
	}
	return strings.Join(steps, "; ")
}

// storage is the output of the function of that name.
type storage struct {
	dirs, temporary []directory
	uppers          []string // the upper layers of overlays; those in another mount namespace are missing
	mounts          []mount
}

// A directory has the path that was asked for, and the one without symbolic links.
type directory struct{ key, path, real string }

// A mount is a line of /proc/self/mountinfo. It shows the directory root of a device at point.
type mount struct{ device, root, point, kind, source, upper string }

var (
	mountLine    = regexp.MustCompile(`^\d+ \d+ (\S+) (\S+) (\S+) .*?- (\S+) (\S*) (?:.*,upperdir=([^,]*))?`)
	memoryDevice = regexp.MustCompile(`^/dev/z?ram\d`)
)

func parseStorage(out string) (s storage) {
	unescape := strings.NewReplacer(`\040`, " ", `\011`, "\t", `\134`, `\`).Replace
	for line := range strings.SplitSeq(out, "\n") {
		f := strings.Split(line, "\t")
		switch m := mountLine.FindStringSubmatch(line); {
		case m != nil:
			s.mounts = append(s.mounts, mount{m[1], unescape(m[2]), unescape(m[3]), m[4], m[5], m[6]})
		case len(f) != 3:
		case f[0] == "upper":
			s.uppers = append(s.uppers, f[1])
		case f[0] == "temporary":
			s.temporary = append(s.temporary, directory{f[0], f[1], path.Clean(f[2])})
		default:
			s.dirs = append(s.dirs, directory{f[0], f[1], path.Clean(f[2])})
		}
	}
	return s
}

// whyVolatile says where a directory is and what deletes its files. It returns "" if they last.
func (s storage) whyVolatile(dir string) string {
	on, inside := s.locate(dir)
	if kind := s.inMemory(on); kind != "" {
		return fmt.Sprintf("in memory (%s at %s): a reboot deletes the data", kind, on.point)
	}
	for _, t := range s.temporary {
		if m, top := s.locate(t.real); m.device != on.device || !below(inside, top) {
			continue
		}
		if t.path == "/var/tmp" {
			return "below /var/tmp: the cleaner of temporary files deletes the data, often after 30 days"
		}
		return "below " + t.path + ": a reboot or the cleaner of temporary files deletes the data"
	}
	return ""
}

// locate returns the mount that has a directory, and the path within its file system. That path is the same through all
// bind mounts.
func (s storage) locate(dir string) (on mount, inside string) {
	for _, m := range s.mounts {
		if below(dir, m.point) && len(m.point) >= len(on.point) {
			on = m
		}
	}
	return on, path.Join("/", on.root, strings.TrimPrefix(dir, on.point))
}

// inMemory returns the kind of a file system that is in memory, or "".
func (s storage) inMemory(m mount) string {
	over := ""
	if slices.Contains(s.uppers, m.upper) {
		m, _ = s.locate(m.upper)
		over = "an overlay on "
	}
	switch {
	case slices.Contains([]string{"tmpfs", "ramfs", "devtmpfs", "rootfs", "hugetlbfs"}, m.kind):
		return over + m.kind
	case memoryDevice.MatchString(m.source):
		return over + m.source
	}
	return ""
}

// below reports whether dir is top, or is in it.
func below(dir, top string) bool {
	return strings.HasPrefix(dir+"/", strings.TrimSuffix(top, "/")+"/")
}
