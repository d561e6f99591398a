package cli

import (
	"bytes"
	"errors"
	"fmt"
	"os/exec"

	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/mountpoint"
	"github.com/wakefs/wakefs/mount"
)

func newUmount() *cobra.Command {
	var lazy bool
	cmd := &cobra.Command{
		Use:   "umount DIR",
		Short: "Unmount, and end the node or the mount that serves DIR",
		Long: `Unmount DIR, where a node (wakefs up) or another mount of its file system (wakefs mount) serves it. That
process stores what was written and ends, as by ^C, which is waited for without --lazy. It also takes away
what a killed one has left.`,
		Args: args(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, a []string) error {
			ended, err := mountpoint.ServerOf(a[0])
			if err != nil {
				return err
			}
			defer ended.Close()
			if err := umount(a[0], lazy); err != nil || lazy {
				return err
			}
			return ended.Wait(cmd.Context())
		},
	}
	cmd.Flags().BoolVarP(&lazy, "lazy", "l", false, "also if it is in use: it is gone at once, and ends when nobody uses it any more")
	return cmd
}

func umount(dir string, lazy bool) error {
	at, err := mount.At(dir)
	if err != nil {
		return err
	}
	if at == "" {
		return fmt.Errorf("nothing of wakefs is mounted at %s; see `findmnt -t fuse.wakefs`", dir)
	}
	how, user := 0, "-u"
	if lazy {
		how, user = unix.MNT_DETACH, "-uz"
	}
	err = unix.Unmount(at, how|unix.UMOUNT_NOFOLLOW)
	if errors.Is(err, unix.EPERM) { // users may only by the program that lets them do it with their own
		var out []byte
		if out, err = exec.Command("fusermount3", user, "--", at).CombinedOutput(); err != nil {
			err = fmt.Errorf("%w: %s", err, bytes.TrimSpace(out))
			if bytes.Contains(out, []byte("busy")) {
				err = unix.EBUSY
			}
		}
	}
	if errors.Is(err, unix.EBUSY) {
		return fmt.Errorf("%s is in use: `fuser -vm %s` says by whom, `wakefs umount --lazy %s` does not wait for them", dir, dir, dir)
	}
	return err
}
