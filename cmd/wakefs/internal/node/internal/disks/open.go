package disks

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/wakefs/wakefs/chunks"
	"github.com/wakefs/wakefs/chunks/segment"
	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/datadir"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/fs/lifecycle"
)

// Options are the arguments of Open.
type Options struct {
	Slots   []datadir.Slot
	Layout  *datadir.Layout // as of the last run; Open may postpone its SweepAfter
	Replace bool            // an empty folder replaces the disk that was there
	Zone    string          // of this node; empty to keep the recorded one, "." for none
	Class   fs.DiskClass    // of all disks of this node; empty to let each have its own

	Meta      fs.Meta
	Servers   *Cluster              // receives the servers
	Group     *lifecycle.Group      // closes them
	OnCorrupt func(fs.ShardAddr)    // called when a server finds a corrupt shard
	Released  func(path string)     // called when a disk has failed or is removed, to close its folder
	Tune      func(*chunks.Options) // adjusts the options of each server
	Clock     func() int64          // ns since the Unix epoch
	Log       *slog.Logger
}

// An opener opens and closes the disks of a node. It is not safe for concurrent use.
type opener struct {
	Options
	node    string // as in Layout, which the node goes on changing
	system  fs.SystemID
	cache   *pebble.Cache // shared by the indexes of all disks
	served  map[fs.ServerID]*chunks.Disk
	closing sync.WaitGroup // the removed disks that are not closed yet
}

// Open opens and registers a chunk server on each disk. A missing disk is left out, and reads
// reconstruct its shards. It returns the Manager of the disks, the new layout, which the caller
// must save, and the cluster map from before the registration.
func Open(ctx context.Context, o Options) (*Manager, datadir.Layout, fs.ClusterMap, error) {
	p := &opener{
		Options: o, node: o.Layout.Node, system: o.Layout.System, cache: pebble.NewCache(8 << 20),
		served: make(map[fs.ServerID]*chunks.Disk),
	}
	m := &Manager{opener: p, turn: make(chan struct{}, 1), unclassified: make(chan struct{}, 1)}
	o.Group.OnClose("the data disks", p.close)
	l, cluster, err := p.openAll(ctx)
	return m, l, cluster, err
}

func (p *opener) close(context.Context) (err error) {
	for _, d := range p.served {
		err = errors.Join(err, d.Close())
	}
	p.closing.Wait()
	p.cache.Unref()
	return err
}

// domain returns the failure domain of the node's disk with the given number.
func (p *opener) domain(number int) string { return path.Join(p.Zone, p.node, strconv.Itoa(number)) }

// recordedZone returns the zone of the node's last start. A node that has rejoined or was restored
// has a new ID, and is recognized by its disks.
func (p *opener) recordedZone(cluster *fs.ClusterMap) (zone string) {
	for _, s := range cluster.Servers {
		isHere := func(slot datadir.Slot) bool { return slot.ID.UUID == s.UUID }
		switch {
		case s.Lost:
		case s.Node() == p.node:
			return s.Zone()
		case slices.ContainsFunc(p.Slots, isHere):
			zone = s.Zone()
		}
	}
	return zone
}

