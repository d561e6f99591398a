package node

import (
	"context"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/triggers"
)

// localServers is the chunk servers of this node. It implements fs.Servers.
type localServers struct {
	mu    sync.RWMutex
	m     map[fs.ServerID]fs.ShardStore
	paths map[fs.ServerID]string
	on    map[fs.ServerID]string // the file system that the disk is on, once it was seen
	// retained is the bytes of dead shards that each server keeps for older copies of the metadata.
	retained map[fs.ServerID]uint64

	cpu cpuMeter
}

func newLocalServers() *localServers {
	return &localServers{m: make(map[fs.ServerID]fs.ShardStore), paths: make(map[fs.ServerID]string), on: make(map[fs.ServerID]string)}
}

// add adds a chunk server whose folder is at a path.
func (l *localServers) add(id fs.ServerID, path string, s fs.ShardStore) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.m[id], l.paths[id] = localDisk{s, id, l}, path
}

// seen notes which file system a disk is on.
func (l *localServers) seen(id fs.ServerID, system string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.on[id] = system
}

// sharers is how many disks are on the file system of one, itself included.
func (l *localServers) sharers(id fs.ServerID) (n uint64) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	for _, system := range l.on {
		if system == l.on[id] {
			n++
		}
	}
	return max(n, 1)
}

// fileSystemOf names the file system that a folder is on. The subvolumes of a btrfs have devices of their own
// and share their space: there the device that is mounted tells.
func fileSystemOf(path string) string {
	var st unix.Stat_t
	var sf unix.Statfs_t
	if unix.Stat(path, &st) != nil || unix.Statfs(path, &sf) != nil {
		return path
	}
	var x unix.Statx_t
	if sf.Type == unix.BTRFS_SUPER_MAGIC && unix.Statx(unix.AT_FDCWD, path, 0, unix.STATX_MNT_ID, &x) == nil {
		table, _ := os.ReadFile("/proc/self/mountinfo")
		if source := mountSource(string(table), x.Mnt_id); source != "" {
			return source
		}
	}
	return strconv.FormatUint(st.Dev, 16)
}

// mountSource finds what is mounted in the text of /proc/self/mountinfo.
func mountSource(table string, id uint64) string {
	for line := range strings.Lines(table) {
		mount, super, ok := strings.Cut(line, " - ")
		if f := strings.Fields(super); ok && len(f) > 1 && strings.HasPrefix(mount, strconv.FormatUint(id, 10)+" ") {
			return f[1]
		}
	}
	return ""
}

// Server implements fs.Servers.
func (l *localServers) Server(id fs.ServerID) (fs.ShardStore, error) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	if s, ok := l.m[id]; ok {
		return s, nil
	}
	return nil, fs.Errorf("chunk server", fs.KindUnavailable, "", "server %d is not on this node", id)
}

func (l *localServers) ids() []fs.ServerID {
	l.mu.RLock()
	defer l.mu.RUnlock()
	var ids []fs.ServerID
	for id := range l.m {
		ids = append(ids, id)
	}
	slices.Sort(ids)
	return ids
}

// all returns the servers with their IDs.
func (l *localServers) all() map[fs.ServerID]fs.ShardStore {
	l.mu.RLock()
	defer l.mu.RUnlock()
	out := make(map[fs.ServerID]fs.ShardStore, len(l.m))
	for id, s := range l.m {
		out[id] = s
	}
	return out
}

func (l *localServers) path(id fs.ServerID) string {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.paths[id]
}

// status asks every server how it feels.
func (l *localServers) status(ctx context.Context) []fs.ServerStatus {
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

// noteRetained learns how much each server retains: the leader's status of a server is the one that
// was reported, less that.
func (l *localServers) noteRetained(reported, leaders []fs.ServerStatus) {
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

// usage is status as users see it: what a server retains counts as free.
func (l *localServers) usage(ctx context.Context) []fs.ServerStatus {
	list := l.status(ctx)
	l.mu.RLock()
	defer l.mu.RUnlock()
	for i := range list {
		s := &list[i]
		bytes := min(l.retained[s.ID], s.LiveBytes)
		s.Free, s.LiveBytes = min(s.Free+bytes, max(s.Capacity, s.Free)), s.LiveBytes-bytes
	}
	return list
}

func (l *localServers) cpuIdle() float64 { return l.cpu.idle() }

// localDisk is a chunk server under the ID that the metadata gave it. Folders on one
// file system share its space: each reports its share.
type localDisk struct {
	fs.ShardStore
	id fs.ServerID
	l  *localServers
}

// Get implements fs.ShardStore.
func (d localDisk) Get(ctx context.Context, addr fs.ShardAddr, off int, dst []byte) error {
	triggers.NoteRead(ctx, len(dst), true)
	return d.ShardStore.Get(ctx, addr, off, dst)
}

// distantDisks are the chunk servers of other nodes. It implements fs.Servers.
type distantDisks struct{ fs.Servers }

// Server implements fs.Servers.
func (d distantDisks) Server(id fs.ServerID) (fs.ShardStore, error) {
	s, err := d.Servers.Server(id)
	if err != nil {
		return nil, err
	}
	return distantDisk{s}, nil
}

type distantDisk struct{ fs.ShardStore }

// Get implements fs.ShardStore.
func (d distantDisk) Get(ctx context.Context, addr fs.ShardAddr, off int, dst []byte) error {
	triggers.NoteRead(ctx, len(dst), false)
	return d.ShardStore.Get(ctx, addr, off, dst)
}

// Carried implements client.Carrier.
func (d distantDisk) Carried() (machine string, bytes uint64) { return client.Carried(d.ShardStore) }

// Status implements fs.ShardStore.
func (d localDisk) Status(ctx context.Context) (fs.ServerStatus, error) {
	st, err := d.ShardStore.Status(ctx)
	st.ID = d.id
	n := d.l.sharers(d.id)
	st.Capacity, st.Free = st.Capacity/n, st.Free/n
	return st, err
}

// cpuMeter tells the share of idle CPU between its last two samples, from /proc/stat.
type cpuMeter struct {
	mu          sync.Mutex
	busy, total uint64 // jiffies at the last sample
	share       float64
	known       bool
}

func (c *cpuMeter) sample() {
	b, err := os.ReadFile("/proc/stat")
	if err != nil {
		return
	}
	line, _, _ := strings.Cut(string(b), "\n")
	var busy, total uint64
	for i, f := range strings.Fields(line) {
		v, err := strconv.ParseUint(f, 10, 64)
		if err != nil || i > 8 { // i 0 is "cpu"; behind steal come guest times, counted in user
			continue
		}
		total += v
		if i != 4 && i != 5 { // idle and iowait
			busy += v
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.total != 0 && total > c.total {
		c.share, c.known = 1-float64(busy-c.busy)/float64(total-c.total), true
	}
	c.busy, c.total = busy, total
}

func (c *cpuMeter) idle() float64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.known {
		return 1
	}
	return c.share
}
