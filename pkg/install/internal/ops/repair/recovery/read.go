package recovery

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"path"
	"slices"
	"strconv"
	"time"

	"github.com/zkctl/zkctl/internal/epoch"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/host/datadir"
	"github.com/zkctl/zkctl/pkg/install/internal/host/driver"
	"github.com/zkctl/zkctl/pkg/install/internal/host/hostfile"
	"github.com/zkctl/zkctl/pkg/install/safety"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

// SourceMark is a file that the source has until the others have set their data aside. Meanwhile it has another history than
// they, and the file tells the next run that this is no conflict.
func SourceMark(v inventory.Server) string { return path.Join(v.Paths.DataDir, ".zkctl.source") }

// Read adds the epoch of a server's history, and with readLogs its end. The server has the paths that it uses, and files in them.
func Read(ctx context.Context, z driver.Zkctl, files datadir.Files, to *Survivor, readLogs bool) error {
	v := z.Server
	current, err := datadir.ReadEpoch(ctx, z.Host.Conn, v, datadir.CurrentEpochFile)
	if err != nil {
		return err
	}
	rejoins, err := hostfile.Stat(ctx, z.Host.Conn, path.Join(v.Paths.DataDir, "version-2", datadir.RejoinFile))
	if err != nil {
		return err
	}
	if rejoins != nil && current == 0 { // it was started empty, and has not copied the data yet
		to.Data, to.Zxid = safety.None, 0
		return nil
	}
	mark, err := hostfile.Stat(ctx, z.Host.Conn, SourceMark(v))
	if err != nil {
		return err
	}
	to.Chosen = mark != nil
	to.Epoch = max(current, epoch.Of(files.Zxid))
	if !readLogs || files.Snapshots != nil { // there is no log
		return nil
	}
	return readLogEnd(ctx, z, to)
}

// hexZxid is a zxid in the JSON output of zkctl.
type hexZxid int64

func (z *hexZxid) UnmarshalText(text []byte) error {
	n, err := strconv.ParseInt(string(text), 0, 64)
	*z = hexZxid(n)
	return err
}

// logReport is the output of zkctl txnlog verify.
type logReport struct {
	Files []struct {
		File string  `json:"file"`
		Last hexZxid `json:"last"`
	} `json:"files"`
	Findings []struct {
		Grade string `json:"grade"`
		File  string `json:"file"`
		What  string `json:"what"`
	} `json:"findings"`
}

// readLogEnd finds the last transaction of a server, and damage that keeps the server from reading its logs.
func readLogEnd(ctx context.Context, z driver.Zkctl, to *Survivor) error {
	v := z.Server
	var report logReport
	if err := readJSON(ctx, z, &report, append([]string{"txnlog", "verify", "--no-digests", "-o", "json"}, datadir.Of(v)...)...); err != nil {
		return z.Failed("read the transaction log of", err)
	}
	files, err := datadir.List(ctx, z.Host.Conn, []string{v.Paths.DataDir})
	if err != nil {
		return err
	}
	var needed []string // the logs that a start reads
	lastFile := ""
	to.Zxid = files.NewestZxid
	for _, f := range report.Files {
		if _, first, _ := datadir.ParseName(path.Base(f.File)); first <= files.NewestZxid+1 {
			needed = nil
		}
		needed = append(needed, f.File)
		if f.Last != 0 && int64(f.Last) >= to.Zxid {
			to.Zxid, lastFile = int64(f.Last), f.File
		}
	}
	for _, f := range report.Findings {
		if f.Grade == "damage" && to.Damage == "" && slices.Contains(needed, f.File) {
			to.Damage = f.File + ": " + f.What
		}
	}
	var last struct {
		Time time.Time `json:"time"`
	}
	if lastFile != "" && readJSON(ctx, z, &last, "txnlog", "dump", "-o", "json", "--from", fmt.Sprintf("%#x", to.Zxid), lastFile) == nil {
		to.LastWrite = last.Time // it is only shown, so an error does not matter
	}
	return nil
}

// readJSON decodes the output of a command of the host's zkctl that changes nothing. The exit status of such a command
// also reports damage, so it counts only if there is no output.
func readJSON[T any](ctx context.Context, z driver.Zkctl, to *T, args ...string) error {
	res, err := z.Host.Conn.Run(ctx, transport.Command{Argv: z.Host.As(z.Server, append([]string{z.Server.Paths.Binary}, args...)), Dir: "/",
		Reads: true, Patience: time.Hour}) // it may read all the data
	if decodeErr := json.Unmarshal(res.Stdout, to); decodeErr != nil {
		return cmp.Or(err, decodeErr)
	}
	return nil
}
