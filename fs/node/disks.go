package node

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/wakefs/wakefs/chunks"
	"github.com/wakefs/wakefs/chunks/segment"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/meta"
)

// What a node stands on: its data directory, the metadata in it, and its disks.

// openData takes possession of the data directory.
func (n *Node) openData(context.Context, context.Context) error {
	if err := n.endKilled(); err != nil {
		return err
	}
	if err := n.findDisks(); err != nil {
		return err // before anything is written
	}
	dir, err := disk.MakeReal(n.cfg.Data)
	if err != nil {
		return err
	}
	n.dir = dir
	n.onClose(func(context.Context) error { return dir.Close() })
	lock, err := lockData(dir, n.cfg.Data)
	if err != nil {
		return err
	}
	n.onClose(func(context.Context) error { return lock.Close() })
	return nil
}

// metaDir is where a data directory has its metadata.
func metaDir(data string) string { return filepath.Join(data, "meta") }

// findDisks looks at what the node has, and whether it may begin anew if it has no metadata.
func (n *Node) findDisks() (err error) {
	if n.layout, err = loadLayout(n.cfg.Data); err != nil {
		return err
	}
	folders, err := n.cfg.folders(&n.layout)
	if err != nil {
		return err
	}
	if n.slots, err = n.cfg.inspectSlots(folders); err != nil {
		return err
	}
	if err := checkFolders(&n.layout, n.slots); err != nil {
		return err
	}
	if meta.Exists(metaDir(n.cfg.Data)) || n.joined() || n.cfg.Join != "" {
		return nil
	}
	err = checkUnused(n.cfg.Data, &n.layout, n.slots)
	n.layout = layout{Version: dataVersion}
	return err
}

func (n *Node) openMeta(ctx, background context.Context) error {
	var copies []disk.FS
	for i := range n.slots {
		if n.slots[i].id.Blank() {
			continue
		}
		d, err := disk.OpenReal(n.slots[i].path)
		if err != nil {
			continue // it has gone since; openDisks tells
		}
		n.onClose(func(context.Context) error { return d.Close() })
		copies = append(copies, d)
	}
	o := meta.Options{
		Dir: metaDir(n.cfg.Data), Logger: n.log.With("part", "meta"), Servers: n.servers, Clock: n.clock, Copies: copies,
		Streams: n.raft, Peers: n.peers, Join: n.joined(), KeepDead: n.cfg.KeepDeleted,
		Furthest: func() (uint64, string) { return n.furthestPeer(ctx) },
	}
	if n.joined() {
		o.Name = n.layout.Node
	}
	m, err := meta.Open(o)
	if err != nil {
		return n.explainRollback(err)
	}
	n.meta = m
	n.onClose(func(context.Context) error { return m.Close() })
	n.run(func() { n.watchForFork(background) })
	return nil
}

// identify compares the file system's ID in the metadata, which has it first, with the data directory's.
func (n *Node) identify(system fs.SystemID) error {
	if n.layout.System != "" && n.layout.System != system {
		return fmt.Errorf("%s is of file system %s, but the metadata in it is of %s: put back the metadata that was there, or bring it back from the disks with `wakefs restore`",
			n.cfg.Data, n.layout.System, system)
	}
	if n.layout.System == system {
		return nil
	}
	n.layout.System = system
	return n.trust.Show(system)
}

