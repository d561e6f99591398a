package meta

import (
	"maps"
	"math"
	"slices"

	"github.com/wakefs/wakefs/chunks/protection"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
	"github.com/wakefs/wakefs/meta/internal/state"
)

// Mounts do not record the files that they only read, which would cost a commit for each open. So
// a suspended mount may have any file open that is older than its suspension. If such a file is
// deleted, it stays until the mount returns, within these limits for all suspended mounts together.
// Files with a recorded use stay beyond them (keepsOrphan).
const (
	maxSpared      = 4096    // files
	sparedShare    = 10      // they take one part in so many of the free space,
	minSparedBytes = 1 << 20 // or this much
)

// isAbsent reports whether a session is known not to return.
func (n *Node) isAbsent(id fs.SessionID) bool {
	presence, err := readApplied(n, func(r kv.Reader) (state.Presence, error) { return state.PresenceOf(r, id) })
	return err == nil && presence == state.Absent
}

// spareReaders decides which deleted files stay for the readers on suspended mounts.
func (n *Node) spareReaders() error {
	suspended := n.reaper.Suspended()
	if len(suspended) == 0 {
		return nil
	}
	presences, err := readApplied(n, func(r kv.Reader) (map[fs.SessionID]state.Presence, error) {
		return state.Presences(r, maps.Keys(suspended))
	})
	if err != nil {
		return err
	}

	var latest int64
	for id, since := range suspended {
		if presences[id] == state.Absent {
			n.reaper.SessionEnded(id)
		} else {
			latest = max(latest, since)
		}
	}
	if latest == 0 {
		return nil
	}

	room, err := n.roomForSpared()
	if err != nil {
		return err
	}

	spared := 0
	return n.reaper.ReleaseForSuspended(func(ino fs.Ino) (bool, error) {
		if spared == maxSpared {
			return false, nil
		}
		a, err := readApplied(n, func(r kv.Reader) (fs.Attr, error) { return state.GetAttr(r, ino) })
		if fs.KindOf(err) == fs.KindNotFound {
			return false, nil
		}
		if err != nil || a.Btime > latest || a.Used >= room {
			return false, err
		}

		spared++
		room -= a.Used
		return true, nil
	})
}

// roomForSpared returns how many bytes the spared files may take. There is no room while deleting
// files is what the operator must do: on a full metadata disk, and after a loss of data.
func (n *Node) roomForSpared() (int64, error) {
	m, err := n.mapWithStatus()
	if err != nil {
		return 0, err
	}
	unheard := func(s fs.ServerStatus) bool { return s.Failed == Unheard }
	if slices.ContainsFunc(m.Status, unheard) && n.placer.IsNew() { // the free space is not known yet
		return math.MaxInt64, nil
	}

	space, err := n.diskSpace(&m)
	if err != nil {
		return 0, err
	}

	if n.log.DiskFull() || protection.Assess(&m, space.rows).Lost.Stripes > 0 {
		return 0, nil
	}
	_, free := space.available()
	return max(int64(free/sparedShare), minSparedBytes), nil
}
