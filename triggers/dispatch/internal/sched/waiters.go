package sched

import "github.com/wakefs/wakefs/fs"

// WaitersFor returns the oldest invocation of each trigger that waits for the file at a path.
func (q *Queue) WaitersFor(path string) (ids []fs.InvocationID) {
	for _, l := range q.lanes {
		var oldest fs.InvocationID
		for id, w := range l.waits {
			if w.Path == path && q.known[id] && (oldest == 0 || id < oldest) {
				oldest = id
			}
		}
		if oldest != 0 {
			ids = append(ids, oldest)
		}
	}
	return ids
}
