package trust

import (
	"encoding/json"
	"errors"

	"github.com/wakefs/wakefs/fs/disk"
)

// ErrWiped is what Open returns after Wipe.
var ErrWiped = errors.New("the keys were deleted when this node was removed from the file system")

// Wipe deletes the keys from the data directory of a node that was removed: with them the machine
// could act as any other node, and read secrets. The file stays without them, so that the next
// start does not make a new authority for the old metadata. The Authority keeps its keys in memory
// and never writes them again.
func (a *Authority) Wipe() error {
	a.save.Lock()
	defer a.save.Unlock()
	a.wiped = true
	return a.writeLocked()
}

// Wiped reports whether Wipe has deleted the keys of the node whose data directory is dir.
func Wiped(dir disk.FS) (bool, error) {
	s, err := readState(dir)
	return s != nil && s.Removed, err
}

// storedLocked returns the contents of the authority's file.
func (a *Authority) storedLocked() ([]byte, error) {
	s := &a.state
	if a.wiped {
		s = &state{Version: a.Version, Cert: a.Cert, Known: a.Known, Era: a.Era, Removed: true}
	}
	return json.MarshalIndent(s, "", "  ")
}
