package cli

import (
	"context"
	"errors"
	"fmt"
	iofs "io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs"
)

// A common mistake is to pass the parent of the data directory, where `up` would create a new file
// system.

// dataBelow returns a data directory directly below dir. It returns "" if there is none, or if dir
// is a data directory itself.
func dataBelow(dir string) string {
	if _, err := os.Stat(filepath.Join(dir, "node.json")); err == nil {
		return ""
	}
	list, _ := os.ReadDir(dir) // a permission error is reported elsewhere
	for _, e := range list {
		below := filepath.Join(dir, e.Name())
		if _, err := os.Stat(filepath.Join(below, "node.json")); err == nil {
			return below
		}
	}
	return ""
}

// checkData refuses to create a file system in the parent of another data directory. It also
// explains how to recover a user's data directory after root has run a node on it by mistake.
func checkData(dir string) error {
	if me := os.Geteuid(); me != 0 && ownerOf(dir) == me && ownerOf(filepath.Join(dir, "node.json")) == 0 {
		return fmt.Errorf("root has run a node on %s, and now owns files in it: run `sudo chown -R %d %s`, and likewise for disks elsewhere", dir, me, dir)
	}
	if below := dataBelow(dir); below != "" {
		return usagef("--data %s is not a data directory, but %s is: use that, or an empty directory for a new file system",
			dir, below)
	}
	return nil
}

// ownerOf returns the UID of a file's owner, or -1 if the file does not exist.
func ownerOf(path string) int {
	var st unix.Stat_t
	if unix.Stat(path, &st) != nil {
		return -1
	}
	return int(st.Uid)
}

// howToStart explains how to start a node on the data directory.
func howToStart(dir string) string {
	if below := dataBelow(dir); below != "" {
		return fmt.Sprintf("did you mean --data %s?", below)
	}
	if _, err := os.Stat("/run/systemd/system"); err == nil && os.Getenv("WAKEFS_CONFIG") == "" &&
		abs(dir) == serviceData() {
		return "`systemctl start wakefs` starts it, `journalctl -u wakefs` shows why it exited"
	}
	if _, err := os.Stat(filepath.Join(dir, "node.json")); err == nil {
		return fmt.Sprintf("start it with `wakefs up --data %s` and its other flags, or name another with --data", dir)
	}
	return fmt.Sprintf("start one with `wakefs up --data %s`, or name another with --data", dir)
}

// dataCheckInterval is how often a node checks that its data directory still exists.
const dataCheckInterval = 5 * time.Second

// watchDataDir logs an error if the data directory of a running node is deleted. The node keeps
// working on its open files until it exits.
func watchDataDir(ctx context.Context, dir string, log *slog.Logger) {
	for fs.Sleep(ctx, dataCheckInterval) == nil {
		if _, err := os.Stat(filepath.Join(dir, "node.json")); errors.Is(err, iofs.ErrNotExist) {
			log.Error("the data directory was deleted: its metadata and all new writes will be lost when this node exits. "+
				"Copy the files out of its mount before you stop it", "data", dir)
			return
		}
	}
}