func (p *opener) openAll(ctx context.Context) (l datadir.Layout, cluster fs.ClusterMap, err error) {
	cluster, err = p.Meta.ClusterMap(ctx)
	if err != nil {
		return l, cluster, err
	}
	if p.Zone == "" {
		p.Zone = p.recordedZone(&cluster)
	}

	known := func(uuid string) bool {
		return slices.ContainsFunc(cluster.Servers, func(s fs.ServerInfo) bool { return s.UUID == uuid })
	}
	if err := datadir.Assign(p.Layout.System, known, p.Layout, p.Slots); err != nil {
		return l, cluster, err
	}
	for i := range cluster.Servers {
		if s := &cluster.Servers[i]; !s.Lost && slices.Contains(p.Layout.GivenUp, s.UUID) {
			s.Lost = true
			if _, err := p.register(ctx, *s); err != nil {
				return l, cluster, err
			}
			p.Log.Warn("a disk was declared lost by the restore; its shards are being rebuilt", "lost", s.ID)
		}
	}
	l = *p.Layout
	l.GivenUp, l.Fresh = nil, false
	l.Disks, l.UUIDs = make([]string, len(p.Slots)), make([]string, len(p.Slots))
	open := func(there bool) error {
		for i := range p.Slots {
			s := &p.Slots[i]
			if s.ID.Blank() == there {
				continue
			}
			uuid, err := p.openDisk(ctx, &cluster, s, p.domain(i))
			if err != nil {
				return err
			}
			l.Disks[i], l.UUIDs[i] = s.Folder, uuid
		}
		return nil
	}
	if err := open(true); err != nil { // see whether the present disks work before giving up others
		return l, cluster, err
	}
	if err := p.readmit(ctx, &cluster); err != nil {
		return l, cluster, err
	}
	l.SweepAfter = p.Layout.SweepAfter
	if err := p.checkReplace(ctx, &cluster); err != nil {
		return l, cluster, err
	}
	if err := p.logMissing(ctx, &cluster); err != nil {
		return l, cluster, err
	}
	if err := open(false); err != nil {
		return l, cluster, err
	}
	l.PruneChanges()
	return l, cluster, nil
}

// openDisk opens the chunk server of a slot and returns its UUID.
func (p *opener) openDisk(
	ctx context.Context, cluster *fs.ClusterMap, s *datadir.Slot, domain string,
) (uuid string, err error) {
	if s.Lost != "" && !s.Wipe && !p.Replace {
		return s.Lost, p.registerAbsent(ctx, s, s.Lost, domain, fmt.Errorf("the disk %s is missing", s.Path))
	}
	server, err := p.openServer(s)
	if err != nil && s.ID.UUID != "" && broken(err) {
		p.Log.Error("a disk is unusable: reads reconstruct its shards from the other disks; "+replaceAdvice(s.Path),
			"disk", s.Path, "err", err)
		return s.ID.UUID, p.registerAbsent(ctx, s, s.ID.UUID, domain, err)
	}
	if err != nil {
		return "", fmt.Errorf("disk %s: %w", s.Path, err)
	}
	class := p.classFor(cluster, server.UUID(), s.Path)
	id, err := p.register(ctx, fs.ServerInfo{UUID: server.UUID(), Domain: domain, Class: class})
	if err != nil {
		return "", err
	}
	p.serveDisk(id, s, server.UUID(), server, nil)
	if s.Lost != "" {
		lost, err := p.register(ctx, fs.ServerInfo{UUID: s.Lost, Domain: domain})
		if err != nil {
			return "", err
		}
		if _, err := p.register(ctx, fs.ServerInfo{ID: lost, UUID: s.Lost, Domain: domain, Lost: true}); err != nil {
			return "", err
		}
		p.Log.Warn("a lost disk was replaced; its shards are being rebuilt", "disk", s.Path, "lost", lost, "new", id)
	}
	return server.UUID(), nil
}

// broken reports whether an error in opening a disk is a fault of the disk, which parity covers,
// rather than a mistake that the operator can correct.
func broken(err error) bool {
	switch fs.KindOf(err) {
	case fs.KindWouldBlock, fs.KindInvalid, fs.KindUnsupported, fs.KindAccess:
		return false
	}
	return true
}

// registerAbsent registers a disk that is unusable at present.
func (p *opener) registerAbsent(ctx context.Context, s *datadir.Slot, uuid, domain string, why error) error {
	id, err := p.register(ctx, fs.ServerInfo{UUID: uuid, Domain: domain})
	if err == nil {
		p.serveDisk(id, s, uuid, nil, why)
	}
	return err
}

// reopenInterval is how often a missing disk is looked for.
const reopenInterval = 2 * time.Second

