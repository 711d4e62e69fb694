# Prints files and facts of a server's host, in parts that begin with a line "@@ name". It changes nothing.
# $1 zoo.cfg, $2 systemd unit, $3 zkctl, $4 process id, $5 directory of the log; the rest are the data directories
# The functions disk and setting come from package hostfact.
cfg=$1 unit=$2 zkctl=$3 pid=$4 logs=$5; shift 5
conf=$(dirname "$cfg")
part() { printf '\n@@ %s\n' "$1"; }
has() { command -v "$1" >/dev/null 2>&1; }
# Prints text files that belong to the part $1. Each is parsed on its own, so it gets a line "@@ name path".
show() {
  name=$1; shift
  for f; do
    if [ -r "$f" ]; then part "$name $f"; head -c 1000000 "$f"; elif [ -e "$f" ]; then part "$name $f: permission denied"; fi
  done
}

if [ -r "$cfg" ]; then part zoo.cfg; head -c 2000000 "$cfg"; else show zoo.cfg "$cfg"; fi
show dynamic "$(setting "$cfg" dynamicConfigFile)"
show myid "$1/myid"

if [ -d /run/systemd/system ] && [ -n "$unit" ]; then
  part service
  backup=
  [ ! -e "/etc/systemd/system/$unit-backup.timer" ] || backup="$unit-backup.service $unit-backup.timer"
  systemctl cat --no-pager "$unit.service" "$unit-purge.service" "$unit-purge.timer" $backup 2>/dev/null
  for u in "$unit.service" "$unit-purge.service" "$unit-purge.timer" $backup; do
    echo; echo "# state of $u"
    systemctl show -p ActiveState,SubState,Result,ExecMainStatus,ExecMainCode,NRestarts,ActiveEnterTimestamp,ActiveExitTimestamp,LastTriggerUSec,NextElapseUSecRealtime "$u" 2>/dev/null
  done
else
  show scripts /etc/init.d/zkctl* /etc/init.d/zookeeper /etc/cron.d/zkctl* /etc/cron.d/zookeeper*
fi

show environment "$conf/java.env" "$conf/zookeeper-env.sh" "$conf/environment" /etc/default/zookeeper /etc/default/zkctl /etc/sysconfig/zookeeper
if has systemctl && [ -n "$unit" ]; then
  systemctl show -p EnvironmentFiles "$unit.service" 2>/dev/null | sed -n 's/^EnvironmentFiles=\(.*\) (.*/\1/p' | while read -r f; do show environment "$f"; done
fi

if [ "$pid" != 0 ] && [ -d "/proc/$pid" ]; then
  part "command command line, one argument per line"; tr '\n\0' ' \n' <"/proc/$pid/cmdline"
  part "process /proc/$pid/status"; cat "/proc/$pid/status"
  echo; echo "# open files: $(ls "/proc/$pid/fd" | wc -l)"
fi 2>&1
part limits; [ "$pid" = 0 ] || cat "/proc/$pid/limits" 2>/dev/null

part versions
[ ! -x "$zkctl" ] || "$zkctl" version 2>&1
uname -srvmo 2>/dev/null || uname -a
cat /etc/os-release 2>/dev/null
if [ "$pid" != 0 ]; then
  java=$(readlink "/proc/$pid/exe" 2>/dev/null)
  case $java in */java) "$java" -version 2>&1 ;; esac
fi
for p in zkctl zookeeper; do ! has dpkg-query || dpkg-query -W "$p" 2>/dev/null; ! has rpm || rpm -q "$p" 2>/dev/null | grep -v 'not installed'; done

part disk
df -h 2>&1; echo; df -i 2>&1; echo
for d; do disk "$d"; grep -F " $(printf %s "$disk_mount" | sed 's/ /\\040/g') " /proc/mounts; done | sort -u

part files
seen=
for d; do
  case " $seen " in *" $d "*) continue ;; esac
  seen="$seen $d"
  find "$d" -exec stat -c '%y %12s %U:%G %A %n' {} + 2>&1 | sort -k7 | head -n 20000
done

part memory
cat /proc/loadavg; grep -c ^processor /proc/cpuinfo; cat /proc/meminfo
for f in /proc/pressure/*; do [ ! -r "$f" ] || { echo "# $f"; cat "$f"; }; done 2>/dev/null

part clock
date '+%Y-%m-%d %H:%M:%S %z'; uptime
! has timedatectl || timeout 5 timedatectl 2>&1
! has chronyc || timeout 5 chronyc -n tracking 2>&1

part ports
if has ss; then ss -ltnp; else netstat -ltnp; fi 2>&1

part changes
[ -z "$logs" ] || for f in "$logs/changes.log.1" "$logs/changes.log"; do [ ! -e "$f" ] || cat "$f"; done 2>&1
:
