package disks

import (
	"context"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/moby/sys/mountinfo"
	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/chunks"
	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/datadir"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/triggers/run"
)

// Local holds the chunk servers of this node. It implements fs.Servers.
type Local struct {
	mu      sync.RWMutex
	m       map[fs.ServerID]fs.ShardStore
	uuids   map[fs.ServerID]string
	paths   map[fs.ServerID]string
	hostFS  map[fs.ServerID]string // the host file system of each disk, once known
	devices map[fs.ServerID]string // likewise, the device below that
	// retained is the bytes of dead shards that each server keeps for older metadata backups.
	retained map[fs.ServerID]uint64
	opened   []Disk // copied on write

	cpu cpuMeter

	started       time.Time // immutable
	reads, writes transferMeter
}

func newLocal() *Local {
	return &Local{
		m: make(map[fs.ServerID]fs.ShardStore), paths: make(map[fs.ServerID]string), hostFS: make(map[fs.ServerID]string),
		uuids: make(map[fs.ServerID]string), devices: make(map[fs.ServerID]string), started: time.Now(),
	}
}

// Add adds the chunk server whose folder is path.
func (l *Local) Add(id fs.ServerID, path string, s fs.ShardStore) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.m[id], l.paths[id] = localDisk{s, id, l}, path
}

// remove forgets a chunk server.
func (l *Local) remove(id fs.ServerID, uuid string) {
	l.noteClosed(uuid)
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.m, id)
	delete(l.uuids, id)
	delete(l.paths, id)
	delete(l.hostFS, id)
	delete(l.devices, id)
}

// noteClosed takes a disk out of those that Opened returns.
func (l *Local) noteClosed(uuid string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.opened = slices.DeleteFunc(slices.Clone(l.opened), func(o Disk) bool { return o.Server.UUID() == uuid })
}

// noteHardware records which host file system the folder of a disk is on, and which device.
func (l *Local) noteHardware(id fs.ServerID, path string) {
	system := fileSystemOf(path)
	device := deviceOf(path, system)

	l.mu.Lock()
	defer l.mu.Unlock()
	l.hostFS[id], l.devices[id] = system, device
}

// sharers returns how many disks are on the same host file system as id, including id.
func (l *Local) sharers(id fs.ServerID) (n uint64) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	for _, system := range l.hostFS {
		if system == l.hostFS[id] {
			n++
		}
	}
	return max(n, 1)
}

// fileSystemOf identifies the host file system of a folder. Btrfs subvolumes have their own device
// numbers but share space, so for them it uses the mounted device.
func fileSystemOf(path string) string {
	var st unix.Stat_t
	var sf unix.Statfs_t
	if unix.Stat(path, &st) != nil || unix.Statfs(path, &sf) != nil {
		return path
	}
	var x unix.Statx_t
	if sf.Type == unix.BTRFS_SUPER_MAGIC && unix.Statx(unix.AT_FDCWD, path, 0, unix.STATX_MNT_ID, &x) == nil {
		if source := mountSource(x.Mnt_id); source != "" {
			return source
		}
	}
	return strconv.FormatUint(st.Dev, 16)
}

// mountSource returns the device of the mount with the given ID, or "" if it is unknown.
func mountSource(id uint64) string {
	found, err := mountinfo.GetMounts(func(m *mountinfo.Info) (skip, stop bool) {
		match := uint64(m.ID) == id
		return !match, match
	})
	if err != nil || len(found) == 0 {
		return ""
	}
	return found[0].Source
}

// Server implements fs.Servers.
func (l *Local) Server(id fs.ServerID) (fs.ShardStore, error) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	if s, ok := l.m[id]; ok {
		return s, nil
	}
	return nil, fs.Errorf("chunk server", fs.KindUnavailable, "", "server %d is not on this node", id)
}

func (l *Local) ids() []fs.ServerID {
	l.mu.RLock()
	defer l.mu.RUnlock()
	var ids []fs.ServerID
	for id := range l.m {
		ids = append(ids, id)
	}
	slices.Sort(ids)
	return ids
}

// All returns the servers by ID.
func (l *Local) All() map[fs.ServerID]fs.ShardStore {
	l.mu.RLock()
	defer l.mu.RUnlock()
	out := make(map[fs.ServerID]fs.ShardStore, len(l.m))
	for id, s := range l.m {
		out[id] = s
	}
	return out
}

// Path returns the folder of a server.
func (l *Local) Path(id fs.ServerID) string {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.paths[id]
}

// Paths returns the absolute paths of the node's disks.
func (l *Local) Paths() map[fs.ServerID]string {
	l.mu.RLock()
	defer l.mu.RUnlock()
	paths := make(map[fs.ServerID]string, len(l.paths))
	for id, path := range l.paths {
		paths[id] = datadir.Abs(path)
	}
	return paths
}

