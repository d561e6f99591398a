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

	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/datadir"
	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/fencing"
	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/fs/trust"
	"github.com/wakefs/wakefs/meta"
)

// Recover makes the stopped node in data the only voter, after the quorum is lost for good. Unless
// sure is set, it only explains the consequences.
func Recover(ctx context.Context, data string, sure bool, out io.Writer, log *slog.Logger) error {
	if !meta.Exists(datadir.MetaDir(data)) {
		return fmt.Errorf("%s has no metadata: use the data directory of a node that had a replica, or see `wakefs restore`",
			data)
	}
	l, err := datadir.Load(data)
	if err != nil {
		return err
	}
	dir, err := disk.OpenDir(data)
	if err != nil {
		return err
	}
	defer dir.Close() // everything is synced already
	lock, err := dir.Lock("lock")
	if err == nil {
		defer lock.Close()
	} else if sure {
		return fmt.Errorf("a node is running on %s: stop it first (%w)", data, err)
	}
	age := "The node is running. Stop it and repeat this command to see the age of its metadata."
	if lock != nil {
		if age, err = describeAge(data, log); err != nil {
			return err
		}
	}
	if !sure {
		fmt.Fprintf(out, `This makes the replica in %s the only voter. Use it only if a quorum of the
voters is lost for good:

  - acknowledged changes that had not reached this replica are lost, even if they were
    made on this node's mount
  - the replicas of all other nodes are fenced. Each node can rejoin with a new token,
    and keeps the data on its disks

%s

If several nodes are left, stop them all and run this command on each, without --yes.
Recover only the one with the highest term and, among those, the highest index.
If you are sure, add --yes; then start the node as usual. Nothing was changed.
`, data, age)
		return nil
	}
	own, others, err := trust.Addresses(dir, l.Node)
	if err != nil {
		return err
	}
	if err := fencing.CheckOthersStopped(ctx, l.System, others,
		func(string) string { return "just start this node as usual" }); err != nil {
		return err
	}
	if err := meta.Promote(meta.Options{Dir: datadir.MetaDir(data), Logger: log}); err != nil {
		return err
	}
	l.Alone, l.Rewound = true, true
	if err := errors.Join(newGeneration(dir), l.Save(dir)); err != nil {
		return fmt.Errorf("the recovery is incomplete: run it again (%w)", err)
	}
	fmt.Fprintf(out, `%s
%s is now the only voter. Start the node as usual. Then rejoin each other node
that still has its disks, with a token of its own (wakefs token add --role node):
  wakefs up --data DIR --disk DISK --join %s --token TOKEN
Only for nodes that will never return: wakefs node remove NAME --lost
`, age, data, cmp.Or(own, "HOST:PORT"))
	fmt.Fprint(out, HeldAdvice)
	return nil
}

// newGeneration fences the other nodes and the paused mounts. A node that has never issued a token
// stores no generation, so there the session key marks it.
func newGeneration(dir disk.FS) error {
	_, err := datadir.RenewSessionKey(dir)
	return errors.Join(err, trust.NewGeneration(dir))
}

// describeAge describes the last change in a stopped node's replica. A node that was excluded from
// the raft group, or unreachable, has missed everything since.
func describeAge(data string, log *slog.Logger) (string, error) {
	end, err := meta.ReadLogEnd(meta.Options{Dir: datadir.MetaDir(data), Logger: log})
	if err != nil {
		return "", err
	}
	age := "The age of this node's metadata is unknown: its log has no dated entry."
	if !end.Time.IsZero() {
		age = fmt.Sprintf("This node's latest change is from %s (%s).",
			stamp(end.Time), humanize.RelTime(end.Time, time.Now().Add(time.Second), "ago", "from now"))
	}
	return fmt.Sprintf("%s\nIts log ends at term %d, index %d.", age, end.Term, end.Index), nil
}
