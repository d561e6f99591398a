package disks

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/datadir"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/fs/glob"
)

// maxDisks is how many disks a node may have.
const maxDisks = 64

// Add makes the folder at an absolute path a disk of this node, and returns its ID. The folder must
// be missing, empty, or a disk that was removed from this file system. Errors: KindInvalid and
// KindExists, after which nothing has changed; those of the metadata.
func (m *Manager) Add(ctx context.Context, path string) (fs.ServerID, error) {
	m.awaitResponse(path)
	if err := m.begin(ctx); err != nil {
		return 0, err
	}
	defer m.end()
	cluster, err := m.currentMap(ctx)
	if err != nil {
		return 0, err
	}
	slot, err := m.inspectNew(&cluster, path, 0)
	if err != nil {
		return 0, err
	}
	return m.add(ctx, &slot, 0)
}

// awaitResponse reads a folder, and so blocks while its disk hangs. A change calls it before it
// takes its turn, for which all others wait.
func (m *Manager) awaitResponse(path string) {
	if filepath.IsAbs(path) && m.host.CheckPath(filepath.Clean(path)) == nil {
		_, _ = datadir.Inspect("", []string{path}, nil) // inspectNew reports what is wrong
	}
}

// inspectNew returns the slot for a new disk, if the folder is fit for one. It may be that of the
// disk replaced, unless that is 0.
func (m *Manager) inspectNew(cluster *fs.ClusterMap, path string, replaced fs.ServerID) (datadir.Slot, error) {
	refuse := func(err error) (datadir.Slot, error) {
		return datadir.Slot{}, fs.E("add disk", fs.KindInvalid, "", err)
	}
	if !filepath.IsAbs(path) {
		return refuse(fmt.Errorf("%q is not an absolute path", path))
	}
	path = filepath.Clean(path)
	if err := m.host.CheckPath(path); err != nil {
		return refuse(err)
	}
	if err := m.checkApart(cluster, path, replaced); err != nil {
		return datadir.Slot{}, err
	}
	if err := datadir.CheckMounted(path); err != nil {
		return refuse(err)
	}
	l, err := m.layout()
	if err != nil {
		return datadir.Slot{}, err
	}
	folder := l.FolderOf(m.host.Data, path)
	if len(l.Disks) >= maxDisks && !slices.Contains(l.Disks, folder) {
		return refuse(fmt.Errorf("a node has at most %d disks; remove one first", maxDisks))
	}
	slots, err := datadir.Inspect(m.host.Data, []string{folder}, nil)
	if err == nil {
		err = datadir.CheckFolders(&datadir.Layout{}, slots)
	}
	if err == nil {
		err = m.checkContent(cluster, &slots[0])
	}
	if err != nil {
		return refuse(err)
	}
	return slots[0], nil
}

// checkApart refuses a path that is another disk of this node, or overlaps with one.
func (m *Manager) checkApart(cluster *fs.ClusterMap, path string, replaced fs.ServerID) error {
	resolved := datadir.Resolve(path)
	for id, other := range m.Servers.Paths() {
		at := datadir.Resolve(other)
		switch {
		case id == replaced && other == path:
		case at == resolved:
			s, err := m.own(cluster, id)
			if err == nil && !m.works(&s) {
				return fs.Errorf("add disk", fs.KindInvalid, path,
					"this is the folder of disk %d, which cannot be used: %s", id, replaceAdvice(id))
			}
			return fs.Errorf("add disk", fs.KindExists, path, "this is disk %d already", id)
		case glob.Within(resolved, at), glob.Within(at, resolved):
			return fs.Errorf("add disk", fs.KindInvalid, path,
				"this folder and disk %d (%s) contain one another; give a folder on another disk", id, other)
		}
	}
	return nil
}