// openDisks opens a chunk server on each disk and registers it. A disk that is not there is
// left out: its shards are rebuilt from the others'.
func (n *Node) openDisks(ctx, background context.Context) error {
	cluster, err := n.session.ClusterMap(ctx)
	if err != nil {
		return err
	}
	known := func(uuid string) bool {
		return slices.ContainsFunc(cluster.Servers, func(s fs.ServerInfo) bool { return s.UUID == uuid })
	}
	if err := assign(n.layout.System, known, &n.layout, n.slots); err != nil {
		return err
	}
	for i := range cluster.Servers {
		if s := &cluster.Servers[i]; !s.Lost && slices.Contains(n.layout.GivenUp, s.UUID) {
			s.Lost = true
			if _, err := n.register(ctx, *s); err != nil {
				return err
			}
			n.log.Warn("a disk is lost, as was said when the metadata was restored; its shards are being rebuilt", "lost", s.ID)
		}
	}
	cache := pebble.NewCache(8 << 20)
	defer cache.Unref()
	l := n.layout
	l.GivenUp, l.Fresh = nil, false
	l.Disks, l.UUIDs = make([]string, len(n.slots)), make([]string, len(n.slots))
	open := func(there bool) error {
		for i := range n.slots {
			s := &n.slots[i]
			if s.id.Blank() == there {
				continue
			}
			uuid, err := n.openDisk(ctx, s, fmt.Sprintf("%s/%d", n.layout.Node, i), cache)
			if err != nil {
				return err
			}
			l.Disks[i], l.UUIDs[i] = s.folder, uuid
		}
		return nil
	}
	if err := open(true); err != nil { // which shows whether they work, before others are given up
		return err
	}
	if err := n.takeBack(ctx, &cluster); err != nil {
		return err
	}
	l.SweepAfter = n.layout.SweepAfter
	if err := n.checkReplace(ctx, &cluster); err != nil {
		return err
	}
	if err := n.tellMissing(ctx, &cluster); err != nil {
		return err
	}
	if err := open(false); err != nil {
		return err
	}
	if err := n.succeed(ctx, &cluster); err != nil {
		return err
	}
	if err := l.save(n.dir); err != nil {
		return err
	}
	n.layout = l
	return n.openStripes(ctx, background)
}

// openStripes makes the way to all disks there are, and tells the others of those here.
func (n *Node) openStripes(ctx, background context.Context) error {
	n.stripes = client.NewStripes(n.session, n.servers, uint64(n.clock()))
	n.stripes.LimitBuffers(int64(n.cfg.Buffers))
	if err := n.report(ctx); err != nil {
		return err
	}
	n.run(func() {
		t := time.NewTicker(reportEvery)
		defer t.Stop()
		for {
			select {
			case <-t.C:
				err := n.report(background)
				if n.home.Others() && fs.KindOf(err) == fs.KindPermission {
					n.leave(n.confirmRemoval(background))
					return
				}
				if err != nil && background.Err() == nil {
					n.log.Warn("the disks' state cannot be reported", "err", err)
				}
			case <-background.Done():
				return
			}
		}
	})
	return nil
}

// openDisk opens the chunk server of a slot and returns its UUID.
func (n *Node) openDisk(ctx context.Context, s *slot, domain string, cache *pebble.Cache) (uuid string, err error) {
	if s.lost != "" && !s.wipe && !n.cfg.Replace {
		return s.lost, n.leaveOut(ctx, s, s.lost, domain, fmt.Errorf("the disk %s is missing", s.path), cache)
	}
	server, err := n.openServer(s, cache)
	if err != nil && s.id.UUID != "" && broken(err) {
		n.log.Error("a disk cannot be used: its shards are rebuilt from the others as they are read", "disk", s.path, "err", err)
		return s.id.UUID, n.leaveOut(ctx, s, s.id.UUID, domain, err, cache)
	}
	if err != nil {
		return "", fmt.Errorf("disk %s: %w", s.path, err)
	}
	id, err := n.register(ctx, fs.ServerInfo{UUID: server.UUID(), Domain: domain})
	if err != nil {
		return "", err
	}
	n.keepDisk(id, s, server.UUID(), server, nil, cache)
	if s.lost != "" {
		lost, err := n.register(ctx, fs.ServerInfo{UUID: s.lost, Domain: domain})
		if err != nil {
			return "", err
		}
		if _, err := n.register(ctx, fs.ServerInfo{ID: lost, UUID: s.lost, Domain: domain, Lost: true}); err != nil {
			return "", err
		}
		n.log.Warn("a lost disk is replaced; its shards are being rebuilt", "disk", s.path, "lost", lost, "new", id)
	}
	return server.UUID(), nil
}

// broken tells whether an error of opening a disk is the disk's own, which others make up for: not one that a person can end.
func broken(err error) bool {
	switch fs.KindOf(err) {
	case fs.KindWouldBlock, fs.KindInvalid, fs.KindUnsupported, fs.KindAccess:
		return false
	}
	return true
}

// leaveOut registers a disk that cannot be used now.
func (n *Node) leaveOut(ctx context.Context, s *slot, uuid, domain string, why error, cache *pebble.Cache) error {
	id, err := n.register(ctx, fs.ServerInfo{UUID: uuid, Domain: domain})
	if err == nil {
		n.keepDisk(id, s, uuid, nil, why, cache)
	}
	return err
}

// lookForDisk is how often a disk that is away is looked for.
const lookForDisk = 2 * time.Second

