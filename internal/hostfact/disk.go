package hostfact

import (
	"strconv"
	"strings"
)

// Disk defines two functions. disk finds the file system on which the path $1 is or would be created. It sets disk_mount,
// and disk_size and disk_free in KiB; they are empty if df fails. place also prints a line for [ParsePlace]. The names of
// devices and mount points may have spaces.
const Disk = `df_row() { LC_ALL=C df -P "$@" 2>/dev/null | sed -n '$s|.* \([0-9][0-9]*\)  *[0-9][0-9]*  *\(-*[0-9][0-9]*\)  *[-0-9%][0-9%]*  *\(/.*\)|\1 \2 \3|p'; }
disk() {
  disk_dir=$1; while [ ! -e "$disk_dir" ] && [ "$disk_dir" != / ] && [ "$disk_dir" != . ]; do disk_dir=$(dirname -- "$disk_dir"); done
  set -- "$(df_row -k "$disk_dir")"; set -- "$1" "${1#* }"
  disk_size=${1%% *} disk_free=${2%% *} disk_mount=${2#* }
}
place() {
  disk "$1"; set -- no "$(df_row -i "$disk_dir")"; [ -d "$disk_dir" ] && [ -w "$disk_dir" ] && set -- yes "$2"
  printf '%s\t%s\t%s\t%s\t%s\n' "$disk_dir" "$1" "$disk_mount" "$disk_size $disk_free" "${2%% /*}"
}
`

// PlaceScript prints a line for [ParsePlace] for each of its arguments.
const PlaceScript = Disk + `for f; do place "$f"; done`

// A Place describes where a path is, or would be created. It is the zero value if that is unknown.
type Place struct {
	Nearest      string // the existing directory at or above the path
	ReadOnly     bool   // for this user
	Mount        string // "" if df fails
	Size         int64  // of the file system, in bytes
	Free, Inodes int64  // bytes and inodes that are left; negative if df has no number
}

// ParsePlace parses a line of the function place.
func ParsePlace(line string) Place {
	f := strings.Split(strings.TrimSuffix(line, "\n"), "\t")
	if len(f) != 5 {
		return Place{}
	}
	size, free := amounts(f[3])
	_, inodes := amounts(f[4])
	return Place{Nearest: f[0], ReadOnly: f[1] != "yes", Mount: f[2], Size: size << 10, Free: free << 10, Inodes: inodes}
}

// amounts parses a total and what is left of it. A file system without a fixed total reports 0.
func amounts(text string) (total, left int64) {
	first, second, _ := strings.Cut(text, " ")
	total, _ = strconv.ParseInt(first, 10, 64)
	left, err := strconv.ParseInt(second, 10, 64)
	if total == 0 || err != nil {
		return 0, -1
	}
	return total, max(left, 0)
}
