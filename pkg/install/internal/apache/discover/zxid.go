package discover

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/binary"
	"io"

	"github.com/zkctl/zkctl/pkg/install/transport"
)

const (
	// NewestLogScript prints the newest log in the directory $1, compressed.
	NewestLogScript = `cd "$1" && f=$(ls | grep -E '^log\.[0-9a-f]+$' | while read -r n; do printf '%16s %s\n' "${n#log.}" "$n"; done | sort | tail -n 1) && gzip -1c "${f##* }" | head -c ` + maxLogText
	// maxLogText limits how much of the compressed log is read. If the log is longer, the result is only a lower bound.
	maxLogText = "16777216"
)

// LastZxid returns the zxid of the last transaction in the newest log of a directory on the host.
func LastZxid(ctx context.Context, h transport.Host, dir string) (int64, error) {
	res, err := h.Run(ctx, transport.Command{Argv: transport.Script("read the newest transaction log", NewestLogScript, dir), Reads: true})
	if err != nil {
		return 0, err
	}
	log, err := gzip.NewReader(bytes.NewReader(res.Stdout))
	if err != nil {
		return 0, err
	}
	return lastZxidOfLog(log), nil
}

// lastZxidOfLog returns the zxid of the last complete transaction in a log. The log has a header of 16 bytes. For each
// transaction follow a checksum (8 bytes), a length (4), that many bytes, which start with session (8), cxid (4) and
// zxid (8), and one more byte.
func lastZxidOfLog(log io.Reader) int64 {
	const before, header, maxLength = 12, 20, 1 << 30
	if _, err := io.CopyN(io.Discard, log, 16); err != nil {
		return 0
	}
	var last int64
	head := make([]byte, before+header)
	for {
		if _, err := io.ReadFull(log, head); err != nil {
			return last
		}
		length := int64(binary.BigEndian.Uint32(head[8:]))
		if length < header || length > maxLength {
			return last
		}
		if _, err := io.CopyN(io.Discard, log, length-header+1); err != nil {
			return last
		}
		last = int64(binary.BigEndian.Uint64(head[before+12:]))
	}
}
