package command

import (
	"io/fs"
	"os"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/triggers/command/internal/sandboxinit"
)

// A kept sandbox must show the machine's files as a new one would. Its mounts stay with the files
// and folders that had those paths at its start, and its overlays remember each name that a program
// has looked up.

// identify returns the files that the binds of a new sandbox would show. A path that is missing or
// hangs has nil.
func identify(binds []sandboxinit.Bind) []fs.FileInfo {
	files := make([]fs.FileInfo, len(binds))
	for i, b := range binds {
		files[i], _ = statBind(b)
	}
	return files
}

// refreshPaths makes the sandbox show the machine's present files, and reports whether it could.
func (s *sandbox) refreshPaths() bool {
	isSame := func(a, b fs.FileInfo) bool { return a == b || os.SameFile(a, b) }
	if !slices.EqualFunc(s.bound, identify(s.plan.Binds), isSame) {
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
