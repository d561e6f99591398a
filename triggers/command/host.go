package command

import (
	"io/fs"

	"github.com/wakefs/wakefs/triggers/wake"
)

// A Host is the file system that a program sees: that of its function, with what the sandbox needs
// besides. Its paths and errors are those of a wake.Host. It is used under Call.Lock.
type Host interface {
	wake.Host

	// CheckProgram returns an error unless the function may run a program of the file system.
	CheckProgram(file string) error
	// MayLook and MayChange report whether the function's confinement admits a path. They record no
	// refusal.
	MayLook(path string) bool
	MayChange(path string) bool

	// RecentStat is Stat without following a link, and may answer from what was just looked up.
	RecentStat(path string) (wake.Attr, error)
	// Guards returns the attributes of a file, and then those of the directories above it that do
	// not contain other. Each mode has only what the inode's ACL grants to a whole class.
	Guards(file, other string) ([]wake.Attr, error)
	// Peek returns those of the paths that exist, and up to limit names in each of the directories.
	// The call does not depend on the answer.
	Peek(paths, dirs []string, limit int) (existing []string, names map[string][]string)

	// Appends reports whether calls can share a file, as long as they open it only for writing.
	Appends(path string) bool
	// Claim stands in for the locks of a program, which do not leave its sandbox. It fails if others
	// have the file locked, and keeps the call from committing while they do.
	Claim(f wake.HostFile) error
	// Truncate changes the size of an open file, even if the file has no name any more.
	Truncate(f wake.HostFile, size int64) error

	// SetUmask sets the umask for new files and directories. A default ACL overrides it.
	SetUmask(mask fs.FileMode)
	// SetAccess applies as much of a mode, owner and group as the function and the sources allow.
	SetAccess(path string, from []string, change wake.Change) (isWhole bool, err error)
	// Lchown sets the owner and group of a file without following a symbolic link.
	Lchown(path string, uid, gid uint32) error

	// OpenForProgram is Open, but what is read from the file counts as read only after NoteRead:
	// the kernel also reads a page in order to write a part of it.
	OpenForProgram(path string, flag wake.OpenFlag, perm fs.FileMode) (wake.HostFile, wake.Attr, error)
	// NoteRead makes an open file a source of all that the program writes.
	NoteRead(f wake.HostFile, path string) error
	// NoteAppend records that the program has created a file with O_APPEND.
	NoteAppend(f wake.HostFile)
	// RenameItself is Rename, but returns result.ErrUnguarded instead of making a copy.
	RenameItself(oldPath, newPath string) error

	// BeginProgram and EndProgram enclose a program's run, with its wake.Cmd.State and From.
	BeginProgram(state string, from []string)
	EndProgram()
	// HoldSource makes results derive from a file as it is now, until EndProgram.
	HoldSource(path string) error
	// RenewSource is HoldSource, and reports whether the permissions differ from those held before.
	RenewSource(path string) (changed bool, err error)
}
