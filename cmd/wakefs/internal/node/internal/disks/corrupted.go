package disks

import "github.com/wakefs/wakefs/fs"

// Corrupted returns how many corrupt shards each working disk has had since it was opened,
// including those that have been repaired. It leaves out the disks without any.
func (l *Local) Corrupted() map[fs.ServerID]int64 {
	counts := make(map[fs.ServerID]int64)
	for id, s := range l.chunkServers() {
		if s.Failed() != nil {
			continue
		}
		if n := s.Stats().Counters.Corrupt; n > 0 {
			counts[id] = n
		}
	}
	return counts
}