// checkContent refuses a folder with data that is not this node's to take.
func (m *Manager) checkContent(cluster *fs.ClusterMap, s *datadir.Slot) error {
	if fs.KindOf(s.Err) == fs.KindNotFound {
		parent, err := disk.OpenDir(filepath.Dir(s.Path))
		if err != nil {
			return fmt.Errorf("%w: is the path right, and is the disk mounted?", err)
		}
		return parent.Close()
	}
	if s.Err != nil {
		return fmt.Errorf("%s cannot be read: %w", s.Path, s.Err)
	}
	if s.ID.Blank() {
		return nil
	}
	known := findUUID(cluster, s.ID.UUID)
	switch {
	case known == nil && s.ID.System != m.system:
		return fmt.Errorf("%s is a disk of another file system, or is damaged, and may have the only copy of files; "+
			"give an empty folder", s.Path)
	case known != nil && (!known.Lost || m.Servers.Path(known.ID) != "") && !m.addedHalfway(known):
		return fmt.Errorf("%s is disk %d or a copy of it, and that disk has not been removed; "+
			"see `wakefs disk list` for where it belongs", s.Path, known.ID)
	}
	return nil
}

// addedHalfway reports whether a disk is registered for this node, which does not serve it.
func (m *Manager) addedHalfway(s *fs.ServerInfo) bool {
	return s.Node() == m.node && m.Servers.Path(s.ID) == ""
}

func findUUID(cluster *fs.ClusterMap, uuid string) *fs.ServerInfo {
	i := slices.IndexFunc(cluster.Servers, func(s fs.ServerInfo) bool { return s.UUID == uuid })
	if i < 0 {
		return nil
	}
	return &cluster.Servers[i]
}

// add opens, records, registers and serves the disk in a slot. replaced is as for inspectNew.
func (m *Manager) add(ctx context.Context, s *datadir.Slot, replaced fs.ServerID) (fs.ServerID, error) {
	// Other changes go on meanwhile, because no server watches this disk yet, and it may hang.
	m.end()
	server, err := m.openServer(s)
	m.turn <- struct{}{}
	if err != nil {
		return 0, fs.E("add disk", fs.KindOf(err), s.Path, err)
	}
	cluster, err := m.currentMap(ctx)
	if err == nil {
		err = cmp.Or(m.checkApart(&cluster, s.Path, replaced), m.checkContent(&cluster, s))
	}
	if err != nil {
		m.Servers.noteClosed(server.UUID())
		return 0, errors.Join(err, server.Close())
	}
	info := fs.ServerInfo{UUID: server.UUID(), Domain: m.unusedDomain(&cluster)}
	info.Class = m.classFor(&cluster, info.UUID, s.Path)
	if known := findUUID(&cluster, info.UUID); known != nil {
		info.ID = known.ID // which ends its being lost
	}
	err = m.changeLayout(func(l *datadir.Layout) {
		l.PutDisk(s.Folder, info.UUID)
		if s.ID.Segments { // the next start looks for misplaced shards too
			l.SweepAfter = datadir.SweepDeadline(m.Clock())
		}
	})
	var id fs.ServerID
	if err == nil {
		id, err = m.register(ctx, info)
	}
	if err != nil {
		m.Servers.noteClosed(info.UUID)
		return 0, fs.Errorf("add disk", fs.KindOf(err), s.Path,
			"%w; repeat the command, or the node may add the disk at its next start", errors.Join(err, server.Close()))
	}
	m.serveDisk(id, s, info.UUID, server, nil)
	m.Log.Warn("a disk was added", "disk", s.Path, "id", id)
	if s.ID.Segments {
		m.Group.GoLogged("misplaced shards", func(ctx context.Context) error {
			_, err := m.Servers.returnFrom(ctx, m.Meta, id, server)
			return err
		})
	}
	m.host.Changed()
	return id, nil
}

// unusedDomain returns a failure domain that no disk in use has.
func (m *Manager) unusedDomain(cluster *fs.ClusterMap) string {
	for number := 0; ; number++ {
		domain := m.domain(number)
		if !slices.ContainsFunc(cluster.Servers, func(s fs.ServerInfo) bool { return !s.Lost && s.Domain == domain }) {
			return domain
		}
	}
}
