// Package api implements the admin API of a node. Package admin has its request and response types
// and a client.
//
// The handlers form groups, one for each command and file, and each group holds only the parts of
// the node that it uses. A node listens before those parts exist, so a Server is set up in two
// steps: Register adds the routes, and Bind supplies the parts before the node is marked as
// started. Calls about functions and nodes are forwarded to the leader (forward.go).
//
// Handlers keep no state between calls. To add a call, write a method of its group and add a route
// in api.go; package wire decides which roles may make it.
package api

import (
	"context"
	"io"
	"maps"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/fs/node/internal/functions"
	"github.com/wakefs/wakefs/fs/node/internal/health"
	"github.com/wakefs/wakefs/fs/node/internal/peers"
	"github.com/wakefs/wakefs/fs/node/internal/scrub"
	"github.com/wakefs/wakefs/fs/wire"
)

// A call handles a request that has one response; a stream writes any number of them.
type (
	call   = func(context.Context, []byte) ([]byte, error)
	stream = func(context.Context, []byte, io.Writer) error
)

// A Server is the admin API of one node. The zero value is ready for Register.
type Server struct {
	forward  forwarder
	assessor assessor
	disks    diskHandlers
	erase    eraseHandlers
	fsck     fsckHandlers
	history  historyHandlers
	logs     logHandlers
	mounts   mountHandlers
	nodes    nodeHandlers
	offsite  offsiteHandlers
	peer     peerHandlers
	protect  protectHandlers
	quotas   quotaHandlers
	removals removals
	reporter reporter
	s3       s3Handlers
	secrets  secretHandlers
	status   statusHandlers
	tokens   tokenHandlers
	triggers triggerHandlers
	undo     undoHandlers
	upgrade  upgradeHandlers
	users    userHandlers
	watch    watchHandlers
	web      webHandlers
}

var errStarting = fs.Errorf("call", fs.KindUnavailable, "", "the node is starting; try again")

// Register adds the routes to w. Until h reports that the node has started, only the health, the
// report, the addresses and the replica's position, which applied returns, are served; other calls
// fail with KindUnavailable.
func (s *Server) Register(w *wire.Server, h *health.Checker, t *peers.Tracker, process string, applied func() uint64) {
	w.Handle(peers.AddressesCall, jsonCall(t.Exchange))
	w.Handle(peers.HealthCall, jsonCall(func(ctx context.Context, _ struct{}) (admin.Health, error) {
		return h.Check(ctx), nil
	}))
	w.Handle(peers.PositionCall, jsonCall(func(context.Context, struct{}) (peers.Position, error) {
		return peers.Position{Process: process, Applied: applied()}, nil
	}))
	w.Handle(reportCall, jsonCall(func(context.Context, struct{}) (report, error) {
		if !h.Started() {
			return report{Starting: true}, nil
		}
		return s.reporter.own(), nil
	}))
	for name, f := range s.calls() {
		w.Handle(name, func(ctx context.Context, req []byte) ([]byte, error) {
			if !h.Started() {
				return nil, errStarting
			}
			return f(ctx, req)
		})
	}
	for name, f := range s.streams() {
		w.HandleStream(name, func(ctx context.Context, req []byte, w io.Writer) error {
			if !h.Started() {
				return errStarting
			}
			return f(ctx, req, w)
		})
	}
}

