package fencing

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/datadir"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/fs/nodefile"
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

// givenUpPrefix is the prefix of the folders that SetAside creates.
const givenUpPrefix = "given-up-"

// CheckGeneration refuses to start with metadata that another node has superseded.
func (g *Guard) CheckGeneration(ctx context.Context, a *trust.Authority) error {
	// a node has started since the restore, with newer metadata
	if at := trust.FindRunning(ctx, g.layout.System, g.layout.Others); at != "" {
		return &SupersededError{data: g.data, at: at}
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

// Successor searches addrs for a node of a later generation, and returns nil if there is none. An
// unverified claim is ignored while a verified peer serves this node's generation. Without such a
// peer the claim counts, because ignoring a restored node would cause split brain.
func (g *Guard) Successor(ctx context.Context, a *trust.Authority, addrs []string) (*SupersededError, error) {
	at, verified, err := trust.Successor(ctx, g.dir, g.layout.System, addrs)
	if err != nil || at == "" {
		return nil, err
	}
	if !verified {
		if peer := servingPeer(ctx, a.Identity(), g.knownAddresses(a)); peer != "" {
			g.log.Warn("ignoring a node with different keys that claims this file system, because a known node serves it",
				"claimant", at, "known", peer)
			return nil, nil
		}
	}
	return &SupersededError{data: g.data, at: at, unverified: !verified}, nil
}

// peerHealthWait is the timeout for the peers' health checks.
const peerHealthWait = 10 * time.Second

// servingPeer returns the address of a ready node with id's authority and generation, or "".
func servingPeer(ctx context.Context, id *trust.Identity, addrs []string) string {
	ctx, cancel := context.WithTimeout(ctx, peerHealthWait)
	defer cancel()
	found := make(chan string, len(addrs))
	for _, addr := range addrs {
		go func() {
			peer := wire.NewAdmin(wire.ClientOptions{Dial: id.Dial}, addr)
			defer peer.Close()
			if h, err := admin.GetHealth.Call(ctx, peer, admin.None{}); err != nil || !h.Ready {
				addr = "" // any failure disqualifies the peer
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

// CheckMetadata refuses to start a cluster member that has lost its metadata. It must not vote
// again under the same name, because it has forgotten its votes and the entries it acknowledged. It
// also refuses a node that was removed.
func (g *Guard) CheckMetadata() error {
	if wiped, err := trust.Wiped(g.dir); err != nil {
		return fmt.Errorf("reading trust.json in %s: %w", g.data, err)
	} else if wiped {
		return ErrRemoved
	}
	if !g.layout.Joined() || g.layout.Fresh || len(g.layout.UUIDs) == 0 || meta.Exists(datadir.MetaDir(g.data)) {
		return nil
	}
	return fmt.Errorf("the metadata in %s is missing, but other nodes have replicas: "+
		"run `wakefs token add --role node` on one of them, "+
		"and start this one once with --join %s --token TOKEN; it keeps its disks", g.data, g.layout.Home[0])
}

// SetAside moves superseded metadata into a new folder, with links to its keys and layout.
func (g *Guard) SetAside() error {
	if !meta.Exists(datadir.MetaDir(g.data)) {
		return nil
	}
	to := givenUpPrefix + time.Now().UTC().Format("20060102-150405")
	if err := g.dir.MkdirAll(to); err != nil {
		return err
	}
	for _, name := range []string{"trust.json", nodefile.Name} {
		if err := g.dir.Link(name, to+"/"+name); err != nil && fs.KindOf(err) != fs.KindNotFound {
			return err
		}
	}
	if err := g.dir.Rename("meta", to+"/meta"); err != nil {
		return err
	}
	g.log.Warn("moved the fenced metadata aside; delete it once you have checked that all files are present",
		"folder", datadir.Abs(g.data)+"/"+to)
	return errors.Join(g.dir.SyncDir(to), g.dir.SyncDir("."))
}

// CheckOthersStopped refuses a restore or recovery while a node at one of addrs is running, because
// that node has newer metadata. then returns the advice for the case that the node serves the
// files.
func CheckOthersStopped(ctx context.Context, system fs.SystemID, addrs []string, then func(at string) string) error {
	at := trust.FindRunning(ctx, system, addrs)
	if at == "" {
		return nil
	}
	return fmt.Errorf("the node at %s is running and belongs to this file system: nothing was changed, to avoid split brain\n"+
		"  if it serves the files, %s\n"+
		"  if it is waiting for a quorum that is lost, stop it, "+
		"and run `wakefs recover` on the node with the newest metadata", at, then(at))
}
