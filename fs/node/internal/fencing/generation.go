package fencing

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/fs/node/internal/datadir"
	"github.com/wakefs/wakefs/fs/node/internal/peers"
	"github.com/wakefs/wakefs/fs/trust"
	"github.com/wakefs/wakefs/fs/wire"
	"github.com/wakefs/wakefs/meta"
)

// A Guard makes the checks that precede the opening of a node's metadata.
type Guard struct {
	log    *slog.Logger
	data   string // path of dir
	dir    disk.FS
	layout *datadir.Layout
}

// NewGuard returns a Guard for the data directory dir at the path data. It only reads the layout.
func NewGuard(data string, dir disk.FS, layout *datadir.Layout, log *slog.Logger) *Guard {
	return &Guard{log: log, data: data, dir: dir, layout: layout}
}

// givenUpPrefix begins the names of the folders that setAside makes.
const givenUpPrefix = "given-up-"

// checkPast refuses to start with metadata that was given up.
func (g *Guard) CheckGeneration(ctx context.Context, a *trust.Authority) error {
	if at := trust.Runs(ctx, g.layout.System, g.layout.Others); at != "" { // with newer metadata than the copy, which it began with meanwhile
		return &PastError{data: g.data, at: at}
	}
	past, err := g.Successor(ctx, a, g.knownAddresses(a))
	if past != nil {
		return past
	}
	return err
}

// knownAddresses returns the addresses at which the other nodes were last known.
func (g *Guard) knownAddresses(a *trust.Authority) []string {
	addrs := slices.Clone(g.layout.Home)
	for _, o := range a.Nodes() {
		if o.ID != g.layout.Node && o.Addr != "" && !slices.Contains(addrs, o.Addr) {
			addrs = append(addrs, o.Addr)
		}
	}
	return addrs
}

// successor looks among addrs for a node that has gone on without this one's metadata; nil: there
// is none. An unverified claim does not count while a verified peer serves this node's metadata.
// Without such a peer it does: to ignore a node that was restored would make two file systems of
// one.
func (g *Guard) Successor(ctx context.Context, a *trust.Authority, addrs []string) (*PastError, error) {
	at, verified, err := trust.Successor(ctx, g.dir, g.layout.System, addrs)
	if err != nil || at == "" {
		return nil, err
	}
	if !verified {
		if peer := servingPeer(ctx, a.Identity(), g.knownAddresses(a)); peer != "" {
			g.log.Warn("a node with other keys claims this file system; it is ignored, since a known node serves it",
				"claimant", at, "known", peer)
			return nil, nil
		}
	}
	return &PastError{data: g.data, at: at, unverified: !verified}, nil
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
			if h, err := admin.Call[admin.Health](ctx, peer, peers.HealthCall, nil); err != nil || !h.Ready {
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

// checkLost refuses to go on if the metadata is gone of a node that has others. It had voted, and must not do so again under the same name: it has forgotten for
// whom, and what was committed with its help. Nor does a node go on that was removed.
func (g *Guard) CheckMetadata() error {
	if wiped, err := trust.Wiped(g.dir); err != nil {
		return fmt.Errorf("reading trust.json in %s: %w", g.data, err)
	} else if wiped {
		return ErrRemoved
	}
	if !g.layout.Joined() || g.layout.Fresh || len(g.layout.UUIDs) == 0 || meta.Exists(datadir.MetaDir(g.data)) {
		return nil
	}
	return fmt.Errorf("the metadata in %s is gone, and other nodes have it: run `wakefs token --role node` on one of them, "+
		"and start this one once with --join %s --token TOKEN; it keeps its disks", g.data, g.layout.Home[0])
}

// setAside moves metadata that was given up out of the way, with what belongs to it.
func (g *Guard) SetAside() error {
	if !meta.Exists(datadir.MetaDir(g.data)) {
		return nil
	}
	to := givenUpPrefix + time.Now().UTC().Format("20060102-150405")
	if err := g.dir.MkdirAll(to); err != nil {
		return err
	}
	for _, name := range []string{"trust.json", datadir.LayoutFile} {
		if err := g.dir.Link(name, to+"/"+name); err != nil && fs.KindOf(err) != fs.KindNotFound {
			return err
		}
	}
	if err := g.dir.Rename("meta", to+"/meta"); err != nil {
		return err
	}
	g.log.Warn("the metadata that was given up is set aside; when all files are there it may be deleted", "folder", datadir.Abs(g.data)+"/"+to)
	return errors.Join(g.dir.SyncDir(to), g.dir.SyncDir("."))
}

// checkOthers refuses to go on without other nodes while one of them runs: it has newer metadata. Then says what to do if files are there.
func CheckOthersStopped(ctx context.Context, system fs.SystemID, addrs []string, then func(at string) string) error {
	at := trust.Runs(ctx, system, addrs)
	if at == "" {
		return nil
	}
	return fmt.Errorf("the node at %s runs, and is of this file system: nothing was changed, or there would be two of it\n"+
		"  if the files are there, %s\n"+
		"  if it waits for nodes that are lost, stop it, and run `wakefs recover` on the one that ran last of those that still have metadata", at, then(at))
}
