package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/fs/trust"
	"github.com/wakefs/wakefs/fs/wire"
	"github.com/wakefs/wakefs/meta"
)

// What becomes of nodes without which the file system has gone on: another one was started from a copy of the metadata (Restore), or decides alone
// (Recover). Their metadata is of the past, and must neither be served nor make a second file system with that of others. Their disks have what files
// need: they come back by a token, with an empty data directory or the old one.

// ErrRemoved says that the others do not let this node in any more.
var ErrRemoved = errors.New("this node was taken out of the file system (wakefs node remove): its data directory and disks may be deleted")

// PastError says that the file system has gone on without a node's metadata.
type PastError struct {
	data, at   string
	unverified bool // see trust.Successor
}

func (e *PastError) Error() string {
	if e.unverified {
		return e.claim() + "\n  that node has other keys than this one, so its claim cannot be verified: " +
			"if nobody has run `wakefs restore`, find out what listens at " + e.at
	}
	return e.claim()
}

func (e *PastError) claim() string {
	return fmt.Sprintf("the file system goes on without the metadata in %s: the node at %s has other metadata of it (wakefs restore, wakefs recover)\n"+
		"  to bring this node back with what is on its disks, run `wakefs token --role node` there, and start it once with --join %[2]s --token TOKEN\n"+
		"  if this is the metadata to keep, stop the node there, and start this one again", e.data, e.at)
}

// Gone is why the others do not let a node in any more, if that is what an error says; else nil.
func Gone(err error) error {
	var past *PastError
	switch {
	case errors.As(err, &past), errors.As(err, new(conflictError)):
		return err // it may also say what is wrong with the token
	case errors.Is(err, ErrRemoved):
		return err // it may also say that the keys could not be deleted
	}
	return nil
}

// Removed is closed when the others do not let this node in any more. Why says the reason then.
func (n *Node) Removed() <-chan struct{} { return n.removed }

// Why is the reason for Removed.
func (n *Node) Why() error {
	<-n.removed
	return n.why
}

// leave ends this node's part in the file system. The first reason counts.
func (n *Node) leave(why error) {
	n.leaving.Do(func() {
		n.why = why
		close(n.removed)
	})
}

// givenUpPrefix begins the names of the folders that setAside makes.
const givenUpPrefix = "given-up-"

// checkPast refuses to start with metadata that was given up.
func (n *Node) checkPast(ctx context.Context) error {
	if at := trust.Runs(ctx, n.layout.System, n.layout.Others); at != "" { // with newer metadata than the copy, which it began with meanwhile
		return &PastError{data: n.cfg.Data, at: at}
	}
	past, err := n.successor(ctx, n.trust, n.knownAddresses(n.trust))
	if past != nil {
		return past
	}
	return err
}

// knownAddresses returns the addresses at which the other nodes were last known.
func (n *Node) knownAddresses(a *trust.Authority) []string {
	addrs := slices.Clone(n.layout.Home)
	for _, o := range a.Nodes() {
		if o.ID != n.layout.Node && o.Addr != "" && !slices.Contains(addrs, o.Addr) {
			addrs = append(addrs, o.Addr)
		}
	}
	return addrs
}

// successor looks among addrs for a node that has gone on without this one's metadata; nil: there
// is none. An unverified claim does not count while a verified peer serves this node's metadata.
// Without such a peer it does: to ignore a node that was restored would make two file systems of
// one.
func (n *Node) successor(ctx context.Context, a *trust.Authority, addrs []string) (*PastError, error) {
	at, verified, err := trust.Successor(ctx, n.dir, n.layout.System, addrs)
	if err != nil || at == "" {
		return nil, err
	}
	if !verified {
		if peer := servingPeer(ctx, a.Identity(), n.knownAddresses(a)); peer != "" {
			n.log.Warn("a node with other keys claims this file system; it is ignored, since a known node serves it",
				"claimant", at, "known", peer)
			return nil, nil
		}
	}
	return &PastError{data: n.cfg.Data, at: at, unverified: !verified}, nil
}

// peerHealthWait is how long peers may take to say whether they serve.
const peerHealthWait = 10 * time.Second

