package node

import (
	"context"
	"io"
	"log/slog"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/backup"
	"github.com/wakefs/wakefs/meta"
)

// DefaultSnapshotEvery is the default of Config.SnapshotEvery.
const DefaultSnapshotEvery = meta.DefaultSnapshotEvery

// DefaultKeepDeleted is the default of Config.KeepDeleted: the age of the oldest of the three
// copies of the metadata on a disk.
const DefaultKeepDeleted = 3 * backup.CopyInterval

// HeldAdvice tells the operator what the first start after a restore stops.
const HeldAdvice = backup.HeldAdvice

// Restore rebuilds the metadata of a stopped node and writes a report to out. It reads the backup
// in file ("-" for in), or the newest copy on the disks if file is empty. lost is the number of
// the node's disks that are gone for good.
func Restore(cfg *Config, lost int, file string, in io.Reader, out io.Writer) error {
	l, slots, _, err := cfg.findSlots()
	if err != nil {
		return err
	}
	return backup.Restore(cfg.Data, l, slots, lost, file, in, out)
}

// Recover makes the stopped node in data the only voter, after the quorum is lost for good. Unless
// sure is set, it only explains the consequences.
func Recover(ctx context.Context, data string, sure bool, out io.Writer, log *slog.Logger) error {
	return backup.Recover(ctx, data, sure, out, log)
}
