package disks

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs"
)

// classOf returns the class of the device that holds a folder. A device that the kernel cannot
// name, as with NFS or ZFS, is a bulk disk.
func classOf(path string) fs.DiskClass {
	var st unix.Stat_t
	if unix.Stat(path, &st) != nil {
		return fs.BulkDisk
	}
	number := st.Dev
	if source := fileSystemOf(path); filepath.IsAbs(source) && unix.Stat(source, &st) == nil { // btrfs
		number = st.Rdev
	}
	return classOfDevice("/sys", number)
}

// classOfDevice reads the flag rotational of a block device from sysfs.
func classOfDevice(sysfs string, number uint64) fs.DiskClass {
	name := wholeDevice(fmt.Sprintf("%s/dev/block/%d:%d", sysfs, unix.Major(number), unix.Minor(number)))
	flag, err := os.ReadFile(filepath.Join(sysfs, "block", name, "queue", "rotational"))
	if err == nil && strings.TrimSpace(string(flag)) == "0" {
		return fs.FastDisk
	}
	return fs.BulkDisk
}

// classFor returns the class to register for an open disk: that of the node's settings, or else the
// recorded one, or else that of its device.
func (p *opener) classFor(cluster *fs.ClusterMap, uuid, path string) fs.DiskClass {
	var recorded fs.DiskClass
	if s := findUUID(cluster, uuid); s != nil {
		recorded = s.Class
	}
	if class := cmp.Or(p.Class, recorded); class != "" {
		return class
	}
	return classOf(path)
}

// SetClass changes the class of a disk of this node. Errors: KindInvalid and KindUnsupported, after
// which nothing has changed; those of the metadata.
func (m *Manager) SetClass(ctx context.Context, id fs.ServerID, class fs.DiskClass) error {
	refuse := func(kind fs.Kind, format string, args ...any) error {
		return fs.Errorf("disk class", kind, "", format, args...)
	}
	if !class.Valid() {
		return refuse(fs.KindInvalid, "%q is not a class; give fast or bulk", class)
	}
	if m.Class != "" && m.Class != class {
		return refuse(fs.KindInvalid, "the node of disk %d runs with --disk-class %s, which applies to all its disks; "+
			"start the node without that flag first", id, m.Class)
	}
	if err := m.begin(ctx); err != nil {
		return err
	}
	defer m.end()
	cluster, err := m.currentMap(ctx)
	if err != nil {
		return err
	}
	s, err := m.own(&cluster, id)
	if err != nil {
		return err
	}
	if s.Lost {
		return refuse(fs.KindInvalid, "disk %d has been removed; see `wakefs disk list`", id)
	}

	if err := m.recordClass(ctx, &s, class); err != nil {
		return err
	}
	if cluster, err = m.Meta.ClusterMap(ctx); err != nil {
		return err
	}
	if now := findUUID(&cluster, s.UUID); now != nil && now.Class == "" {
		return refuse(fs.KindUnsupported, "the leader runs a release without classes; upgrade all nodes first")
	}
	return nil
}

// recordClass names the disk by its UUID, so that a concurrent drain or removal stays in force.
func (m *Manager) recordClass(ctx context.Context, s *fs.ServerInfo, class fs.DiskClass) error {
	_, err := m.register(ctx, fs.ServerInfo{UUID: s.UUID, Domain: s.Domain, Class: class})
	return err
}

// classifyEvery is the interval between the attempts to record a class that the leader drops.
const classifyEvery = 10 * time.Second

// NoteClasses has the classes recorded that a cluster map lacks for this node's disks. A leader of
// release 0.10.0 stores none, and a disk may have been missing at the start. It never blocks.
func (m *Manager) NoteClasses(cluster *fs.ClusterMap) {
	if slices.ContainsFunc(cluster.Servers, m.lacksClass) {
		select {
		case m.unclassified <- struct{}{}:
		default:
		}
	}
}

func (m *Manager) lacksClass(s fs.ServerInfo) bool {
	return s.Class == "" && !s.Lost && s.Node() == m.node
}

// classify does the work of NoteClasses, until ctx ends.
func (m *Manager) classify(ctx context.Context) {
	for {
		select {
		case <-m.unclassified:
		case <-ctx.Done():
			return
		}
		if err := m.recordClasses(ctx); err != nil && ctx.Err() == nil {
			m.Log.Warn("cannot record the classes of the disks; will retry", "err", err)
		}
		if fs.Sleep(ctx, classifyEvery) != nil {
			return
		}
	}
}

func (m *Manager) recordClasses(ctx context.Context) error {
	if err := m.begin(ctx); err != nil {
		return err
	}
	defer m.end()
	cluster, err := m.currentMap(ctx)
	if err != nil {
		return err
	}
	for _, s := range cluster.Servers {
		if !m.lacksClass(s) || !m.works(&s) {
			continue
		}
		if err := m.recordClass(ctx, &s, m.classFor(&cluster, s.UUID, m.Servers.Path(s.ID))); err != nil {
			return err
		}
	}
	return nil
}