// servingPeer returns the address of a ready node of id's authority and era; empty: there is none.
func servingPeer(ctx context.Context, id *trust.Identity, addrs []string) string {
	ctx, cancel := context.WithTimeout(ctx, peerHealthWait)
	defer cancel()
	found := make(chan string, len(addrs))
	for _, addr := range addrs {
		go func() {
			peer := wire.NewAdmin(wire.ClientOptions{Dial: id.Dial}, addr)
			defer peer.Close()
			if h, err := admin.Call[admin.Health](ctx, peer, healthCall, nil); err != nil || !h.Ready {
				addr = "" // whatever the reason, it vouches for nothing
			}
			found <- addr
		}()
	}
	for range addrs {
		if addr := <-found; addr != "" {
			return addr
		}
	}
	return ""
}

// watchPast ends the node when it meets one that has gone on without it.
func (n *Node) watchPast(background context.Context) {
	n.run(func() {
		select {
		case at := <-n.trust.Past():
			n.leave(&PastError{data: n.cfg.Data, at: at})
		case <-background.Done():
		}
	})
}

// join makes a new node one of the file system that the node at --join is of, and also one whose metadata was given up there. One that has joined only
// learns another address of it.
func (n *Node) join(ctx context.Context) error {
	old, lost := meta.Exists(metaDir(n.cfg.Data)), n.checkLost()
	if (old || n.joined()) && !errors.Is(lost, ErrRemoved) {
		a, err := trust.Open(n.dir, n.layout.Node, nil, time.Now)
		if err != nil {
			return err
		}
		past, err := n.successor(ctx, a, []string{n.cfg.Join})
		if err != nil {
			return err
		}
		if past != nil {
			lost = past
		}
	}
	if lost != nil && n.cfg.Token == "" {
		return lost
	}
	if lost == nil && old && !n.joined() && n.layout.System != "" && trust.SystemAt(ctx, n.cfg.Join) == n.layout.System {
		return nil // it began the file system, and looks for the others, see findMoved
	}
	if lost == nil && old && !n.joined() {
		return fmt.Errorf("%s has a file system of its own, so this node cannot join another: give an empty --data", n.cfg.Data)
	}
	if lost != nil || !n.joined() {
		if err := n.cfg.checkToken(); err != nil {
			return err
		}
		if err := n.checkDisksOf(trust.SystemAt(ctx, n.cfg.Join)); err != nil {
			return err
		}
		id, err := trust.JoinNode(ctx, n.dir, n.cfg.Join, n.cfg.Token, hostName(), n.setAside)
		if err != nil {
			return errors.Join(lost, fmt.Errorf("joining the node at %s: %w", n.cfg.Join, err))
		}
		n.layout.Node, n.layout.GivenUp, n.layout.Fresh = id, nil, true
		if slices.ContainsFunc(n.slots, func(s slot) bool { return !s.id.Blank() && !s.wipe }) {
			n.rejoined, n.layout.SweepAfter = true, n.keepStrays()
		}
	}
	n.layout.Home = []string{n.cfg.Join}
	return n.layout.save(n.dir)
}

// checkLost refuses to go on if the metadata is gone of a node that has others. It had voted, and must not do so again under the same name: it has forgotten for
// whom, and what was committed with its help. Nor does a node go on that was removed.
func (n *Node) checkLost() error {
	if wiped, err := trust.Wiped(n.dir); err != nil {
		return fmt.Errorf("reading trust.json in %s: %w", n.cfg.Data, err)
	} else if wiped {
		return ErrRemoved
	}
	if !n.joined() || n.layout.Fresh || len(n.layout.UUIDs) == 0 || meta.Exists(metaDir(n.cfg.Data)) {
		return nil
	}
	return fmt.Errorf("the metadata in %s is gone, and other nodes have it: run `wakefs token --role node` on one of them, "+
		"and start this one once with --join %s --token TOKEN; it keeps its disks", n.cfg.Data, n.layout.Home[0])
}