// Status returns the status of every server, sorted by ID.
func (l *Local) Status(ctx context.Context) []fs.ServerStatus {
	l.cpu.sample()
	var out []fs.ServerStatus
	for _, id := range l.ids() {
		s, err := l.Server(id)
		if err != nil {
			continue
		}
		st, err := s.Status(ctx)
		if err != nil {
			st = fs.ServerStatus{Failed: err.Error()}
		}
		st.ID = id
		out = append(out, st)
	}
	return out
}

// NoteRetained derives how many bytes each server retains. The leader's status is the reported one
// minus those bytes.
func (l *Local) NoteRetained(reported, leaders []fs.ServerStatus) {
	retained := map[fs.ServerID]uint64{}
	for _, own := range reported {
		i := slices.IndexFunc(leaders, func(s fs.ServerStatus) bool { return s.ID == own.ID })
		if i >= 0 && leaders[i].Failed == "" && leaders[i].LiveBytes < own.LiveBytes {
			retained[own.ID] = own.LiveBytes - leaders[i].LiveBytes
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.retained = retained
}

// NoteSlow passes the leader's verdicts on to the servers.
func (l *Local) NoteSlow(leaders []fs.ServerStatus) {
	servers := l.chunkServers()
	for _, st := range leaders {
		if s := servers[st.ID]; s != nil && st.Failed == "" {
			s.SetSlow(st.Slow)
		}
	}
}

// chunkServers returns the open disks' servers by their IDs in the cluster. They do not know those
// themselves, because they are opened before they are registered.
func (l *Local) chunkServers() map[fs.ServerID]*chunks.Server {
	l.mu.RLock()
	defer l.mu.RUnlock()
	servers := make(map[fs.ServerID]*chunks.Server, len(l.paths))
	for id, path := range l.paths {
		if i := slices.IndexFunc(l.opened, func(d Disk) bool { return d.Path == path }); i >= 0 {
			servers[id] = l.opened[i].Server
		}
	}
	return servers
}

// Usage is like Status, but counts retained bytes as free, which is how users see them.
func (l *Local) Usage(ctx context.Context) []fs.ServerStatus {
	list := l.Status(ctx)
	l.mu.RLock()
	defer l.mu.RUnlock()
	for i := range list {
		s := &list[i]
		bytes := min(l.retained[s.ID], s.LiveBytes)
		s.Free, s.LiveBytes = min(s.Free+bytes, max(s.Capacity, s.Free)), s.LiveBytes-bytes
	}
	return list
}

// CPUIdle returns the idle fraction of the CPUs between the last two calls of Status.
func (l *Local) CPUIdle() float64 { return l.cpu.idle() }

// localDisk is a chunk server under the ID that the metadata assigned. Folders on one host file
// system each report an equal share of its space.
type localDisk struct {
	fs.ShardStore
	id fs.ServerID
	l  *Local
}

// Get implements fs.ShardStore.
func (d localDisk) Get(ctx context.Context, addr fs.ShardAddr, off int, dst []byte) error {
	run.NoteRead(ctx, len(dst), true)
	return d.l.reads.measure(len(dst), func() error { return d.ShardStore.Get(ctx, addr, off, dst) })
}

// Put implements fs.ShardStore.
func (d localDisk) Put(ctx context.Context, addr fs.ShardAddr, owner fs.Owner, data []byte) error {
	return d.l.writes.measure(len(data), func() error { return d.ShardStore.Put(ctx, addr, owner, data) })
}

// Status implements fs.ShardStore.
func (d localDisk) Status(ctx context.Context) (fs.ServerStatus, error) {
	st, err := d.ShardStore.Status(ctx)
	st.ID = d.id
	n := d.l.sharers(d.id)
	st.Capacity, st.Free = st.Capacity/n, st.Free/n
	return st, err
}

// A Disk is an open disk, on which the node keeps copies of the metadata besides the shards.
type Disk struct {
	Path   string
	FS     disk.FS
	Server *chunks.Server

	blank bool // see Opening
}

// Unwritable returns why disks reject writes although they have space and have not failed.
func (l *Local) Unwritable() map[fs.ServerID]string {
	causes := make(map[fs.ServerID]string)
	for id, s := range l.chunkServers() {
		if err := s.Unwritable(); err != nil && s.Failed() == nil {
			causes[id] = err.Error()
		}
	}
	return causes
}

// noteOpened records an open disk, replacing an earlier one at the same path.
func (l *Local) noteOpened(d Disk) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.opened = append(slices.DeleteFunc(slices.Clone(l.opened), func(o Disk) bool { return o.Path == d.Path }), d)
}

// Opened returns the disks that are open, or were until they failed.
func (l *Local) Opened() []Disk {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.opened
}
