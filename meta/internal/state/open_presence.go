package state

import (
	"iter"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

// Presence says what is known of a mount.
type Presence uint8

// The values, in ascending order.
const (
	// Absent means that its session has ended, or that it is suspended while a newer session has its
	// name, as after a restart without a keeper.
	Absent Presence = iota
	Suspended
	Live
)

// A roster tells the Presence of many sessions with at most one scan. Each crash leaves suspended
// sessions for hours, so there can be thousands.
type roster struct {
	from   kv.Reader
	newest map[string]fs.SessionID // the live sessions by name; nil until the scan
}

func (r *roster) presenceOf(id fs.SessionID) (Presence, error) {
	var s session
	found, err := load(r.from, key1(nil, tagSession, id), s.decode)
	if err != nil || !found {
		return Absent, err
	}
	if s.Suspended == 0 {
		return Live, nil
	}

	if r.newest == nil {
		live, err := Sessions(r.from)
		if err != nil {
			return Absent, err
		}
		r.newest = map[string]fs.SessionID{}
		for _, other := range live {
			r.newest[other.Name] = other.ID
		}
	}

	if r.newest[s.Name] > id {
		return Absent, nil
	}
	return Suspended, nil
}

// PresenceOf returns the Presence of a session. For several, use Presences.
func PresenceOf(r kv.Reader, id fs.SessionID) (Presence, error) {
	sessions := roster{from: r}
	return sessions.presenceOf(id)
}

// Presences returns the Presence of each of these sessions.
func Presences(r kv.Reader, ids iter.Seq[fs.SessionID]) (map[fs.SessionID]Presence, error) {
	sessions := roster{from: r}
	presences := map[fs.SessionID]Presence{}
	for id := range ids {
		presence, err := sessions.presenceOf(id)
		if err != nil {
			return nil, err
		}
		presences[id] = presence
	}
	return presences, nil
}

// HasSuspendedMount reports whether the Presence of some mount is Suspended.
func HasSuspendedMount(r kv.Reader) (bool, error) {
	mounts, err := SuspendedMounts(r)
	return len(mounts) > 0, err
}

// SuspendedMounts is SuspendedSessions for the mounts whose Presence is Suspended.
func SuspendedMounts(r kv.Reader) (map[fs.SessionID]int64, error) {
	suspended, err := SuspendedSessions(r)
	if err != nil {
		return nil, err
	}

	sessions := roster{from: r}
	mounts := map[fs.SessionID]int64{}
	for id, since := range suspended {
		info, err := GetSession(r, id)
		if err != nil {
			return nil, err
		}
		if info.Kind() != fs.SessionMount {
			continue
		}

		presence, err := sessions.presenceOf(id)
		if err != nil {
			return nil, err
		}
		if presence == Suspended {
			mounts[id] = since
		}
	}
	return mounts, nil
}
