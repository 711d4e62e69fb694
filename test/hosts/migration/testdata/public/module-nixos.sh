# After services/misc/zookeeper.nix in NixOS/nixpkgs: zoo.cfg and the unit are links into a read-only store, and each boot
# resets the owner and mode of the data. The host is not NixOS, so /etc/systemd/system is writable. The hashes are shorter.
store=/nix/store
home=$store/a1b2c3d4-zookeeper-3.8.8
conf=$store/f5g6h7i8-zookeeper-conf
prepare=$store/j9k0l1m2-unit-script-zookeeper-pre-start/bin/zookeeper-pre-start
service=$store/n3p4q5r6-unit-zookeeper.service/zookeeper.service
jars $home/lib
lines $store/s7v8w9x0-zoo.cfg/zoo.cfg dataDir=/var/lib/zookeeper autopurge.purgeInterval=1 $usual
mkdir $conf
ln -s $store/s7v8w9x0-zoo.cfg/zoo.cfg $conf
program $prepare 'echo 0 >/var/lib/zookeeper/myid' 'mkdir -p /var/lib/zookeeper/version-2'
lines $service '[Unit]' After=network.target '[Service]' User=zookeeper ExecStartPre=$prepare "ExecStart=/usr/bin/java $FLAGS \\" \
	"  -cp \"$home/lib/*:$conf\" '-Dcom.sun.management.jmxremote' '-Dcom.sun.management.jmxremote.local.only=true' \\" \
	'  -Dzookeeper.datadir.autocreate=false -Djava.net.preferIPv4Stack=true \' "  org.apache.zookeeper.server.quorum.QuorumPeerMain $conf/zoo.cfg"
chmod -R a-w $store
account zookeeper /var/lib/zookeeper
lines /etc/tmpfiles.d/00-nixos.conf "d '/var/lib/zookeeper' 0700 zookeeper - - -" "Z '/var/lib/zookeeper' 0700 zookeeper - - -"
systemd-tmpfiles --create /etc/tmpfiles.d/00-nixos.conf
unit /etc/systemd/system/nix-store.service Type=oneshot RemainAfterExit=yes "ExecStart=/bin/mount -o bind,ro $store $store"
ln -s $service /etc/systemd/system
ln -s ../zookeeper.service /etc/systemd/system/multi-user.target.wants
systemctl daemon-reload
systemctl start zookeeper
