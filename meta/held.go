package meta

import (
	"context"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
	"github.com/wakefs/wakefs/meta/internal/state"
)

// HeldPaths returns the files whose arrival is still to come, because their writer has closed but
// not yet released them. It includes what has only been accepted. Errors: KindNotLeader.
func (n *Node) HeldPaths() ([]string, error) { return readAccepted(n, state.HeldPaths) }

// A HeldFile is an element of HeldPaths, with what is known of its release.
type HeldFile = state.HeldFile

// HeldFiles is HeldPaths with details.
func (n *Node) HeldFiles() ([]HeldFile, error) { return readAccepted(n, state.HeldFiles) }

// MayWake returns a function that reports whether the release of a held file may wake a trigger.
func MayWake(t *fs.Trigger) func(path string) bool { return state.MayWake(t) }

// Writing reports whether a mount has recorded that it has a file open for writing. It reads the
// applied state, so the arrival that a writer's close has queued is visible once it returns false.
// Errors: KindNotLeader.
func (n *Node) Writing(ino fs.Ino) (bool, error) {
	writing, err := readApplied(n, func(r kv.Reader) (bool, error) { return state.Writing(r, ino) })
	return writing, checkStoreError(n, err)
}

// keepsOrphan reports whether a mount has recorded that it has a deleted file open. The files of
// suspended mounts are evicted when space runs out.
func (n *Node) keepsOrphan(ino fs.Ino) (bool, error) {
	by, err := readAccepted(n, func(r kv.Reader) (state.Presence, error) { return state.OpenBy(r, ino) })
	if err != nil || by != state.Suspended {
		return by == state.Live, err
	}
	space, err := n.SpaceReport()
	if err != nil {
		return false, err
	}
	return space.Free >= space.Capacity/20 && !n.log.DiskFull(), nil
}

// Drain returns when every Tx that has been accepted is in the change feed. A Tx is acknowledged
// earlier than that.
func (n *Node) Drain(ctx context.Context) error { return n.proposer.drain(ctx) }