// serveDisk serves the disk of a slot until the node stops, and reopens it whenever it returns.
func (p *opener) serveDisk(id fs.ServerID, s *datadir.Slot, uuid string, here chunks.Opened, why error) {
	back := datadir.Slot{Path: s.Path, ID: segment.Identity{UUID: uuid, System: p.system}}
	log := p.Log.With("part", "chunks", "disk", s.Path)
	reopen := func() (chunks.Opened, error) {
		p.Released(back.Path)
		if err := back.CheckPresent(uuid); err != nil {
			return nil, err
		}
		return p.openServer(&back)
	}
	logged := here == nil // the start has reported it
	d := chunks.NewDisk(id, here, why, func() (chunks.Opened, error) {
		o, err := reopen()
		if err == nil {
			p.Servers.noteHardware(id, back.Path)
		} else if !logged {
			log.Error("a disk has failed: "+replaceAdvice(id), "err", err)
		}
		logged = err != nil
		return o, err
	}, reopenInterval, log)
	p.served[id] = d
	p.Servers.setUUID(id, uuid)
	p.Servers.Add(id, s.Path, d)
	if here != nil {
		p.Servers.noteHardware(id, s.Path)
	}
}

// replaceAdvice says what to do about a disk that cannot be used.
func replaceAdvice(disk any) string {
	return fmt.Sprintf("bring it back, or put an empty disk in its place and run `wakefs disk replace %v`", disk)
}

// openedDisk is a chunk server that owns its folder.
type openedDisk struct {
	*chunks.Server
	dir disk.Dir
}

func (o openedDisk) Close() error { return errors.Join(o.Server.Close(), o.dir.Close()) }

// openServer opens the chunk server in a slot, creating the folder if necessary.
func (p *opener) openServer(s *datadir.Slot) (o openedDisk, err error) {
	dir, err := disk.MakeDir(s.Path)
	if err != nil {
		return o, err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, dir.Close())
		}
	}()
	if s.Wipe {
		if err := segment.Wipe(dir); err != nil {
			return o, err
		}
		p.Log.Warn("erased the disk, as requested by --wipe", "disk", s.Path)
	}
	options := chunks.Options{
		ID: 1, Disk: dir, Segment: segment.Options{Cache: p.cache, System: p.system, UUID: s.ID.UUID},
		Logger: p.Log.With("part", "chunks", "disk", s.Path), CPUIdle: p.Servers.CPUIdle,
		OnCorrupt: p.OnCorrupt, Indispensable: p.Servers.onOneDevice,
	}
	p.Tune(&options)
	server, err := chunks.Open(options)
	if err != nil {
		return o, err
	}
	p.Servers.noteOpened(Disk{s.Path, dir, server, s.ID.Blank()})
	return openedDisk{server, dir}, nil
}

// readmit puts disks back into service that were declared lost but are present and healthy.
func (p *opener) readmit(ctx context.Context, cluster *fs.ClusterMap) error {
	for _, s := range cluster.Servers {
		i := slices.IndexFunc(p.Slots, func(o datadir.Slot) bool { return o.ID.UUID == s.UUID })
		if !s.Lost || i < 0 || slices.Contains(p.Layout.Leaving, s.UUID) {
			continue
		}
		disk, err := p.Servers.Server(s.ID)
		if err != nil {
			return err
		}
		if st, err := disk.Status(ctx); err != nil || st.Failed != "" {
			continue
		}
		if _, err := p.register(ctx,
			fs.ServerInfo{ID: s.ID, UUID: s.UUID, Domain: p.domain(i)}); err != nil {
			return err
		}
		p.Layout.SweepAfter = datadir.SweepDeadline(p.Clock())
		p.Log.Warn("a disk that was declared lost has returned and is in use again", "disk", p.Slots[i].Path)
	}
	return nil
}

func (p *opener) register(ctx context.Context, info fs.ServerInfo) (fs.ServerID, error) {
	return p.Servers.Register(ctx, p.Meta, p.Clock(), info)
}

// Register creates or updates the metadata's record of a disk of this node, and returns its ID.
func (c *Cluster) Register(ctx context.Context, m fs.Meta, now int64, info fs.ServerInfo) (fs.ServerID, error) {
	info.Addr = c.self
	res, err := m.Propose(ctx, &fs.Tx{Time: now, Ops: []fs.Op{&fs.PutServer{Info: info}}}, fs.Committed)
	if err != nil {
		return 0, err
	}
	return fs.ServerID(res.Ops[0].ID), nil
}
