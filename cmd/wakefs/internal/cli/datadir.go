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

// People mistype the data directory by a folder: the one above the right one is no data directory, and `up` would begin a new file system there.

// dataBelow is a data directory in a folder that is none itself; empty: there is none, or the folder is one.
func dataBelow(dir string) string {
	if _, err := os.Stat(filepath.Join(dir, "node.json")); err == nil {
		return ""
	}
	list, _ := os.ReadDir(dir) // who may not read it is told so elsewhere
	for _, e := range list {
		below := filepath.Join(dir, e.Name())
		if _, err := os.Stat(filepath.Join(below, "node.json")); err == nil {
			return below
		}
	}
	return ""
}

// checkData refuses to begin a file system in the folder above another one's data directory, and tells a user whose node root has run once, as by
// a sudo too many, how to get it back.
func checkData(dir string) error {
	if me := os.Geteuid(); me != 0 && ownerOf(dir) == me && ownerOf(filepath.Join(dir, "node.json")) == 0 {
		return fmt.Errorf("root has run a node on %s, and files in it are root's since: `sudo chown -R %d %s`, and the same for disks elsewhere", dir, me, dir)
	}
	if below := dataBelow(dir); below != "" {
		return usagef("--data %s is no data directory, but %s is one: give that, or for a new file system an empty folder", dir, below)
	}
	return nil
}

// ownerOf is the number of a file's owner; -1: there is no such file.
func ownerOf(path string) int {
	var st unix.Stat_t
	if unix.Stat(path, &st) != nil {
		return -1
	}
	return int(st.Uid)
}

// howToStart says how the node of a data directory is started, on which none runs.
func howToStart(dir string) string {
	if below := dataBelow(dir); below != "" {
		return fmt.Sprintf("did you mean --data %s?", below)
	}
	if _, err := os.Stat("/run/systemd/system"); err == nil && os.Getenv("WAKEFS_CONFIG") == "" && abs(dir) == serviceData() {
		return "`systemctl start wakefs` starts it, `journalctl -u wakefs` says why it ended"
	}
	return fmt.Sprintf("start one with `wakefs up --data %s`, or name another with --data", dir)
}

// lookForData is how often a node looks whether its data directory is still there.
const lookForData = 5 * time.Second

// missData tells the log when somebody has deleted the data directory of a running node, which goes on with the files that it has open until it ends.
func missData(ctx context.Context, dir string, log *slog.Logger) {
	for fs.Sleep(ctx, lookForData) == nil {
		if _, err := os.Stat(filepath.Join(dir, "node.json")); errors.Is(err, iofs.ErrNotExist) {
			log.Error("the data directory was deleted: its metadata, and what is written from now on, are lost when this node ends. "+
				"Copy the files out of its mount before you stop it", "data", dir)
			return
		}
	}
}
