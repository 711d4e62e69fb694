package hostfact

// Addresses defines the function addresses, which prints those of the host $1: from /etc/hosts if the name is there, and else
// from the resolver. That is the order in which a server resolves. The function fails if it cannot ask the resolver.
const Addresses = `addresses() (
  case $1 in *:*) echo "$1"; exit ;; *[!0-9.]*) ;; *) echo "$1"; exit ;; esac
  a=$(awk -v n="$1" '{sub(/#.*/, ""); for (i = 2; i <= NF; i++) if (tolower($i) == tolower(n)) {print $1; next}}' /etc/hosts 2>/dev/null)
  if [ -z "$a" ]; then
    command -v getent >/dev/null || exit 1
    a=$(getent --no-addrconfig ahosts "$1" 2>/dev/null) || a=$(getent ahosts "$1")
  fi
  echo "$a" | awk 'NF && !seen[$1]++ {print $1}'
)
`

// Route defines the function route_to. It prints the address from which the host connects to the address $1, "none" if it has
// no route, and nothing if that is unknown.
const Route = `route_to() {
  PATH=$PATH:/usr/sbin:/sbin LC_ALL=C ip route get "$1" 2>&1 | sed -n 's/^unreachable .*/none/p; s/.*RTNETLINK answers.*/none/p; s/.* src \([^ ]*\).*/\1/p'
}
`