// keepDisk serves the disk of a slot for as long as the node runs, while it is there.
func (n *Node) keepDisk(id fs.ServerID, s *slot, uuid string, here chunks.Opened, why error, cache *pebble.Cache) {
	cache.Ref()
	back := slot{path: s.path, id: segment.Identity{UUID: uuid, System: n.layout.System}}
	d := chunks.NewDisk(id, here, why, func() (chunks.Opened, error) {
		if err := back.isThere(uuid); err != nil {
			return nil, err
		}
		o, err := n.openServer(&back, cache)
		if err != nil {
			return nil, err
		}
		n.disks.seen(id, fileSystemOf(s.path))
		return o, nil
	}, lookForDisk, n.log.With("part", "chunks", "disk", s.path))
	n.onClose(func(context.Context) error {
		defer cache.Unref()
		return d.Close()
	})
	n.disks.add(id, s.path, d)
	if here != nil {
		n.disks.seen(id, fileSystemOf(s.path))
	}
}

// isThere tells whether a disk is in the slot's folder: an empty folder is what an unmounted disk leaves.
func (s *slot) isThere(uuid string) error {
	dir, err := disk.OpenReal(s.path)
	if err != nil {
		return err
	}
	id, err := segment.Inspect(dir)
	if err == nil && id.UUID != uuid {
		err = fmt.Errorf("%s has disk %q and not %s", s.path, id.UUID, uuid)
	}
	return errors.Join(err, dir.Close())
}

// openedDisk is a chunk server with the folder that it uses alone.
type openedDisk struct {
	*chunks.Server
	dir *disk.Real
}

func (o openedDisk) Close() error { return errors.Join(o.Server.Close(), o.dir.Close()) }

// openServer opens the chunk server in a slot's folder, which is made if it is new.
func (n *Node) openServer(s *slot, cache *pebble.Cache) (o openedDisk, err error) {
	dir, err := disk.MakeReal(s.path)
	if err != nil {
		return o, err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, dir.Close())
		}
	}()
	if s.wipe {
		if err := segment.Wipe(dir); err != nil {
			return o, err
		}
		n.log.Warn("the disk was wiped, as --wipe says", "disk", s.path)
	}
	server, err := chunks.Open(chunks.Options{
		ID: 1, Disk: dir, Segment: segment.Options{Cache: cache, System: n.layout.System, UUID: s.id.UUID},
		Logger: n.log.With("part", "chunks", "disk", s.path), CPUIdle: n.disks.cpuIdle,
		OnCorrupt: func(a fs.ShardAddr) {
			if j := n.janitor.Load(); j != nil {
				j.Degraded(a.Stripe)
			}
		},
	})
	if err != nil {
		return o, err
	}
	n.dataDisks.put(dataDisk{s.path, dir, server})
	return openedDisk{server, dir}, nil
}

func (n *Node) register(ctx context.Context, info fs.ServerInfo) (fs.ServerID, error) {
	info.Addr = n.addr
	res, err := n.session.Propose(ctx, &fs.Tx{Time: n.clock(), Ops: []fs.Op{&fs.PutServer{Info: info}}}, fs.Committed)
	if err != nil {
		return 0, err
	}
	return fs.ServerID(res.Ops[0].ID), nil
}

// reportEvery is how often a node and the metadata tell each other how things are.
const reportEvery = time.Second

// report tells the metadata how the disks feel and learns the cluster as it is.
func (n *Node) report(ctx context.Context) error {
	disks := n.disks.status(ctx)
	m, err := n.session.ReportStatus(ctx, disks)
	if err != nil {
		return err
	}
	n.disks.noteRetained(disks, m.Status)
	n.stripes.Learn(m)
	n.stripes.Patient.Store(n.servers.learn(m.Servers))
	if err := n.trust.Learn(ctx); err != nil {
		return err
	}
	n.checkDisplaced()
	n.learnPeers(&m)
	st, err := n.meta.Status()
	if err != nil {
		return err
	}
	n.repair.see(st.Degraded)
	shared := n.home.Others() || severalMounts(st.Sessions, n.mountName())
	if was := n.shared.Swap(shared); shared && !was {
		if m := n.view.mount.Load(); m != nil {
			m.Changed(fs.Change{}) // what its kernel believes for long, it shall ask again from now on
		}
	}
	return client.KeepSession(ctx, n.session)
}
