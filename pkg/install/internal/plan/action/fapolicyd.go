package action

import (
	"context"

	"github.com/zkctl/zkctl/pkg/install/internal/gather"
	"github.com/zkctl/zkctl/pkg/install/internal/host/driver"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

// TrustScript writes the entries of the programs in its arguments to [gather.TrustFile], and drops those of files that are gone.
// The daemon reads the file in the background, so the script waits for the new entries.
const TrustScript = gather.FapolicydFunctions + `listens || exit 0
exec 9<"${list%/*}"; ! command -v flock >/dev/null || flock -w 120 9 || exit # each server of a host may get a copy at once
new=$(for program; do [ ! -f "$program" ] || entry "$program"; done)
old=$(cat "$list" 2>/dev/null)
all=$(printf '%s\n' "$new" "$old" | while read -r line; do [ ! -f "${line% * *}" ] || echo "$line"; done |
  awk '{file = $0; sub(/ [^ ]+ [^ ]+$/, "", file)} !seen[file]++')
[ -n "$new" ] || [ "$all" != "$old" ] || exit 0
if [ -z "$all" ]; then rm -f "$list"; else
  tmp=${list%/*/*}/.zkctl.$$ # fapolicyd reads every file in trust.d
  echo "$all" >"$tmp" && chmod 644 "$tmp" && sync "$tmp" && mv -f "$tmp" "$list"
fi || exit
runs || exit 0
fapolicyd-cli --update >&2 || exit
[ -z "$new" ] || echo "$new" | while read -r line; do
  tries=0
  until trusted "$line"; do
    [ $((tries += 1)) -le 60 ] || { echo "fapolicyd has not read the entry of ${line% * *}" >&2; exit 1; }
    sleep 1
  done
done`

// Trust lets fapolicyd trust programs as they are now, and forget those of zkctl that are gone. It does nothing if the host has no
// fapolicyd that [gather.Fapolicyd.Listens].
func Trust(programs ...string) Action {
	return func(ctx context.Context, m *gather.Machine) error { return trust(ctx, m.On(), programs...) }
}

func trust(ctx context.Context, h driver.Host, programs ...string) error {
	if h.Facts.Tools[gather.FapolicydTool] == "" {
		return nil
	}
	cmd := transport.Command{Argv: transport.Script("update the trust of fapolicyd", TrustScript, programs...)} // it may wait for minutes
	if _, err := h.Conn.Run(ctx, cmd); err != nil {
		return &problem.Problem{Op: "update " + gather.TrustFile + " on", On: h.Conn.Name(), Err: driver.LastWords(err), Do: "look there at journalctl -u fapolicyd"}
	}
	return nil
}
