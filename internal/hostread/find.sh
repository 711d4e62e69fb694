# Finds the files, the unit and the process of a server, for all sections. It prints nothing. Place.variables has its input.
# It sets data and logs from zoo.cfg, servers, pid, loaded and state of the unit, purge, script of Apache, and "$@" to the data directories.
part() { printf '\n@@ %s %s %s\n' "$mark" "$section" "$1"; }
has() { command -v "$1" >/dev/null 2>&1; }
# Prints the value that zoo.cfg has for a key.
key() { sed -n "s/^[[:space:]]*$1[[:space:]]*[=:][[:space:]]*//p" "$cfg" 2>/dev/null | tr -d '\r' | sed 's/[[:space:]]*$//' | tail -n 1; }
# Prints text files, each as a part with its path.
show() {
  for f; do
    if [ -r "$f" ]; then part "$f"; head -c 2000000 "$f"; elif [ -e "$f" ]; then part "$f: permission denied"; fi
  done
}
# Prints why a unit has failed, in the words of zkctl or of systemd.
last_error() {
  ! systemctl -q is-failed "$1" 2>/dev/null || journal -u "$1" -n 12 -o cat 2>/dev/null | grep -E '^zkctl: |Failed (at step|to [^s]|to set)' | tail -n 1 | sed 's/^zkctl: //; s/^/Error=/'
}
# Prints the id of the server's process: its command line has zoo.cfg, or it has the id $1.
process() (
  set -f; expected=$1
  for p in $servers; do
    p=${p%/cmdline}
    [ "$p/root" -ef / ] || continue
    set -- $(tr '\0' ' ' <"$p/cmdline")
    case " $* " in *" $cfg "*) ;; *) [ "$p" = "/proc/$expected" ] || continue ;; esac
    case " $* " in *" "org[.]apache[.]zookeeper[.]server[.]*) ;; *) [ "$2" = server ] || continue ;; esac
    echo "${p#/proc/}"
  done 2>/dev/null | tail -n 1
)

certain=$adopted$exact # nothing is guessed then
servers=$(servers)

# Without an inventory, the files that an installation left say where the log and the unit are.
if [ -z "$log$certain" ]; then
  log=$(sed -n 's/^ *"changes": "\(.*\)\/changes.log".*/\1/p' "$(dirname "$cfg")/zkctl.json" 2>/dev/null)/zookeeper.log
fi
if [ -z "$unit$certain" ]; then
  unit=$(grep -ls -e "^ExecStart=.*start-foregroun[d].*$cfg" /etc/systemd/system/*.service | head -n 1)
  unit=${unit##*/} unit=${unit%.service}
fi
purge=${adopted:-$unit-purge}

# A host without zkctl may have Apache's server, with its files elsewhere.
other=
if [ ! -x "$zkctl" ] && [ -z "$certain" ]; then
  other=zookeeper
  [ -e "$log" ] || log=$(ls -t /var/log/zookeeper/*.log /var/log/zookeeper/*.out /opt/zookeeper/logs/*.out 2>/dev/null | head -n 1)
  [ -e "$cfg" ] || for f in $(for p in $servers; do tr '\0' '\n' <"$p" | grep '[.]cfg$' | tail -n 1; done 2>/dev/null) \
    /etc/zookeeper/conf/zoo.cfg /etc/zookeeper/zoo.cfg /opt/zookeeper/conf/zoo.cfg; do
    grep -qsE "^[[:space:]]*(clientPort|secureClientPort)[[:space:]]*[=:][[:space:]]*$port[[:space:]]*$" "$f" && cfg=$f && break
  done
fi

# Apache's script is where its unit or its process has it, or else in the usual places.
script=
if [ -n "$adopted" ] || { [ -n "$other" ] && [ -s "$cfg" ]; }; then
  for f in $(sed -n 's/^ExecStart=[^/]*\(.*zkServer[.]sh\).*/\1/p' /etc/systemd/system/zookeeper*.service /lib/systemd/system/zookeeper*.service 2>/dev/null) \
    $(for p in $servers; do tr '\0:' '\n\n' <"$p" | sed -n 's/^\(.*=\)*\(.*\/bin\)\/[.][.]\/.*/\2\/zkServer.sh/p' | head -n 1; done 2>/dev/null) \
    $(command -v zkServer.sh) /opt/zookeeper/bin/zkServer.sh /opt/*zookeeper*/bin/zkServer.sh /usr/share/zookeeper/bin/zkServer.sh; do
    [ -x "$f" ] && script=$f && break
  done
fi

data=$(key dataDir) logs=$(key dataLogDir) dynamic=$(key dynamicConfigFile)
[ -n "$exact" ] || [ -z "$data" ] || set -- "$data" ${logs:+"$logs"}
pidfile=$(head -n 1 "$data/zookeeper_server.pid" 2>/dev/null | tr -d '[:space:]')

loaded= state=
[ ! -d /run/systemd/system ] || for u in "$unit" $other; do
  [ -n "$u" ] || continue
  state=$(TZ=UTC systemctl show -p LoadState,ActiveState,Result,MainPID,ExecMainPID,ExecMainStatus,NRestarts,ActiveExitTimestamp,DropInPaths,SourcePath "$u.service" 2>/dev/null)
  # systemd generates a unit for zkctl's init script, but zkctl starts that server without it.
  [ -n "$adopted" ] || [ "$u" != "$unit" ] || case $state in *SourcePath=/*) state=; break ;; esac
  case $state in *LoadState=loaded*) loaded=$u; break ;; *) state= ;; esac
done

matched=
if [ -z "$exact" ]; then
  [ -n "$adopted" ] && [ -z "$pid" ] || matched=$(process "${pid:-$pidfile}")
  pid=${matched:-$(echo "$state" | sed -n 's/^MainPID=\([1-9][0-9]*\)$/\1/p')}
fi
