// Package fileattr lets a file that replaces another keep its SELinux label, its ACL and its other extended attributes.
//
// The new file has its mode and owner already, and keeps them. It gets the ACL if they are those of the old file, or if
// everybody may read it. So an ACL never opens a file that is being made private.
package fileattr

import (
	"context"
	"os"
	"os/exec"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// Script defines two functions for /bin/sh. "relabel FILE" is [Relabel]. "replace NEW FILE" is [Keep] and an atomic rename,
// and relabels a file that replaces none. The cp of busybox copies no attributes, so there the ACL needs setfacl. Some
// versions of cp take the ACL for one of the other attributes, which an empty file shows. That of uutils lets everybody
// write to a read-only file while it sets attributes, so the mode comes last.
const Script = `relabel() { ! command -v restorecon >/dev/null || restorecon -F -- "$1" >/dev/null 2>&1; :; }
keep_attributes() {
  chmod -- u+w "$1"
  if [ $((0${2%% *} & 4)) != 0 ] || [ "${2% *}" = "$(stat -c '%a %u %g' -- "$3")" ]; then
    cp --attributes-only --preserve=xattr -- "$3" "$1"
    cp --attributes-only --preserve=mode -- "$3" "$1" || { acl=$(getfacl -- "$3") && echo "$acl" | setfacl --set-file=- -- "$1"; }
  elif cp --attributes-only --preserve=xattr -- "$3" "$1.acl"; then
    case $(ls -ld -- "$1.acl") in ??????????+*) ;; *) cp --attributes-only --preserve=xattr -- "$3" "$1" ;; esac
  fi
  rm -f -- "$1.acl"
  chcon --reference="$3" -- "$1"
}
replace() {
  labelled=
  if [ -f "$1" ] && [ -f "$2" ] && ! [ -L "$1" ] && ! [ -L "$2" ]; then
    meta=$(stat -c '%a %u %g %s' -- "$1") || return
    keep_attributes "$1" "$meta" "$2" >/dev/null 2>&1 && labelled=yes
    chmod -- "${meta%% *}" "$1" || return
    [ "$meta" = "$(stat -c '%a %u %g %s' -- "$1")" ] || { echo "cp has changed more than the attributes of $1" >&2; return 1; }
  fi
  mv -f -T -- "$1" "$2" || return
  [ -n "$labelled" ] || relabel "$2"
}
`

// maxSize is Linux's limit for the value of an attribute, and for the list of names.
const maxSize = 64 << 10

// Keep gives the file next the attributes of the file old, as far as this user and the file system allow. It reports
// whether both are regular files; otherwise it does nothing.
func Keep(old, next string) (replaces bool, err error) {
	was, errOld := os.Lstat(old)
	now, err := os.Lstat(next)
	if err != nil || errOld != nil || !was.Mode().IsRegular() || !now.Mode().IsRegular() {
		return false, err
	}
	if n, err := unix.Llistxattr(old, nil); err != nil || n == 0 {
		return true, nil
	}
	buf := make([]byte, maxSize)
	n, _ := unix.Llistxattr(old, buf)
	withACL := now.Mode()&0o004 != 0 || now.Mode() == was.Mode() && owner(now) == owner(was)
	for name := range strings.SplitSeq(string(buf[:max(n, 0)]), "\x00") {
		switch {
		case name == "security.ima", name == "security.evm": // they vouch for the old content
		case strings.HasPrefix(name, "system.") && !withACL:
		default:
			if n, err := unix.Lgetxattr(old, name, buf); err == nil {
				_ = unix.Lsetxattr(next, name, buf[:n], 0) // it may need a privilege
			}
		}
	}
	if after, err := os.Lstat(next); err != nil || after.Mode() == now.Mode() {
		return true, err
	}
	return true, os.Chmod(next, now.Mode()) // the ACL has set the old mode
}

func owner(info os.FileInfo) (ids [2]uint32) {
	if st, ok := info.Sys().(*syscall.Stat_t); ok {
		ids = [2]uint32{st.Uid, st.Gid}
	}
	return ids
}

// Relabel gives a file the SELinux label that the policy has for its path. A new file only has that of the directory in
// which it was created.
func Relabel(ctx context.Context, file string) {
	_ = exec.CommandContext(ctx, "restorecon", "-F", "--", file).Run() // most hosts have no SELinux
}