func (s *Server) calls() map[string]call {
	routes := map[string]call{
		wire.Admission:    jsonCall(s.tokens.admit),
		wire.Fetching:     s.offsite.fetch,
		"status":          jsonCall(s.status.status),
		"traffic":         jsonCall(s.reporter.allTraffic),
		censusCall:        jsonCall(s.assessor.ownCensus),
		eraseCall:         jsonCall(s.erase.eraseHere),
		"s3.key.add":      jsonCall(s.s3.keyAdd),
		"s3.key.list":     jsonCall(s.s3.keyList),
		"s3.key.remove":   jsonCall(s.s3.keyRemove),
		"s3.public":       jsonCall(s.s3.public),
		"s3.share":        jsonCall(s.s3.share),
		"token.new":       jsonCall(s.tokens.tokenNew),
		"token.list":      jsonCall(s.tokens.tokenList),
		"token.revoke":    jsonCall(s.tokens.tokenRevoke),
		"user.add":        jsonCall(s.users.add),
		"user.list":       jsonCall(s.users.list),
		"user.set":        jsonCall(s.users.set),
		"user.invite":     jsonCall(s.users.invite),
		"user.remove":     jsonCall(s.users.remove),
		"web":             jsonCall(s.web.web),
		"watch":           s.watch.withMountPoint(s.forward.toLeader("watch", jsonCall(s.watch.watch))),
		scrub.VerifyCall:  jsonCall(s.peer.verify),
		scrub.DigestCall:  jsonCall(s.peer.digest),
		scrub.ResyncCall:  jsonCall(s.peer.resync),
		functions.RunCall: s.peer.runFunction,
	}
	for name, f := range map[string]call{ // served by the leader
		mountList:             jsonCall(s.mounts.mounts),
		followAccountsCall:    jsonCall(s.triggers.followAccounts),
		"explain":             jsonCall(s.nodes.explain),
		"history":             jsonCall(s.history.show),
		"history.set":         jsonCall(s.history.set),
		"history.forget":      jsonCall(s.history.forget),
		"history.erase":       jsonCall(s.erase.erase),
		"history.forgettable": jsonCall(s.history.forgettable),
		"snapshot.create":     jsonCall(s.history.snapshotCreate),
		"snapshot.list":       jsonCall(s.history.snapshotList),
		"snapshot.delete":     jsonCall(s.history.snapshotDelete),
		"node.list":           jsonCall(s.nodes.nodeList),
		"node.drain":          jsonCall(s.nodes.nodeDrain),
		"node.far":            jsonCall(s.nodes.nodeFar),
		"node.remove":         jsonCall(s.nodes.nodeRemove),
		"offsite.set":         jsonCall(s.offsite.set),
		"offsite.off":         jsonCall(s.offsite.off),
		"offsite.status":      jsonCall(s.offsite.status),
		"protect":             jsonCall(s.protect.protect),
		"upgrade":             jsonCall(s.upgrade.upgrade),
		"trigger.activity":    jsonCall(s.triggers.triggerActivity),
		"trigger.recent":      jsonCall(s.triggers.triggerRecent),
		"trigger.try":         jsonCall(s.triggers.triggerTry),
		"trigger.install":     jsonCall(s.triggers.triggerInstall),
		"trigger.applied":     jsonCall(s.triggers.triggerApplied),
		"trigger.list":        jsonCall(s.triggers.triggerList),
		"trigger.show":        jsonCall(s.triggers.triggerShow),
		"trigger.set":         jsonCall(s.triggers.triggerSet),
		"trigger.rollback":    jsonCall(s.triggers.triggerRollback),
		"trigger.remove":      jsonCall(s.triggers.triggerRemove),
		"trigger.dead":        jsonCall(s.triggers.triggerDead),
		"trigger.wait":        jsonCall(s.triggers.triggerWait),
		"trigger.waiting":     jsonCall(s.triggers.triggerWaiting),
		"trigger.requeue":     jsonCall(s.triggers.triggerRequeue),
		"watch.list":          jsonCall(s.watch.watchList),
		"trigger.cancel":      jsonCall(s.triggers.triggerCancel),
		"undo.call":           jsonCall(s.undo.callChanges),
		"undo.versions":       jsonCall(s.undo.versions),
		"token.terms":         jsonCall(s.tokens.tokenNew),
		wire.Quotas:           jsonCall(s.quotas.quota),
		"secret.set":          jsonCall(s.secrets.secretSet),
		"secret.list":         jsonCall(s.secrets.secretList),
		"secret.remove":       jsonCall(s.secrets.secretRemove),
	} {
		routes[name] = s.forward.toLeader(name, f)
	}
	maps.Copy(routes, s.disks.calls(&s.forward))
	return routes
}

func (s *Server) streams() map[string]stream {
	return map[string]stream{
		ownLogs:        s.logs.logsHere,
		"fsck":         s.fsck.fsck,
		"backup":       s.forward.streamToLeader("backup", s.peer.backup),
		"offsite.sync": s.forward.streamToLeader("offsite.sync", s.offsite.sync),
		"trigger.logs": s.forward.streamToLeader("trigger.logs", s.triggers.triggerLogs),
		"trigger.run":  s.forward.streamToLeader("trigger.run", s.triggers.triggerRun),
		"undo":         s.forward.streamToLeader("undo", s.undo.undo),
	}
}

// Status is like the call "status", but waits for a leader. Bind must have been called.
func (s *Server) Status(ctx context.Context) (admin.Status, error) {
	for {
		if _, err := s.status.session.Status(ctx); err != nil {
			return admin.Status{}, err
		}
		if st, err := s.status.status(ctx, struct{}{}); err != nil || st.Leader != "" {
			return st, err
		}
	}
}

// Metrics is like Status, but leaves out the nodes and the problems, and so asks only the leader.
func (s *Server) Metrics(ctx context.Context) (admin.Status, error) { return s.status.metrics(ctx) }

// ObserveNodes records the current nodes, and so notices removals. now is the node's clock.
func (s *Server) ObserveNodes(nodes []fs.Member, now time.Time) { s.removals.observe(nodes, now) }

// Functions returns the state of every function. It may be called only on the leader.
func (s *Server) Functions(ctx context.Context) ([]admin.Function, error) {
	return s.triggers.rows(ctx)
}
