package mount

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/fs/kept"
	"github.com/wakefs/wakefs/mount/device"
	"github.com/wakefs/wakefs/mount/keeper"
)

// Keeper is what makes one mount outlive its process: the connection to `wakefs keep`, and the
// memory that it passes on. Its methods are for the goroutine that starts or stops the process.
type Keeper struct {
	keeping   device.Keeping
	log       *slog.Logger
	dir       string    // the mount point of this process, or ""
	dialed    time.Time // the previous process had exited by then
	inherited string    // the mount point of that process, or "" if there is none to resume
	mounted   bool      // it was still mounted when this process started
	dead      bool      // that mount has ended, and waits at dir for this process to replace it
}

// DialKeeper connects to the keeper of the mount at dir, an absolute path. While that mount is
// paused, any use of dir blocks.
func DialKeeper(ctx context.Context, socket, dir string, log *slog.Logger) (*Keeper, error) {
	link, left, err := keeper.Dial(ctx, socket, log)
	if err != nil {
		return nil, err
	}
	k := &Keeper{keeping: device.Keeping{Link: link}, log: log, dir: dir, dialed: time.Now()}
	if left == nil {
		k.keeping.Memory, err = kept.New()
	} else {
		err = k.inherit(left, dir)
	}
	if err != nil {
		link.Close()
		return nil, err
	}
	return k, nil
}

// greetingWait is how long EndPaused waits. A keeper that another process uses never responds.
const greetingWait = 2 * time.Second

// EndPaused ends the mount that a keeper holds, for a process that has no mount. Its programs would
// otherwise wait for a server that does not come. Such a process needs no keeper, so its
// absence is no error.
func EndPaused(ctx context.Context, socket string, log *slog.Logger) {
	if _, err := os.Stat(socket); err != nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, greetingWait)
	defer cancel()
	link, left, err := keeper.Dial(ctx, socket, log)
	if err != nil {
		log.Debug("cannot ask the keeper for a paused mount", "err", err)
		return
	}
	k := &Keeper{keeping: device.Keeping{Link: link}, log: log}
	defer k.Close()
	if left == nil {
		return
	}
	log.Warn("the settings have no mount point any more, so the paused mount ends", "dir", left.Dir)
	k.inherited = left.Dir
	k.reportLoss(left.Memory)
	_ = unix.Close(left.Memory) // the mount needs it no longer
	k.drop()
}

func (k *Keeper) inherit(left *keeper.Inheritance, dir string) (err error) {
	k.inherited, k.mounted = left.Dir, !isUnmounted(left.Dir)
	k.keeping.Restrictions = restrictionsAt(left.Dir) // a fresh mount must not undo a remount
	if k.keeping.Memory, err = kept.Open(left.Memory); err != nil {
		k.reportUnknownLoss(err)
		return k.Abandon(err)
	}
	if left.Dir != dir {
		return k.Abandon(fmt.Errorf("the mount point is now %s", dir))
	}
	return nil
}

// Memory returns the kept memory.
func (k *Keeper) Memory() *kept.Memory { return k.keeping.Memory }

// Inherited reports whether the mount of a previous process is to be resumed, or has been. k may be
// nil.
func (k *Keeper) Inherited() bool { return k != nil && k.inherited != "" }

// HoldsMount reports whether there is an inherited mount that programs can still reach. k may be
// nil.
func (k *Keeper) HoldsMount() bool { return k.Inherited() && k.mounted }

// Abandon ends the inherited mount, and replaces its memory with an empty one.
func (k *Keeper) Abandon(why error) (err error) {
	if k.Memory() != nil {
		k.reportLoss(k.Memory().FD())
		err = k.Memory().Close()
	}
	k.endInherited(why)
	fresh, failed := kept.New()
	k.keeping.Memory = fresh
	return errors.Join(err, failed)
}

func (k *Keeper) endInherited(why error) {
	k.log.Warn("cannot resume the paused mount, so it is mounted afresh; restart the programs that were using it",
		"dir", k.inherited, "err", why)
	k.drop()
}

// drop ends the inherited mount. At this process's mount point it stays as a dead one, whose errors
// keep programs from writing to the bare directory.
func (k *Keeper) drop() {
	k.keeping.Link.Drop()
	k.dead = k.dir != "" && isSameMount(k.inherited, k.dir)
	if !k.dead {
		k.detach(k.inherited)
	}
	k.inherited = ""
}

func (k *Keeper) detach(dir string) {
	if err := Detach(dir); err != nil {
		k.log.Warn("cannot remove the previous mount", "err", err)
	}
}

// reportLoss logs the writes that end with the inherited mount. memory is a descriptor of its kept
// memory. close and fsync have acknowledged none of them.
func (k *Keeper) reportLoss(memory int) {
	files, err := unstoredIn(memory)
	if err != nil {
		k.reportUnknownLoss(err)
		return
	}
	for _, ino := range slices.Sorted(maps.Keys(files)) {
		k.log.Error("dropped the writes to a file that the previous server had not synced; "+
			"`find MOUNT -inum INO` names the file", "dir", k.inherited, "ino", ino, "bytes", files[ino])
	}
}

func (k *Keeper) reportUnknownLoss(why error) {
	k.log.Error("dropped any writes that the previous server had not synced; their files are unknown",
		"dir", k.inherited, "err", why)
}

// unstoredIn reads a kept memory from its start, whatever this process has taken from it.
func unstoredIn(memory int) (map[fs.Ino]int64, error) {
	fd, err := unix.FcntlInt(uintptr(memory), unix.F_DUPFD_CLOEXEC, 0)
	if err != nil {
		return nil, os.NewSyscallError("dup", err)
	}
	m, err := kept.Open(fd)
	if err != nil {
		return nil, err
	}
	files, err := client.UnstoredWrites(m)
	return files, errors.Join(err, m.Close())
}

// Close lets the keeper admit the next process. After Mount.Pause, the process must exit instead.
func (k *Keeper) Close() {
	if k.dead { // the start has failed
		k.detach(k.dir)
	}
	k.keeping.Link.Close()
}
