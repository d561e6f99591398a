package disks

import (
	"context"
	"slices"
	"sync/atomic"

	"github.com/wakefs/wakefs/chunks/protection"
	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/datadir"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
)

// A Manager adds (add.go), removes (remove.go) and replaces the disks of a running node. A change
// is recorded in node.json and in the metadata, in such an order that a crash leaves the old disks
// or a change that can be completed. Only erase.go erases anything on a disk.
type Manager struct {
	*opener
	host    Host
	turn    chan struct{} // held during a change; capacity 1
	leaving atomic.Bool   // the layout may have disks that are being removed

	unclassified chan struct{} // signalled by NoteClasses
}

// Host is what a Manager needs from its node.
type Host struct {
	Data string // path of Dir
	Dir  disk.FS
	// CheckPath returns an error if the node's settings forbid a disk at an absolute path.
	CheckPath func(path string) error
	// Need asks the leader how much data needs a disk. With assess, it also fills in Need.Lost
	// and Need.Unreadable.
	Need func(ctx context.Context, id fs.ServerID, assess bool) (Need, error)
	// Changed is called when a disk has been added or removed.
	Changed func()
}

// Need is how much data needs a disk.
type Need struct {
	Stripes uint64 `json:"stripes"` // that have yet to be moved or rebuilt elsewhere
	Bytes   uint64 `json:"bytes"`   // of their data
	Lost    uint64 `json:"lost"`    // bytes that would be lost if the disk were given up now
	Total   uint64 `json:"total"`   // bytes that files and named snapshots take on all disks
	// Unreadable is the bytes that the other disks cannot provide, for any reason.
	Unreadable uint64 `json:"unreadable"`
	// Offsite is the part of Lost that the off-site copy has.
	Offsite uint64 `json:"offsite,omitempty"`
	// Cost is that of doing without the disk.
	Cost protection.Cost `json:"cost"`
}

// Start must be called before any other method, and once the node has saved its layout for the
// last time. It resumes the removals that are under way.
func (m *Manager) Start(h Host) {
	m.host = h
	m.leaving.Store(len(m.Layout.Leaving) > 0)
	m.Group.Go("the removal of a disk", m.finishRemovals)
	m.Group.Go("the classes of the disks", m.classify)
}

// begin waits until no other change is under way. The caller must call end unless it fails.
func (m *Manager) begin(ctx context.Context) error {
	select {
	case m.turn <- struct{}{}:
		return nil
	case <-ctx.Done():
		return fs.E("disk", fs.KindOf(ctx.Err()), "", ctx.Err())
	}
}

func (m *Manager) end() { <-m.turn }

// layout reads node.json.
func (m *Manager) layout() (datadir.Layout, error) {
	l, err := datadir.Load(m.host.Data)
	if err == nil && l.Node != m.node {
		err = fs.Errorf("disk", fs.KindInvalid, m.host.Data,
			"the data directory was deleted or replaced while the node runs; see `wakefs status`")
	}
	return l, err
}

// changeLayout applies change to node.json.
func (m *Manager) changeLayout(change func(*datadir.Layout)) error {
	l, err := m.layout()
	if err != nil {
		return err
	}
	change(&l)
	if err := l.Save(m.host.Dir); err != nil {
		return err
	}
	m.leaving.Store(len(l.Leaving) > 0)
	return nil
}

// currentMap reports the status of the node's disks, so that the leader knows which have just
// failed, and returns the cluster map.
func (m *Manager) currentMap(ctx context.Context) (fs.ClusterMap, error) {
	return m.Meta.ReportStatus(ctx, m.Servers.Status(ctx))
}

// own returns the record of a disk of this node.
func (m *Manager) own(cluster *fs.ClusterMap, id fs.ServerID) (fs.ServerInfo, error) {
	i := slices.IndexFunc(cluster.Servers, func(s fs.ServerInfo) bool { return s.ID == id && s.Node() == m.node })
	if i < 0 {
		return fs.ServerInfo{}, fs.Errorf("disk", fs.KindNotFound, "", "this node has no disk %d; see `wakefs disk list`", id)
	}
	return cluster.Servers[i], nil
}

// works reports whether a disk of this node is in its folder and serves requests.
func (m *Manager) works(s *fs.ServerInfo) bool {
	d := m.Servers.Openings()[s.ID]
	if !d.Works() || m.served[s.ID] == nil {
		return false
	}
	slot := datadir.Slot{Path: m.Servers.Path(s.ID)}
	return d.Server.Do(func() error { return slot.CheckPresent(d.Server.UUID()) }) == nil
}
