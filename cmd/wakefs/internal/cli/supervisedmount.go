package cli

import (
	"bytes"
	"errors"
	"log/slog"
	"strings"
	"syscall"
	"time"

	"github.com/moby/sys/mountinfo"

	"github.com/wakefs/wakefs/mount"
)

// supervisedMount makes what mount(8) and umount(8) did hold across the restarts of `wakefs mount`.
// A server that cannot take a mount over mounts afresh, and knows nothing of ro or noexec.
//
// remember is called between servers, and Write while one runs.
type supervisedMount struct {
	dir   string
	log   *slog.Logger
	flags uintptr // the restrictions that the mount had when the last server exited
}

// remember notes the mount's restrictions. It returns false if the mount was unmounted.
func (m *supervisedMount) remember() bool {
	flags, mounted, err := restrictionsAt(m.dir)
	if err != nil {
		m.log.Error("cannot read the mount's options; check them with findmnt", "dir", m.dir, "err", err)
		return true
	}
	m.flags = flags
	return mounted
}

// restoreTimeout is how long Write tries to make a mount read-only.
const restoreTimeout = time.Minute

// Write takes a server's output, and restores the restrictions when it is ready.
func (m *supervisedMount) Write(output []byte) (int, error) {
	if !bytes.Contains(output, []byte("ready\n")) {
		return len(output), nil
	}
	// The kernel refuses ro while a program that came first has a file open for writing.
	deadline := time.Now().Add(restoreTimeout)
	err := m.restore()
	for errors.Is(err, syscall.EBUSY) && time.Now().Before(deadline) {
		time.Sleep(10 * time.Millisecond)
		err = m.restore()
	}
	if err != nil {
		m.log.Error("cannot restore the mount's options; run `mount -o remount` on it", "dir", m.dir, "err", err)
	}
	return len(output), nil
}

func (m *supervisedMount) restore() error {
	flags, mounted, err := restrictionsAt(m.dir)
	if !mounted || m.flags&^flags == 0 {
		return err
	}
	return remount(m.dir, func(has uintptr) uintptr { return has | m.flags })
}

// restrictionsAt reads the mount table, because statfs would wait for a paused mount.
func restrictionsAt(dir string) (flags uintptr, mounted bool, err error) {
	at, err := mount.At(dir)
	if at == "" {
		return 0, false, err
	}
	mounts, err := mountinfo.GetMounts(mountinfo.FSTypeFilter("fuse.wakefs"))
	for _, m := range mounts {
		if m.Mountpoint == at { // the last is on top
			flags, mounted = flagsAfter(0, strings.Split(m.Options, ",")), true
		}
	}
	return flags, mounted, err
}
