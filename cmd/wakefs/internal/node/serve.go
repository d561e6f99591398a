package node

import (
	"context"
	"errors"
	"net"
	"net/http"
	"time"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/api"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/accept"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/fs/wire"
)

// newServer creates the wire server and registers all services.
func (n *Node) newServer() *wire.Server {
	n.wire = wire.NewServer(wire.ServerOptions{
		Log: n.log.With("part", "wire"), SessionKey: n.trust.SessionKey(), BulkMemory: int(n.cfg.sizes().bulk),
		Foreground: &n.metrics.Users, Dial: n.peers.Options().Dial,
	})
	n.served.Node, n.served.AdmitMount = n.meta, n.admitMount
	n.wire.ServeMeta(&n.served)
	n.wire.ServeRaft(n.raft)
	n.wire.ServeShards(n.servers) // including remote disks, for clients that reach only this node
	n.wire.ServeRelay(n.relayStripe)
	n.wire.ServeProxy(n.storeForMount, n.readForMount)
	n.wire.ServeHashes(n.readForHash)
	n.api.Register(n.wire, n.health, n.tracker, n.peers.Process(), n.meta.Position)
	return n.wire
}

// relayStripe encodes and stores a stripe for a mount without disks.
func (n *Node) relayStripe(
	ctx context.Context, st fs.Stripe, owner fs.Owner, data []byte,
) (missing uint32, busy bool, err error) {
	stripes := n.relay.Load()
	if stripes == nil {
		return 0, false, errNoStripesYet
	}
	return stripes.Relay(ctx, st, owner, data)
}

var errNoStripesYet = fs.Errorf("stripe request", fs.KindUnavailable, "", "the node is still starting")

// storeForMount stores a stripe for a mount that is confined to a folder.
func (n *Node) storeForMount(ctx context.Context, data []byte) (st fs.Stripe, busy bool, err error) {
	stripes := n.relay.Load()
	if stripes == nil {
		return st, false, errNoStripesYet
	}
	_, id, err := n.session.Alloc(ctx)
	if err != nil {
		// Another node may have a session.
		return st, false, fs.E("store stripe", fs.KindUnavailable, "", err)
	}
	return stripes.StoreFor(ctx, id, data)
}

// readForMount reads a stripe for such a mount.
func (n *Node) readForMount(ctx context.Context, e *fs.Extent, dst []byte) error {
	stripes := n.relay.Load()
	if stripes == nil {
		return errNoStripesYet
	}
	return stripes.ReadFor(ctx, e, dst)
}

// readForHash reads a stripe of which a mount has a copy.
func (n *Node) readForHash(ctx context.Context, e *fs.Extent, dst []byte) error {
	stripes := n.relay.Load()
	if stripes == nil {
		return errNoStripesYet
	}
	return stripes.ReadForHash(ctx, e, dst)
}

// openWire starts serving on the socket and, if there is one, the TCP listener.
func (n *Node) openWire(context.Context) error {
	n.newServer()
	serve := func(l net.Listener) {
		n.group.GoLogged("listener on "+l.Addr().String(), func(context.Context) error {
			return unlessClosed(n.wire.Serve(l))
		})
	}
	l, err := wire.Listen(admin.Socket(n.cfg.Data), nil)
	if err != nil {
		return err
	}
	serve(l)
	if n.listener != nil {
		serve(n.trust.Listener(n.listener))
	}
	return nil
}

// markStarted hands the open parts to the admin API and starts serving it.
func (n *Node) markStarted() {
	n.api.Bind(api.Parts{
		Version: n.version, Started: n.started, MountPoint: n.cfg.Mount, Data: n.cfg.Data, Dir: n.dir,
		Meta: n.meta, Session: n.session, Router: n.router, Peers: n.peers, Trust: n.trust,
		Files: n.front.Files(), Servers: n.servers, Janitor: n.janitor.Load(), Scrubber: n.scrubber, Repair: &n.repair,
		Functions: &n.functions, User: n.user(), Output: n.output, Sandbox: n.pool.Layers, Programs: n.programStatus,
		LookForImages: n.images.Look,
		S3Keys:        n.s3.keys, S3Endpoint: n.s3URLForKeys(), S3LacksTLS: n.lacksS3TLS(),
		Console: n.web.links, Clock: n.clock, Log: n.log,
		ConsoleURL: n.web.url, Users: n.users, Links: n.uploadLinks(),
		HandOver: n.handOverUploads, Credentials: n.credentials,
		Grants: n.grants, Offsite: n.offsite, Local: n.localFacts, SpareMemory: n.cfg.txMemory(), StopWaits: n.stopWaits,
		Disks: api.DiskParts{Manager: n.diskManager, Copier: n.copier},
	})
	n.startDiskManager()
	n.health.MarkStarted()
}

// openMetrics serves /metrics, /readyz and /healthz, if an address is configured. It runs early,
// so that a supervisor can watch the start.
func (n *Node) openMetrics(context.Context) error {
	if n.cfg.Metrics == "" {
		return nil
	}
	l, err := net.Listen("tcp", n.cfg.Metrics)
	if err != nil {
		return fs.Errorf("metrics", fs.KindInvalid, n.cfg.Metrics,
			"%w; give --metrics an address of this machine with a free port", err)
	}
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", n.metrics.Handler())
	n.health.Routes(mux)
	server := &http.Server{Handler: mux, ReadHeaderTimeout: 5 * time.Second}
	n.group.GoLogged("metrics", func(context.Context) error {
		return unlessClosed(server.Serve(accept.Retrying(l, n.log)))
	})
	n.metricsAddr = l.Addr().String()
	n.stopMetrics = server.Close
	return nil
}

// unlessClosed returns the error of a server, or nil if the node has closed the server.
func unlessClosed(err error) error {
	if errors.Is(err, wire.ErrServerClosed) || errors.Is(err, http.ErrServerClosed) {
		return nil
	}
	return err
}
