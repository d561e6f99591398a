package cli

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/wakefs/wakefs/fs/disk"
)

func newBackup() *cobra.Command {
	return &cobra.Command{
		Use:   "backup FILE",
		Short: "Write the metadata to a file",
		Long: `Write the metadata of a running node to a file, or to standard output (-): names, attributes,
small files, functions and their queued events. The data of larger files stays on the disks, and
secrets stay in the data directory. ` + "`wakefs restore FILE`" + ` restores it.`,
		Example: `  wakefs backup /mnt/usb/wakefs-metadata
  wakefs backup - | zstd | ssh host 'cat > wakefs-metadata.zst'`,
		Args: args(cobra.ExactArgs(1)),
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
	node, err := dial(ctx, "backup")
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