// checkDisksOf refuses disks that are not of the file system that this node is about to join, before its token is used.
func (n *Node) checkDisksOf(system fs.SystemID) error {
	for i := range n.slots {
		if s := &n.slots[i]; system != "" && s.id.System != "" && !s.wipe {
			if err := s.belongs(system, nil); err != nil {
				return err
			}
		}
	}
	return nil
}

// keepStrays is until when shards stay that the metadata does not know: newer metadata may be found.
func (n *Node) keepStrays() time.Time {
	return time.Unix(0, n.clock()).Add(keepStrays).UTC().Truncate(time.Second)
}

// setAside moves metadata that was given up out of the way, with what belongs to it.
func (n *Node) setAside() error {
	if !meta.Exists(metaDir(n.cfg.Data)) {
		return nil
	}
	to := givenUpPrefix + time.Unix(0, n.clock()).UTC().Format("20060102-150405")
	if err := n.dir.MkdirAll(to); err != nil {
		return err
	}
	for _, name := range []string{"trust.json", layoutFile} {
		if err := n.dir.Link(name, to+"/"+name); err != nil && fs.KindOf(err) != fs.KindNotFound {
			return err
		}
	}
	if err := n.dir.Rename("meta", to+"/meta"); err != nil {
		return err
	}
	n.log.Warn("the metadata that was given up is set aside; when all files are there it may be deleted", "folder", abs(n.cfg.Data)+"/"+to)
	return errors.Join(n.dir.SyncDir(to), n.dir.SyncDir("."))
}

// checkOthers refuses to go on without other nodes while one of them runs: it has newer metadata. Then says what to do if files are there.
func checkOthers(ctx context.Context, system fs.SystemID, addrs []string, then func(at string) string) error {
	at := trust.Runs(ctx, system, addrs)
	if at == "" {
		return nil
	}
	return fmt.Errorf("the node at %s runs, and is of this file system: nothing was changed, or there would be two of it\n"+
		"  if the files are there, %s\n"+
		"  if it waits for nodes that are lost, stop it, and run `wakefs recover` on the one that ran last of those that still have metadata", at, then(at))
}

// takeBack uses disks again that were declared lost, and are here and well.
func (n *Node) takeBack(ctx context.Context, cluster *fs.ClusterMap) error {
	for _, s := range cluster.Servers {
		i := slices.IndexFunc(n.slots, func(o slot) bool { return o.id.UUID == s.UUID })
		if !s.Lost || i < 0 {
			continue
		}
		disk, err := n.disks.Server(s.ID)
		if err != nil {
			return err
		}
		if st, err := disk.Status(ctx); err != nil || st.Failed != "" {
			continue
		}
		if _, err := n.register(ctx, fs.ServerInfo{ID: s.ID, UUID: s.UUID, Domain: fmt.Sprintf("%s/%d", n.layout.Node, i)}); err != nil {
			return err
		}
		n.layout.SweepAfter = n.keepStrays()
		n.log.Warn("a disk is back that was declared lost; it is used again", "disk", n.slots[i].path)
	}
	return nil
}

// inherit takes nodes off the list whose disks are all here now, and which do not answer: they are what this one was before it lost its data directory.
func (n *Node) inherit(ctx context.Context, before, now *fs.ClusterMap) error {
	has := func(m *fs.ClusterMap, id string) bool {
		return slices.ContainsFunc(m.Servers, func(s fs.ServerInfo) bool { return !s.Lost && s.Node() == id })
	}
	for _, o := range n.trust.Nodes() {
		if o.ID == n.layout.Node || !has(before, o.ID) || has(now, o.ID) || o.Addr != n.addr && n.answers(ctx, &o) {
			continue
		}
		if err := n.trust.Revoke(ctx, o.ID); err != nil && fs.KindOf(err) != fs.KindNotFound {
			return err
		}
	}
	return nil
}

// answers tells whether a node is where it was.
func (n *Node) answers(ctx context.Context, o *fs.Member) bool {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	nc, err := n.identity.Dial(ctx, o.Addr)
	if err == nil {
		_ = nc.Close() // nothing was said
	}
	return err == nil && n.identity.Met(o.Addr) == o.ID
}
