package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/fs/node/internal/datadir"
	"github.com/wakefs/wakefs/fs/node/internal/fencing"
	"github.com/wakefs/wakefs/fs/trust"
	"github.com/wakefs/wakefs/meta"
)

// Recover makes the stopped node in data the only voter, after the quorum is lost for good. Unless
// sure is set, it only explains the consequences.
func Recover(ctx context.Context, data string, sure bool, out io.Writer, log *slog.Logger) error {
	if !meta.Exists(datadir.MetaDir(data)) {
		return fmt.Errorf("%s has no metadata: take the data directory of a node that had a part in it, or see `wakefs restore`", data)
	}
	l, err := datadir.Load(data)
	if err != nil {
		return err
	}
	dir, err := disk.OpenReal(data)
	if err != nil {
		return err
	}
	defer dir.Close() //nolint:errcheck // what was written is synced
	lock, err := dir.Lock("lock")
	if err == nil {
		defer lock.Close() //nolint:errcheck // the process ends
	} else if sure {
		return fmt.Errorf("a node runs on %s: stop it first (%w)", data, err)
	}
	age := "The node runs: stop it, and this command says how old its metadata is."
	if lock != nil {
		if age, err = describeAge(data, log); err != nil {
			return err
		}
	}
	if !sure {
		fmt.Fprintf(out, `This makes the metadata in %s the only one. It is for the day on which most
of the nodes that decide about it are lost for good:

  - whatever they acknowledged after this node last heard from them is lost
  - the metadata of all other nodes is given up. They come back with a token each, and with
    what is on their disks

%s

Of several nodes that are left, take the one with the newest metadata, and stop the others.
If you are sure, add --yes; then start the node as usual. Nothing was changed.
`, data, age)
		return nil
	}
	own, others, err := trust.Addresses(dir, l.Node)
	if err != nil {
		return err
	}
	if err := fencing.CheckOthersStopped(ctx, l.System, others, func(string) string { return "this node only has to be started, as always: wakefs up" }); err != nil {
		return err
	}
	if err := meta.Promote(meta.Options{Dir: datadir.MetaDir(data), Logger: log}); err != nil {
		return err
	}
	l.Alone = true
	if err := errors.Join(trust.Renew(dir), l.Save(dir)); err != nil {
		return fmt.Errorf("it is not finished: run it again (%w)", err)
	}
	fmt.Fprintf(out, `%s
%s decides alone now. Start the node as always. Then bring back each other one
whose disks are there, with a token of its own (wakefs token --role node):
  wakefs up --data DIR --disk DISK --join %s --token TOKEN
Only those that never come back: wakefs node remove NAME --lost
`, age, data, cmp.Or(own, "HOST:PORT"))
	return nil
}

// describeAge describes the last change in a stopped node's replica. A node that was excluded from
// the raft group, or unreachable, has missed everything since.
func describeAge(data string, log *slog.Logger) (string, error) {
	at, err := meta.LastChange(meta.Options{Dir: datadir.MetaDir(data), Logger: log})
	if err != nil || at.IsZero() {
		return "The age of this node's metadata is unknown: its log has no dated entry.", err
	}
	return fmt.Sprintf("The newest change that this node has is of %s (%s).",
		stamp(at), humanize.RelTime(at, time.Now().Add(time.Second), "ago", "from now")), nil
}
