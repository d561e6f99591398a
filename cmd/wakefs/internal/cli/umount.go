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
		Short: "Unmount DIR and stop the node or mount that serves it",
		Long: `Unmount DIR. The process that serves it (wakefs up or wakefs mount) flushes its writes and
exits, as on ^C; without --lazy the command waits for that. Copies of the mount in other mount
namespaces, such as those of containers, then stop working. It also clears the stale mount of a
killed process.`,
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
			err = ended.Wait(cmd.Context())
			if errors.Is(err, mountpoint.ErrStillMounted) {
				fmt.Fprintf(cmd.ErrOrStderr(), "%s is unmounted, but %v\n", a[0], err)
				return nil
			}
			return err
		},
	}
	cmd.Flags().BoolVarP(&lazy, "lazy", "l", false,
		"detach it even if it is in use; the process exits when the last user is done")
	return cmd
}

func umount(dir string, lazy bool) error {
	at, err := mount.At(dir)
	if err != nil {
		return err
	}
	if at == "" {
		return fmt.Errorf("wakefs is not mounted at %s; see `findmnt -t fuse.wakefs`", dir)
	}
	how, user := 0, "-u"
	if lazy {
		how, user = unix.MNT_DETACH, "-uz"
	}
	err = unix.Unmount(at, how|unix.UMOUNT_NOFOLLOW)
	if errors.Is(err, unix.EPERM) { // ordinary users unmount through fusermount3
		var out []byte
		if out, err = exec.Command("fusermount3", user, "--", at).CombinedOutput(); err != nil {
			err = fmt.Errorf("%w: %s", err, bytes.TrimSpace(out))
			if bytes.Contains(out, []byte("busy")) {
				err = unix.EBUSY
			}
		}
	}
	if errors.Is(err, unix.EBUSY) {
		return fmt.Errorf("%s is in use: `fuser -vm %s` shows by whom, `wakefs umount --lazy %s` does not wait for them",
			dir, dir, dir)
	}
	return err
}
