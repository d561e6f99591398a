package disks

import (
	"github.com/wakefs/wakefs/chunks"
	"github.com/wakefs/wakefs/fs"
)

// An Opening is a disk from the moment when it is opened until it is closed. It may come back with
// fewer shards, so what was seen on it holds only for equal Openings.
type Opening struct {
	Server *chunks.Server // nil if the disk has never been open
	Blank  bool           // the disk was new, so no shard was expected on it

	rebuilds int64 // of the server's index
}

// Works reports whether the disk serves requests.
func (o Opening) Works() bool { return o.Server != nil && o.Server.Failed() == nil }

// Openings returns the latest Opening of each disk.
func (l *Local) Openings() map[fs.ServerID]Opening {
	l.mu.RLock()
	defer l.mu.RUnlock()
	byUUID := make(map[string]Opening, len(l.opened))
	for _, d := range l.opened {
		rebuilds := d.Server.Rebuilds()
		byUUID[d.Server.UUID()] = Opening{Server: d.Server, Blank: d.blank && rebuilds == 0, rebuilds: rebuilds}
	}
	openings := make(map[fs.ServerID]Opening, len(l.uuids))
	for id, uuid := range l.uuids {
		openings[id] = byUUID[uuid]
	}
	return openings
}

func (l *Local) setUUID(id fs.ServerID, uuid string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.uuids[id] = uuid
}
