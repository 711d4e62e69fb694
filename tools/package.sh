#!/usr/bin/env bash
# Makes an archive for each system and architecture, a deb, an rpm and an image for Linux,
# and SHA256SUMS. The same source and the same Go give the same bytes, in whatever
# folder.
#
# make package calls it with VERSION, LDFLAGS, PGO, SYSTEMS, ARCHS, DIST, and
# SOURCE_DATE_EPOCH, which is the time of every file.
set -euo pipefail
cd "$(dirname "$0")/.."
export LC_ALL=C TZ=UTC CGO_ENABLED=0 SOURCE_DATE_EPOCH
umask 022
stage=$(mktemp -d)
trap 'rm -rf "$stage"' EXIT

# As packages sort their versions: 1.0~dev before 1.0~rc1 before 1.0, and builds
# between releases by the time of their commit.
time=$(date -d "@$SOURCE_DATE_EPOCH" +%Y%m%d%H%M%S)
version=$(sed -E "s/^v//; s/-dev/-dev.$time/; s/-/~/; s/-/./g" <<<"$VERSION")
[[ $version =~ ^[0-9]+\. ]] || { echo "package: VERSION=$VERSION has no number; write it like v0.4.0" >&2; exit 1; }

build() { # SYSTEM ARCH: the program
  [ -e "$stage/$1-$2/zkctl" ] ||
    GOOS=$1 GOARCH=$2 go build -trimpath -buildvcs=false -pgo="$PGO" -ldflags "$LDFLAGS" -o "$stage/$1-$2/zkctl" ./cmd/zkctl
}

# What is the same for all architectures; the program itself writes most of it.
here=$(go env GOHOSTARCH)
build linux "$here"
zkctl=$stage/linux-$here/zkctl
share=$stage/share
mkdir -p "$share"/{man/man1,bash-completion/completions,zsh/site-functions,fish/vendor_completions.d,doc/zkctl/inventory}
"$zkctl" man "$share/man/man1"
gzip -9n "$share"/man/man1/*
"$zkctl" completion bash >"$share/bash-completion/completions/zkctl"
"$zkctl" completion zsh >"$share/zsh/site-functions/_zkctl"
"$zkctl" completion fish >"$share/fish/vendor_completions.d/zkctl.fish"
cp -R README.md CHANGELOG.md SECURITY.md CONTRIBUTING.md LICENSE docs "$share/doc/zkctl"
# The packages contain no source code, so links to it become plain text.
sed -Ei 's#\[([^]]+)\]\(\.\./\.\./(cmd|internal|pkg|templates|test|tools)/[^)]*\)#\1#g' "$share"/doc/zkctl/docs/dev/*.md
cp inventory/*.yaml "$share/doc/zkctl/inventory"
ln -s LICENSE "$share/doc/zkctl/copyright" # where Debian looks for it
platforms=()
for system in linux $SYSTEMS; do # every archive has programs for Linux
  for arch in $ARCHS; do platforms+=("$system/$arch"); done
done
tools/licenses.sh "$share/licenses/zkctl" "${platforms[@]}"

stamp() { # TREE: the time of its files
  find "$1" -exec touch -h -d "@$SOURCE_DATE_EPOCH" {} +
}

wrap() { # FORMAT: the tree of this architecture as one package
  TREE=$tree ARCH=$arch PACKAGE_VERSION=$version \
    go tool -modfile=tools/nfpm/go.mod nfpm package -f tools/nfpm.yaml -p "$1" -t "$DIST" >/dev/null
}

archive() { # the tree, with the programs that install needs for Linux hosts (pkg/install/internal/spec/binary.go)
  local other
  for other in $ARCHS; do
    [ "linux-$other" != "$system-$arch" ] || continue
    build linux "$other"
    install -D "$stage/linux-$other/zkctl" "$tree/libexec/zkctl/zkctl-linux-$other"
  done
  chmod -R u=rwX,go=rX "$tree"
  stamp "$tree"
  tar -C "$stage" --sort=name --owner=0 --group=0 --numeric-owner --format=gnu -c "${tree##*/}" |
    gzip -n >"$DIST/${tree##*/}.tar.gz"
}

mkdir -p "$DIST"
DIST=$(cd "$DIST" && pwd)
rm -f "$DIST"/zkctl[-_]* "$DIST/SHA256SUMS"
for system in $SYSTEMS; do
  for arch in $ARCHS; do
    build "$system" "$arch"
    tree=$stage/zkctl-$version-$system-$arch
    mkdir -p "$tree/bin"
    cp "$stage/$system-$arch/zkctl" "$tree/bin"
    cp -R "$share" "$tree"
    archive
    [ "$system" = linux ] || continue
    rm -rf "$tree/libexec" # a package has one architecture
    stamp "$tree"
    wrap rpm
    mv "$tree"/share/zsh/{site-functions,vendor-completions} # where Debian's zsh looks
    stamp "$tree/share/zsh"
    wrap deb
    tools/image.sh "$tree/bin/zkctl" "$share/licenses/zkctl" "$arch" "$VERSION" >"$DIST/zkctl-$version-image-$arch.tar"
  done
done
cd "$DIST"
sha256sum zkctl* >SHA256SUMS
cat SHA256SUMS
