package node

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/backup"
	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/datadir"
	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/metarouter"
	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/scrub"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/wire"
	"github.com/wakefs/wakefs/meta"
)

// openMeta opens this node's replica of the metadata.
func (n *Node) openMeta(ctx context.Context) error {
	o := meta.Options{
		Dir: datadir.MetaDir(n.cfg.Data), Logger: n.log.With("part", "meta"), Servers: n.servers, Clock: n.clock,
		Copies:  n.openCopyDirs(),
		Streams: n.raft, Peers: n.tracker.Candidates, Join: n.layout.Joined(), KeepDead: n.cfg.KeepDeleted,
		Furthest: func() (uint64, string) { return n.peers.Furthest(ctx, n.log) },
	}
	if n.layout.Joined() {
		o.Name = n.layout.Node
	}
	o.WaitForNodes, o.History, o.SnapshotEvery = n.cfg.WaitForNodes, n.cfg.History, n.cfg.SnapshotEvery
	o.Generation = n.trust.Generation()
	o.Accepted = n.meter.AddWrites
	o.Acked = n.acks.Note
	n.copyRequests = make(backup.Requests)
	o.CopyMetadata = n.copyRequests.Copy
	sizes := n.cfg.sizes()
	o.Cache, o.BlockCache = sizes.records, sizes.blocks
	o.TxMemory = n.cfg.txMemory()
	n.tuneMeta(&o)
	m, err := meta.Open(o)
	if err != nil {
		return n.fence.ExplainRollback(err)
	}
	n.meta = m
	n.group.OnClose("the metadata", func(context.Context) error { return m.Close() })
	n.group.Go("the check for a fork", func(ctx context.Context) { n.fence.WatchFork(ctx, m.Stopped) })
	return nil
}

// openRouter connects to the metadata leader, waiting until there is one, and enrolls this node.
func (n *Node) openRouter(ctx context.Context) error {
	nodes := n.trust.Nodes()
	seeds := slices.Clone(n.layout.Home)
	if n.cfg.Join != "" && !slices.Contains(seeds, n.cfg.Join) {
		seeds = append(seeds, n.cfg.Join)
	}
	n.router = metarouter.New(n.meta, n.peers, n.trust.SessionKey(), nodes, seeds)
	n.served.Router.Store(n.router)
	if n.listener != nil {
		n.group.Go("the search for moved nodes", func(ctx context.Context) { n.tracker.FindMoved(ctx, seeds, n.router.Remote().SetAddrs) })
	}
	n.group.OnClose("the connection to the leader", func(context.Context) error { n.router.Close(); return nil })
	n.sessions = metarouter.NewSessions(n.router, n.fence, n.health.SetWaiting, n.log)
	if !n.router.Others() {
		if err := n.awaitOwnElection(ctx); err != nil {
			return err
		}
	}
	var err error
	if n.session, err = n.sessions.Open(ctx, n.group, "node"); err != nil {
		return err
	}
	st, err := n.session.Status(ctx)
	if err != nil {
		return err
	}
	if err := n.identify(st.System); err != nil {
		return err
	}
	if err := n.holdTokens(ctx); err != nil {
		return err
	}
	if err := n.trust.Use(ctx, n.session); err != nil || n.listener == nil {
		return err
	}
	if err := n.fence.CheckClone(ctx); err != nil { // the membership list is current only now
		return err
	}
	err = n.trust.Enroll(ctx, wire.HostName(), n.peers.Addr(), n.meta.Name())
	if fs.KindOf(err) == fs.KindNoSpace && !n.router.Others() {
		n.log.Warn("the metadata disk is full: no other node can join", "err", err)
		return nil
	}
	return err
}

// awaitOwnElection waits until a node that knows no others leads. The only voter gets there however
// slow its machine is. With other voters it may never, so that wait is limited.
func (n *Node) awaitOwnElection(ctx context.Context) error {
	if members := n.meta.Members(); len(members) == 1 && members[0].Name == n.meta.Name() {
		return n.meta.WaitLeader(ctx)
	}
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	return n.meta.WaitLeader(ctx)
}

// identify checks that the data directory belongs to the file system in the metadata, and records
// the ID if it has none yet.
func (n *Node) identify(system fs.SystemID) error {
	if n.layout.System != "" && n.layout.System != system {
		return fmt.Errorf("%s belongs to file system %s, but the metadata in it to %s: "+
			"put the original metadata back, or restore it from the disks with `wakefs restore`",
			n.cfg.Data, n.layout.System, system)
	}
	if n.layout.System == system {
		return nil
	}
	n.layout.System = system
	return n.trust.IssueCertificate(system)
}

// openCopies compares the metadata with the state of the disks, and starts copying it to them.
func (n *Node) openCopies(ctx context.Context) error {
	n.copier = backup.NewCopier(n.meta, n.dir, n.session, n.servers.Opened, n.started, n.clock, n.log)
	if !n.router.Others() || n.layout.Alone { // in a cluster, the other replicas are the reference
		if err := n.copier.CheckBehind(ctx, &n.layout); err != nil {
			return err
		}
		n.copier.NotePosition()
	} else if n.rejoined {
		if err := n.copier.CheckAhead(ctx, &n.layout); err != nil {
			return err
		}
	}
	n.grace = backup.OpenGrace(n.dir, n.layout.SweepAfter, n.clock(), n.log)
	n.group.Go("the grace of unknown shards", n.grace.Run)
	n.group.Go("the return of misplaced shards", func(ctx context.Context) { n.servers.ReturnMisplaced(ctx, n.session, n.grace.Ends(), n.log) })
	n.group.OnClose("the copies of the metadata", n.copier.Close)
	n.group.Go("the copies of the metadata", func(ctx context.Context) { n.copier.Run(ctx, n.copyRequests) })
	return nil
}

// openScrub starts the periodic scrubs of the shards and the metadata.
func (n *Node) openScrub(context.Context) error {
	n.scrubber = scrub.New(n.meta, n.session, n.peers, n.servers.Openings, n.clock, n.log)
	n.group.Go("the scrub", n.scrubber.RunShards)
	n.group.Go("the scrub", n.scrubber.RunMetadata)
	return nil
}
