#!/usr/bin/env bash
# Installs the Debian packages that the integration tier needs, and fails if it cannot.
# It starts no service, and leaves none enabled that was not before.
set -u
packages=(
  # end to end: hosts in network namespaces with sshd, systemd and cron
  iproute2 openssh-server openssh-client sudo systemd systemd-container cron util-linux e2fsprogs iputils-ping procps
  dbus-daemon:dbus libpam-systemd nftables mmdebstrap
  # real clients and Apache ZooKeeper beside ours
  javac:default-jdk-headless zookeeper libzookeeper-java python3-kazoo python3-pure-sasl libzookeeper-mt-dev gcc:gcc libc6-dev
  libcurator-recipes-java libcurator-discovery-java
  # a process manager that runs Apache's server
  supervisord:supervisor
  # Apache's releases, and applications
  mvn:maven
  # Kerberos; the tests start a KDC of their own
  krb5-kdc krb5-admin-server krb5-user python3-kerberos
  # logins with other shells, and with one-time codes for sudo
  csh tcsh libpam-google-authenticator
  # hosts with other tools; the package replaces none of this machine's
  busybox
  # encrypted keys
  openssl:openssl
  # backups in pipes
  age:age rclone:rclone
  # the alert rules
  promtool:prometheus
  # the web page
  chromium
  # completions, and the live view in a terminal
  zsh:zsh fish:fish tmux:tmux
  # the fixture in docs/automate.md
  python3-pytest
  # the manual pages
  groff:groff-base
)
[ "${ZKCTL_TEST_TIER:-}" != all ] || packages+=(clickhouse-server patroni postgresql ufw libpam0g-dev monit runit daemontools jq:jq ansible-core puppet-agent) # applications, a firewall, the build of sudo-rs, supervisors, automation
[ "${ZKCTL_TEST_TIER:-}" != all ] || packages+=(podman runc iptables bsdtar:libarchive-tools) # the container image, the rpm
[ $# -eq 0 ] || packages=("$@") # those of one target alone
# A name like javac:default-jdk-headless asks for a command first.
missing=()
for p in "${packages[@]}"; do
  case $p in *:*) command -v "${p%%:*}" >/dev/null && continue; p=${p##*:} ;; esac
  dpkg-query -W -f '${Status}' "$p" 2>/dev/null | grep -q 'ok installed' || missing+=("$p")
done
[ ${#missing[@]} -eq 0 ] && exit 0
if ! command -v apt-get >/dev/null || [ "$(id -u)" -ne 0 ]; then
  echo "test-deps: these packages are missing: ${missing[*]}" >&2
  echo "test-deps: run this target as root on Debian, or run make test, which needs none of them" >&2
  exit 1
fi

enabled() { # the links that start services at boot
  find /etc/systemd/system/*.{wants,requires} /etc/rc[2-5S].d/S* -type l 2>/dev/null | sort
}

policy=/usr/sbin/policy-rc.d
before=$(enabled)
log=$(mktemp)
restore() {
  local link
  comm -13 <(echo "$before") <(enabled) | while read -r link; do
    case $link in # as update-rc.d and systemctl disable a service; upgrades of the package keep that
    /etc/rc*) mv "$link" "${link/.d\/S/.d/K}" ;;
    *) rm "$link" ;;
    esac
  done
  rm -f "$policy" "$log"
  [ ! -e "$policy.test-deps" ] || mv "$policy.test-deps" "$policy"
}
[ ! -e "$policy" ] || mv -n "$policy" "$policy.test-deps" || exit
trap restore EXIT
printf '#!/bin/sh\nexit 101\n' >"$policy" && chmod 755 "$policy" || exit # forbids the first start

echo "test-deps: installing ${missing[*]}"
export DEBIAN_FRONTEND=noninteractive
apt=(apt-get -q -o Acquire::Retries=3 -o DPkg::Lock::Timeout=300)
# The update fails if any source fails, also one that has none of these packages.
if ! { "${apt[@]}" update; "${apt[@]}" install -y --no-install-recommends "${missing[@]}"; } >"$log" 2>&1 </dev/null; then
  tail -n 40 "$log" >&2
  echo "test-deps: apt-get failed; correct the error above and run make test-deps again" >&2
  exit 1
fi
