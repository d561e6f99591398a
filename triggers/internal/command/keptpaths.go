package command

import (
	"slices"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/triggers/internal/sandboxinit"
)

// A kept sandbox must show the machine's files as a new one would. Its mounts stay with the files
// and folders that had those paths at its start, and its overlays remember each name that a program
// has looked up.

// A fileID identifies a file of the machine. It is zero for a path that is missing or hangs.
type fileID struct{ device, inode uint64 }

// identify returns the files that the binds of a new sandbox would show.
func identify(binds []sandboxinit.Bind) []fileID {
	ids := make([]fileID, len(binds))
	for i, b := range binds {
		stat := func() (fileID, error) {
			var st unix.Stat_t
			err := unix.Stat(b.Path, &st)
			return fileID{st.Dev, st.Ino}, err
		}

		if b.Extra {
			ids[i], _ = lookAt(b.Path, stat)
		} else {
			ids[i], _ = stat()
		}
	}
	return ids
}

// refreshPaths makes the sandbox show the machine's present files, and reports whether it could.
func (s *sandbox) refreshPaths() bool {
	if !slices.Equal(s.bound, identify(s.plan.Binds)) {
		return false
	}

	// A remount drops the names that are not in use: see reconfigure_super in Linux's fs/super.c.
	for _, overlay := range s.overlays {
		if unix.FsconfigSetFlag(overlay, "ro") != nil || unix.FsconfigReconfigure(overlay) != nil {
			return false
		}
	}
	return true
}
