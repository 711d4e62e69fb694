#!/usr/bin/env bash
# Copies the licences and notices of Go and of each module that zkctl links to a directory:
#   tools/licenses.sh DIR SYSTEM/ARCH...
# It fails if a package has no licence.
set -euo pipefail
shopt -s nullglob nocaseglob
to=$1
shift

copy() { # FROM NAME: the files of one directory; sets licensed if a licence is among them
  local file
  for file in "$1"/{licen[sc]e,copying,notice,patents}*; do
    [[ -f $file && $file != *.go ]] || continue
    install -D -m 644 "$file" "$to/$2/${file##*/}"
    case ${file##*/} in [LlCc]*) licensed=1 ;; esac
  done
}

require() { # WHAT
  [ -n "$licensed" ] || { echo "licenses: $1 has no licence file, so it may not be shipped: replace it" >&2; exit 1; }
}

licensed=
copy "$(go env GOROOT)" go
# Distributions move Go's licence elsewhere. The Go Authors' modules in its source have the same text and patent grant.
[ -n "$licensed" ] || copy "$(go env GOROOT)/src/vendor/golang.org/x/crypto" go
require "the installation of Go in $(go env GOROOT)"
for platform; do
  GOOS=${platform%/*} GOARCH=${platform#*/} go list -buildvcs=false -deps \
    -f '{{with .Module}}{{if not .Main}}{{.Path}} {{.Version}} {{$.ImportPath}} {{.Dir}}{{end}}{{end}}' ./cmd/zkctl
done | sort -u | while read -r module version package root; do
  licensed='' below=${package#"$module"}
  while :; do # code that a module took from elsewhere has its licence beside it
    copy "$root$below" "$module@$version$below"
    [ -n "$below" ] || break
    below=${below%/*}
  done
  require "$package"
done
