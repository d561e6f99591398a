package scrub

import (
	"time"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/disks"
	"github.com/wakefs/wakefs/fs"
)

// How long Unchecked waits for a check, and how often it looks.
const (
	checkWait = 500 * time.Millisecond
	checkPoll = 20 * time.Millisecond
)

// Unchecked returns the node's disks whose shards have not been seen since they were last opened,
// including those that have failed. It waits a moment for the check, which is enough for a small
// file system.
func (sc *Scrubber) Unchecked() []fs.ServerID {
	for deadline := time.Now().Add(checkWait); ; time.Sleep(checkPoll) {
		var unchecked []fs.ServerID
		pending := false
		for id, d := range sc.disks() {
			if !sc.isChecked(id, d) {
				unchecked = append(unchecked, id)
				pending = pending || d.Works()
			}
		}
		if !pending || time.Now().After(deadline) {
			return unchecked
		}
		select {
		case sc.wake <- struct{}{}:
		default:
		}
	}
}

// isChecked reports whether a disk works, and all shards that it lacks are marked as missing.
func (sc *Scrubber) isChecked(id fs.ServerID, d disks.Opening) bool {
	checked, _ := sc.checked.Load(id)
	return d.Works() && (d.Blank || checked == d)
}
