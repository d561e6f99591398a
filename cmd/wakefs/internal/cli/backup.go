package cli

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/fs/node"
)

func newBackup() *cobra.Command {
	return &cobra.Command{
		Use:   "backup FILE",
		Short: "Write the metadata to a file",
		Long: `Write the metadata of a running node to a file, or to standard output (-): names, attributes,
small files, functions and their queued events. The data of larger files stays on the disks, and
secrets stay in the data directory. ` + "`wakefs restore FILE`" + ` restores it.`,
		Example: "  wakefs backup /mnt/usb/wakefs-metadata\n  wakefs backup - | zstd | ssh host 'cat > wakefs-metadata.zst'",
		Args:    args(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, a []string) error {
			if a[0] == "-" {
				return backupTo(cmd.Context(), cmd.OutOrStdout())
			}
			return backupFile(cmd.Context(), a[0])
		},
	}
}

// backupTo streams the node's metadata to w.
func backupTo(ctx context.Context, w io.Writer) error {
	node, err := dial()
	if err != nil {
		return err
	}
	defer node.Close()
	if err := node.Stream(ctx, "backup", nil, func(part []byte) error { _, err := w.Write(part); return err }); err != nil {
		return explainUnavailable(err)
	}
	return nil
}

// backupFile writes a backup and replaces the named file only once it is complete.
func backupFile(ctx context.Context, name string) error {
	if st, err := os.Stat(name); err == nil && st.IsDir() {
		return usagef("%s is a directory: give a file, such as %s", name, filepath.Join(name, "wakefs-metadata"))
	}
	dir, err := disk.OpenReal(filepath.Dir(name))
	if err != nil {
		return err
	}
	defer dir.Close() // what was written is synced
	base := filepath.Base(name)
	f, err := disk.NewFile(dir, base+".tmp")
	if err != nil {
		return err
	}
	err = errors.Join(backupTo(ctx, io.NewOffsetWriter(f, 0)), f.Sync(), f.Close())
	if err != nil {
		return errors.Join(err, dir.Remove(base+".tmp"))
	}
	return errors.Join(dir.Rename(base+".tmp", base), dir.SyncDir("."))
}

func newRestore() *cobra.Command {
	var cfg node.Config
	var lost int
	cmd := &cobra.Command{
		Use:   "restore [FILE]",
		Short: "Restore lost metadata from the data disks or from a backup",
		Long: `Restore lost metadata into a data directory that has none, from FILE (- is standard input) or
from the newest copy on the data disks. The node must be stopped. Give all of its disks; the command
names any that are missing, and reports what has changed since the copy was made.`,
		Example: "  wakefs restore --data /srv/wakefs --disk /disk1 --disk /disk2 --disk /disk3",
		Args:    args(cobra.MaximumNArgs(1)),
		RunE: func(cmd *cobra.Command, a []string) error {
			cfg.Data = dataDir
			file := ""
			if len(a) > 0 {
				file = a[0]
			}
			return node.Restore(&cfg, lost, file, cmd.InOrStdin(), cmd.OutOrStdout())
		},
	}
	cmd.Flags().StringArrayVar(&cfg.Disk, "disk", nil,
		"a folder that the node used as a disk; repeat it (default: as the data directory says)")
	cmd.Flags().IntVar(&lost, "lost", 0, "how many of the node's disks are permanently lost")
	cmd.Flags().IntVar(&cfg.Disks, "disks", 3, "how many folders of the data directory are disks")
	return cmd
}

func newRecover() *cobra.Command {
	var sure bool
	cmd := &cobra.Command{
		Use:   "recover",
		Short: "Continue from this node's metadata after a quorum is permanently lost",
		Long: `Continue from this node's metadata after a majority of the voters is permanently lost. The node
must be stopped. Without --yes, the command shows how old the metadata is and changes nothing.`,
		Args: args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return node.Recover(cmd.Context(), dataDir, sure, cmd.OutOrStdout(), slog.New(slog.DiscardHandler))
		},
	}
	cmd.Flags().BoolVar(&sure, "yes", false, "perform the recovery")
	return cmd
}
