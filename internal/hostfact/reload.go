package hostfact

import (
	"slices"
	"strings"
)

// UnitUnchanged defines the function unit_unchanged, which takes a unit and options of systemctl. It succeeds if it is certain that
// no file of the unit has been written, added or removed since systemd last loaded its units.
const UnitUnchanged = `unit_unchanged() (
  unit=$1; shift
  since=$(systemctl "$@" show --timestamp=us+utc -P UnitsLoadTimestamp 2>/dev/null) || exit
  [ -n "$since" ] || since=$(systemctl "$@" show --timestamp=us+utc -P UnitsLoadStartTimestamp) # no reload since the boot
  loaded=$(echo $(systemctl "$@" show -P FragmentPath,DropInPaths -- "$unit"))
  dirs=$(systemctl "$@" show -P UnitPath)
  [ -n "$since" ] && [ -n "$loaded" ] && [ -n "$dirs" ] || exit
  files=$loaded names="$unit ${unit##*.}" stem=${unit%.*}
  while [ "$stem" != "${stem%-*}" ]; do stem=${stem%-*}; names="$names $stem-.${unit##*.}"; done
  for dir in $dirs; do
    [ ! -e "$dir/$unit" ] || files="$files $dir/$unit"
    for name in $names; do
      for file in "$dir/$name.d"/*.conf; do
        [ ! -e "$file" ] || files="$files $file"
        case "$loaded " in *"/${file##*/} "*) ;; *) [ ! -s "$file" ] || exit ;; esac # a moved directory has old files
      done
    done
  done
  newer=$(find $files -prune -newerct "$since" 2>&1 && find -L $files -prune -newerct "$since" 2>&1) && [ -z "$newer" ]
)
`

// ReloadIsForOthers reports whether a unit that shows NeedDaemonReload=yes is loaded as its files say. From systemd 255 on, all
// units show that after any unit was enabled, disabled or masked without a reload, even units that do not exist. output runs
// a program on the host, and options are for systemctl.
func ReloadIsForOthers(output func(argv ...string) string, unit string, options ...string) bool {
	other := output(slices.Concat([]string{"systemctl"}, options, []string{"show", "-p", "NeedDaemonReload", "no-such-unit.service"})...)
	if !strings.Contains(other, "NeedDaemonReload=yes") {
		return false
	}
	script := []string{"/bin/sh", "-c", UnitUnchanged + `unit_unchanged "$@" && echo unchanged`, "look for changed files of a unit", unit}
	return output(append(script, options...)...) == "unchanged\n"
}
