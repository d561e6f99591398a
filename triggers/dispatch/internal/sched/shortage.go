package sched

import "github.com/wakefs/wakefs/fs"

// A Shortage is what is known of the disks since they had no room for a call. It tells when another
// run may succeed, so that the call does not repeat its work and its requests in vain.
type Shortage struct {
	Version string // of the function
	Retry   int64  // when the call runs again even without a sign of room
	Written uint64 // bytes that the call has written

	Free         uint64 // the fewest bytes that were free for data
	MetadataFull bool   // the metadata disk was full at some time
}

// worthwhileRoom is by how many bytes the free space must grow.
const worthwhileRoom = 1 << 20

// Observe records the state of the disks, and reports whether they have gained room.
func (s *Shortage) Observe(free uint64, metadataFull bool) (gained bool) {
	s.Free = min(s.Free, free)
	s.MetadataFull = s.MetadataFull || metadataFull
	return !metadataFull && (s.MetadataFull || free >= max(s.Free, s.Written)+worthwhileRoom)
}

// EndShortage lets picked invocations run from now on, until a disk refuses them again.
func (q *Queue) EndShortage(call []fs.Invocation) {
	for i := range call {
		if w := q.lane(call[i].Trigger).waits[call[i].ID]; w != nil {
			w.Shortage = Shortage{}
		}
	}
}
