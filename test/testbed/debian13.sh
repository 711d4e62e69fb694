# Builds the root of a Debian 13 host from the machine's own Debian sources, and prints its path.
# $1 is the cache folder. $2 stands for the version of this script.
set -euo pipefail
installed() { dpkg-query -W -f '${db:Status-Status} ${Package}\n' "$@" 2>/dev/null | sed -n 's/^installed //p' || :; }

# What a server has, and what cases run on hosts.
packages=(
  systemd-sysv dbus libpam-systemd openssh-server sudo cron adduser login netbase procps iproute2 iputils-ping nftables
  e2fsprogs openssl curl perl python3 busybox tcsh krb5-user supervisor vim-tiny
  default-jre-headless $(installed libzookeeper-java zookeeper | sed "s,$,/$(. /etc/os-release && echo "$VERSION_CODENAME"),")
  # The machine has these only with the tier all.
  $(installed ufw monit runit daemontools ansible-core puppet-agent)
)
root=$1/$(echo "$2 ${packages[*]}" | sha256sum | cut -c 1-16)
echo "$root"
[ ! -d "$root" ] || exit 0

mkdir -p "$1"
exec >&2 9>"$1/lock"
flock 9
[ ! -d "$root" ] || exit 0 # another process has built it meanwhile
work=$1/unfinished
rm -rf --one-file-system "$work"
mkdir "$work"

sources() { apt-get indextargets --format "deb \$(REPO_URI) $1 main" 'Created-By: Packages' 'Label: Debian' 'Component: main'; }
[ -n "$(sources trixie)" ] || apt-get -q update || : # it fails if any source fails, also one that is not Debian's
apt-config dump Acquire::http Acquire::https Acquire::Check-Date Acquire::Check-Valid-Until >"$work/apt.conf" # a proxy, for example
# Apache ZooKeeper is of the machine's release, so that it is the same on all hosts. A server needs none of these dependencies.
for unused in default-jre junit4 libjetty9-extra-java libnetty-tcnative-java; do
  printf '%s\n' "Package: $unused" 'Status: install ok installed' 'Version: 99:0' 'Architecture: all' 'Maintainer: -' 'Description: -' ''
done >"$work/status"
{ sources trixie; sources '$(RELEASE)'; } | grep -v -e -updates -e -backports | sort -u >"$work/sources.list"
# It is built in memory, where dpkg's fsync costs nothing. The mounts and the processes end with the namespaces.
mkdir "$work/memory"
unshare --mount --pid --fork --kill-child --mount-proc \
  sh -ec 'mount -t tmpfs tmpfs "$0/memory"; "$@"; cp -a "$0/memory/root" "$0/root"' "$work" \
  mmdebstrap --mode=root --variant=apt --include="${packages[*]}" --aptopt="$work/apt.conf" --aptopt='Acquire::Retries "3"' \
  --dpkgopt='path-exclude=/usr/share/'{doc,info,locale,man}/'*' --dpkgopt='path-include=/usr/share/man/man[1-8]' \
  --essential-hook="cat '$work/status' >>\"\$1/var/lib/dpkg/status\"" trixie "$work/memory/root" "$work/sources.list" </dev/null
rm "$work"/root/etc/{apt/apt.conf.d,dpkg/dpkg.cfg.d}/99mmdebstrap
sync -f "$work"
mv -T "$work/root" "$root"
rm -r "$work"
