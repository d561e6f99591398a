// Package testhost is a worker.Host in memory, for the tests that run workers and programs without
// a cluster. It has no transaction, no confinement, no other users and no work folder.
package testhost

import (
	"io/fs"
	"sync"

	"github.com/wakefs/wakefs/triggers/internal/memfs"
	"github.com/wakefs/wakefs/triggers/internal/workspace"
	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/wake/waketest"
)

// Owner is the user who runs the function, and who has the files of a waketest.Host at first.
const Owner = 1000

// A Host adds to a waketest.Host what workers and programs need. worker.Host and command.Host
// document the methods.
type Host struct {
	*waketest.Host
	umask fs.FileMode
}

// New returns a Host with some files, as waketest.NewHost takes them.
func New(files map[string]string) *Host { return Of(waketest.NewHost(files, nil)) }

// Of returns a Host that has the files and the settings of h.
func Of(h *waketest.Host) *Host { return &Host{Host: h} }

func (h *Host) SetUmask(mask fs.FileMode) { h.umask = mask }

func (h *Host) Open(p string, flag wake.OpenFlag, perm fs.FileMode) (wake.HostFile, wake.Attr, error) {
	return h.Host.Open(p, flag, perm&^h.umask)
}

func (h *Host) OpenForProgram(p string, flag wake.OpenFlag, perm fs.FileMode) (wake.HostFile, wake.Attr, error) {
	return h.Open(p, flag, perm)
}

func (h *Host) RenameItself(old, p string) error { return h.Rename(old, p) }

func (h *Host) Mkdir(p string, perm fs.FileMode) error { return h.Host.Mkdir(p, perm&^h.umask) }

func (h *Host) RecentStat(p string) (wake.Attr, error) { return h.Stat(p, false) }

func (*Host) Truncate(f wake.HostFile, size int64) error { return f.(*memfs.File).Truncate(size) }

func (*Host) Owner() uint32             { return Owner }
func (*Host) CheckProgram(string) error { return nil }
func (*Host) MayLook(string) bool       { return true }
func (*Host) MayChange(string) bool     { return true }
func (*Host) Appends(string) bool       { return false }
func (*Host) Claim(wake.HostFile) error { return nil }

func (*Host) Peek(_, _ []string, _ int) ([]string, map[string][]string) { return nil, nil }

func (*Host) SetAccess(string, []string, wake.Change) (isWhole bool, err error) { return false, nil }

func (*Host) HoldSource(string) error              { return nil }
func (*Host) RenewSource(string) (bool, error)     { return false, nil }
func (*Host) BeginProgram(string, []string)        {}
func (*Host) EndProgram()                          {}
func (*Host) NoteRead(wake.HostFile, string) error { return nil }
func (*Host) NoteAppend(wake.HostFile)             {}

func (*Host) Key() string          { return "" }
func (*Host) SharedBy(sync.Locker) {}
func (*Host) Output([]byte)        {}
func (*Host) NoteWaiting(bool)     {}

func (*Host) UseWorkSpace(*workspace.Space) (memory func() int64) { return func() int64 { return 0 } }
