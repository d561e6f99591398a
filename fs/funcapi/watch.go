package funcapi

import (
	"cmp"
	"time"
	"unicode/utf8"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/funcapi/chain"
)

// A WatchHolder is one run of a client of a durable watch.
type WatchHolder struct {
	ID    string    `json:"id"` // random, and never used again
	Host  string    `json:"host"`
	PID   int       `json:"pid"`
	Since time.Time `json:"since_at,omitzero"` // set by the leader
}

// WatchHoldRequest is a WatchRequest of a client that takes turns with others. Keep is implied, and
// Forget is ignored. Done counts from any client; all else counts only from the holder.
type WatchHoldRequest struct {
	WatchRequest
	Client WatchHolder `json:"client"`
	// Take makes the client the holder if there is none, or if the holder's ID is Replaces.
	Take     bool          `json:"take,omitempty"`
	Replaces string        `json:"replaces,omitempty"`
	Failed   *WatchFailure `json:"failed,omitempty"`
}

// WatchHold is the response to a HoldRequest.
type WatchHold struct {
	Holder WatchHolder  `json:"holder"` // zero if there is none
	Events []WatchEvent `json:"events"` // only for the holder
	// Leadership differs between two responses if the leader has changed or restarted meanwhile.
	Leadership string `json:"leadership"`
}

// WatchReleaseRequest ends the hold on a durable watch.
type WatchReleaseRequest struct {
	Name string `json:"name"`
	// Holder is the ID of the only holder to release. If it is empty, any is released.
	Holder string `json:"holder,omitempty"`
}

// WatchRequeueRequest retries or drops dead letters of a durable watch.
type WatchRequeueRequest struct {
	Name string            `json:"name"`
	IDs  []fs.InvocationID `json:"ids,omitempty"` // all, if there are none
	Drop bool              `json:"drop,omitempty"`
}

// A WatchFailure is a failed attempt to handle an event.
type WatchFailure struct {
	ID      fs.InvocationID `json:"id"`
	Attempt uint32          `json:"attempt"` // the event's Attempts: a repetition counts once
	Error   string          `json:"error"`
	GiveUp  bool            `json:"give_up,omitempty"` // the event becomes a dead letter
}

// WatchRequest asks for the next events of a watch. The first request creates the watch.
type WatchRequest struct {
	Name string `json:"name"` // of the watch
	// durable: keep events while no client is connected
	Keep   bool     `json:"keep,omitempty"`
	Events string   `json:"events"` // event types, as in //wake:on
	Globs  []string `json:"globs"`  // as in //wake:on
	// acknowledges events, which are not delivered again
	Done   []fs.InvocationID `json:"done,omitempty"`
	NoWait bool              `json:"no_wait,omitempty"` // return at once if there are no events
	Busy   bool              `json:"busy,omitempty"`    // keep-alive only: return no events
	Forget bool              `json:"forget,omitempty"`  // remove the watch instead
	// Started says that the client has used the watch before. If an ephemeral one has ended since,
	// the request fails, because a new one would hide the gap.
	Started bool `json:"started,omitempty"`
	// One asks for a single event, so that the next is judged when its turn has come.
	One bool `json:"one,omitempty"`
}

// WatchEvent is an event as a watch delivers it.
type WatchEvent struct {
	ID      fs.InvocationID `json:"id"`
	Type    string          `json:"type"`
	Path    string          `json:"path"`
	OldPath string          `json:"old_path,omitempty"`
	Ino     fs.Ino          `json:"ino"`
	Mode    uint32          `json:"mode"`
	Size    int64           `json:"size_bytes"`
	UID     uint32          `json:"uid"`
	GID     uint32          `json:"gid"`
	Time    time.Time       `json:"time"`
	Chain   []string        `json:"chain"` // functions that led to it, earliest first

	Attempts uint32 `json:"attempts,omitempty"` // that have failed so far

	// The bytes of Path and OldPath, if they are not UTF-8: JSON strings cannot hold those.
	RawPath    []byte `json:"path_base64,omitempty"`
	RawOldPath []byte `json:"old_path_base64,omitempty"`
}

// Paths returns Path and OldPath as the file system has them, also after a trip through JSON.
func (e *WatchEvent) Paths() (path, oldPath string) {
	return cmp.Or(string(e.RawPath), e.Path), cmp.Or(string(e.RawOldPath), e.OldPath)
}

// rawPath returns the bytes of a path that JSON would alter, and nil for any other.
func rawPath(p string) []byte {
	if utf8.ValidString(p) {
		return nil
	}
	return []byte(p)
}

// EventOf returns the event of an invocation.
func EventOf(inv *fs.Invocation) WatchEvent {
	e := &inv.Event
	return WatchEvent{
		ID: inv.ID, Type: e.Type.String(), Path: e.Path, OldPath: e.OldPath, Ino: e.Ino, Mode: e.Mode, Size: e.Size,
		UID: e.UID, GID: e.GID, RawPath: rawPath(e.Path), RawOldPath: rawPath(e.OldPath),
		Time: time.Unix(0, e.Time), Chain: append([]string{}, chain.Names(e.Chain)...), Attempts: inv.Attempt,
	}
}
