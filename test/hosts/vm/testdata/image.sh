#!/usr/bin/env bash
# Builds the guest from the packages of this machine's Debian release, into the directory $1.
# Run it under unshare --mount.
#
#   kernel, initramfs/   Debian's kernel; busybox, and the modules in the order in which they are loaded
#   root.img             a hardened server, with Apache ZooKeeper installed and not enabled
#   host_key.pub, versions
set -euo pipefail
export PATH=$PATH:/usr/sbin
out=$(mktemp -d "$1.XXXXXX")
root=$out/root
trap 'rm -rf --one-file-system "$out"' EXIT

apt-get -q update >/dev/null || : # it fails if any source fails, also one that is not Debian's
apt-config dump Acquire::http Acquire::https >"$out/apt.conf" # a proxy, for example
apt-get indextargets --format 'deb $(REPO_URI) $(RELEASE) $(COMPONENT)' 'Created-By: Packages' 'Origin: Debian' |
  INITRD=No mmdebstrap --variant=apt --dpkgopt=force-unsafe-io --aptopt="$out/apt.conf" \
    --include=linux-image-cloud-amd64,busybox-static,systemd-sysv,dbus,openssh-server,sudo,cron,iproute2,netbase,procps \
    --include=selinux-policy-default,policycoreutils-python-utils,auditd,firewalld,fapolicyd,zookeeperd \
    "$(. /etc/os-release && echo "$VERSION_CODENAME")" "$root" -

mount -t proc proc "$root/proc" # setfiles needs it
chroot "$root" bash -euo pipefail <<'END'
echo guest >/etc/hostname
printf '127.0.0.1 localhost\n10.77.0.100 guest\n' >/etc/hosts
: >/etc/resolv.conf
echo 0123456789abcdef0123456789abcdef >/etc/machine-id
useradd --create-home --password '*' plain
for user in root plain; do
  home=$(eval echo ~$user)
  install -d -m 700 -o $user "$home/.ssh"
  install -m 600 -o $user /dev/null "$home/.ssh/authorized_keys" # filled at boot, so that it has its label
done
update-rc.d zookeeper disable
# These only cost time.
systemctl mask systemd-udevd.service systemd-udevd-{control,kernel}.socket systemd-udev-trigger.service getty.target \
  {apt-daily,apt-daily-upgrade,dpkg-db-backup,e2scrub_all,fstrim}.timer e2scrub_reap.service
find /usr/lib/firewalld/{services,zones} -name '*.xml' -regextype egrep ! -regex '.*/(ssh|dhcpv6-client|public|block|drop|trusted)\.xml' -delete

# Debian's fapolicyd comes without usable rules or trust. These are the default rules of its makers, as RHEL has them.
# The list takes the place of the database of rpm.
cp /usr/share/fapolicyd/sample-rules/{10,20,21,30,40,41,42,70,72,90,95}-*.rules /etc/fapolicyd/rules.d/
sed -i 's/^trust = .*/trust = file/; s/^integrity = .*/integrity = size/' /etc/fapolicyd/fapolicyd.conf
find /usr /etc -type f \( -perm /111 -o -regex '.*\.\(so[.0-9]*\|pyc?\|jar\|pm\)' \) ! -name '* *' -printf '%p %s\n' >/tmp/sizes
cut -d' ' -f1 /tmp/sizes | xargs sha256sum | cut -d' ' -f1 | paste -d' ' /tmp/sizes - >/etc/fapolicyd/trust.d/debian
rm /tmp/sizes
chown -R root:fapolicyd /etc/fapolicyd
chmod 750 /etc/fapolicyd

# Debian's policy does not let fapolicyd watch file systems, nor firewalld answer root.
cat >/tmp/local.cil <<CIL
(allow initrc_t file_type (dir (watch_mount watch_with_perm)))
(allow firewalld_t unconfined_t (dbus (send_msg)))
(typepermissive firewalld_t)
CIL
semodule --noreload --install /tmp/local.cil
rm /tmp/local.cil
sed -i 's/^SELINUX=.*/SELINUX=enforcing/' /etc/selinux/config
rm -f /.autorelabel
setfiles -F -m -e /proc /etc/selinux/default/contexts/files/file_contexts /
END
umount "$root/proc"

mkdir "$out/initramfs"
cp "$root"/boot/vmlinuz-* "$out/kernel"
cp "$root/bin/busybox" "$out/initramfs/"
n=10
for module in $(chroot "$root" modprobe -S "$(ls "$root/lib/modules")" -a --show-depends virtio_pci virtio_blk virtio_net virtio_rng ext4 xfs |
  awk '$1 == "insmod" && !seen[$2]++ {print $2}'); do
  cp "$root$module" "$out/initramfs/$((n++)).ko"
done
cp "$root/etc/ssh/ssh_host_ed25519_key.pub" "$out/host_key.pub"
chroot "$root" dpkg-query -W linux-image-cloud-amd64 systemd selinux-policy-default firewalld fapolicyd zookeeperd >"$out/versions"
mke2fs -q -t ext4 -d "$root" "$out/root.img" 6G
rm -rf --one-file-system "$root" "$out/apt.conf"
mv -T "$out" "$1"
