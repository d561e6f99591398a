// Package api implements the admin API of a node. Package admin has its request and response types
// and a client.
//
// The handlers form groups, one for each command and file, and each group holds only the parts of
// the node that it uses. A node listens before those parts exist, so a Server is set up in two
// steps: Register adds the routes, and Bind supplies the parts before the node is marked as
// started. Calls about functions and nodes are forwarded to the leader (forward.go).
//
// Handlers keep no state between calls. To add a call, declare it in package admin, write a method
// of its group and add a route in api.go. If it changes anything, list it in audit.go. Package wire
// decides which roles may make it.
package api

import (
	"context"
	"io"
	"log/slog"
	"time"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/functions"
	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/health"
	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/peers"
	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/scrub"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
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
	files    fileHandlers
	fsck     fsckHandlers
	grants   grantHandlers
	held     heldHandlers
	history  historyHandlers
	links    linkHandlers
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
	users    userHandlers
	watch    watchHandlers
	web      webHandlers

	log *slog.Logger
}

var errStarting = fs.Errorf("call", fs.KindUnavailable, "", "the node is starting; try again")

// Register adds the routes to w. Until h reports that the node has started, only the health, the
// report, the addresses and the replica's position, which applied returns, are served; other calls
// fail with KindUnavailable.
func (s *Server) Register(w *wire.Server, h *health.Checker, t *peers.Tracker, process string, applied func() uint64) {
	w.Handle(peers.AddressesCall, jsonCall(t.Exchange))
	w.Handle(string(admin.GetHealth), jsonCall(func(ctx context.Context, _ struct{}) (admin.Health, error) {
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
			response, err := f(ctx, req)
			s.audit(ctx, name, req, response, err)
			return response, err
		})
	}
	for name, f := range s.streams() {
		w.HandleStream(name, func(ctx context.Context, req []byte, w io.Writer) error {
			if !h.Started() {
				return errStarting
			}
			err := f(ctx, req, w)
			s.audit(ctx, name, req, nil, err)
			return err
		})
	}
}

// routes maps the names of calls to their handlers.
type routes struct {
	calls   map[string]call
	forward *forwarder
}

// serve routes a call to a handler on the node that gets it.
func serve[Q, A any](r routes, m admin.Method[Q, A], handler func(context.Context, Q) (A, error)) {
	r.calls[string(m)] = jsonCall(handler)
}

// serveOnLeader routes a call to a handler on the leader.
func serveOnLeader[Q, A any](r routes, m admin.Method[Q, A], handler func(context.Context, Q) (A, error)) {
	r.calls[string(m)] = r.forward.toLeader(string(m), jsonCall(handler))
}

func (s *Server) calls() map[string]call {
	r := routes{forward: &s.forward, calls: map[string]call{ // between nodes, and from mounts
		wire.Admission:     jsonCall(s.tokens.admit),
		wire.Fetching:      s.offsite.fetch,
		censusCall:         jsonCall(s.assessor.ownCensus),
		eraseCall:          jsonCall(s.erase.eraseHere),
		scrub.VerifyCall:   jsonCall(s.peer.verify),
		scrub.DigestCall:   jsonCall(s.peer.digest),
		scrub.ResyncCall:   jsonCall(s.peer.resync),
		functions.RunCall:  s.peer.runFunction,
		mountList:          s.forward.toLeader(mountList, jsonCall(s.mounts.mounts)),
		followAccountsCall: s.forward.toLeader(followAccountsCall, jsonCall(s.triggers.followAccounts)),
	}}
	serve(r, admin.GetStatus, s.status.status)
	serve(r, admin.GetTraffic, s.reporter.allTraffic)
	serve(r, admin.AddS3Key, s.s3.keyAdd)
	serve(r, admin.ListS3Keys, s.s3.keyList)
	serve(r, admin.RemoveS3Key, s.s3.keyRemove)
	serve(r, admin.SetPublic, s.s3.public)
	serve(r, admin.ShareObject, s.s3.share)
	serve(r, admin.AddToken, s.tokens.tokenNew)
	serve(r, admin.ListTokens, s.tokens.tokenList)
	serve(r, admin.RevokeToken, s.tokens.tokenRevoke)
	serve(r, admin.AddUser, s.users.add)
	serve(r, admin.ListUsers, s.users.list)
	serve(r, admin.SetUser, s.users.set)
	serve(r, admin.InviteUser, s.users.invite)
	serve(r, admin.SuspendUser, s.users.suspend)
	serve(r, admin.ResumeUser, s.users.resume)
	serve(r, admin.RemoveUser, s.users.remove)
	serve(r, admin.AddLink, s.links.add)
	serve(r, admin.ListLinks, s.links.list)
	serve(r, admin.RemoveLink, s.links.remove)
	serve(r, admin.ListHeld, s.held.list)
	serve(r, admin.ResumeHeld, s.held.resume)
	serve(r, admin.LinkToConsole, s.web.web)
	serve(r, admin.PlanGrants, forOperator(s.grants.plan))
	serve(r, admin.AddGrants, forOperator(s.grants.add))
	serve(r, admin.RevokeGrants, forOperator(s.grants.revoke))
	serve(r, admin.ListGrants, forOperator(s.grants.list))
	serve(r, compareGrantsCall, s.grants.compare)
	serve(r, ownTrace, s.logs.traceHere)

	serveOnLeader(r, admin.Explain, s.nodes.explain)
	serveOnLeader(r, admin.ShowHistory, s.history.show)
	serveOnLeader(r, admin.SetHistory, s.history.set)
	serveOnLeader(r, admin.SetRetention, s.history.keep)
	serveOnLeader(r, admin.Forget, s.history.forget)
	serveOnLeader(r, admin.EraseHistory, s.erase.erase)
	serveOnLeader(r, admin.PreviewForget, s.history.forgettable)
	serveOnLeader(r, admin.AddSnapshot, s.history.snapshotCreate)
	serveOnLeader(r, admin.ListSnapshots, s.history.snapshotList)
	serveOnLeader(r, admin.RemoveSnapshot, s.history.snapshotDelete)
	serveOnLeader(r, admin.ListNodes, s.nodes.nodeList)
	serveOnLeader(r, admin.DrainNode, s.nodes.nodeDrain)
	serveOnLeader(r, admin.SetFar, s.nodes.nodeFar)
	serveOnLeader(r, admin.RemoveNode, s.nodes.nodeRemove)
	serveOnLeader(r, admin.SetOffsite, s.offsite.set)
	serveOnLeader(r, admin.StopOffsite, s.offsite.off)
	serveOnLeader(r, admin.ShowOffsite, s.offsite.status)
	serveOnLeader(r, admin.Protect, s.protect.protect)
	serveOnLeader(r, admin.UpgradeFormat, upgrade)
	serveOnLeader(r, admin.ListActivity, s.triggers.triggerActivity)
	serveOnLeader(r, admin.ShowRecent, s.triggers.triggerRecent)
	serveOnLeader(r, admin.TryScript, s.triggers.triggerTry)
	serveOnLeader(r, admin.StageBuild, s.triggers.stageBuild)
	serveOnLeader(r, admin.InstallFunctions, s.triggers.triggerInstall)
	serveOnLeader(r, admin.ListApplied, s.triggers.triggerApplied)
	serveOnLeader(r, admin.ListFunctions, s.triggers.triggerList)
	serveOnLeader(r, admin.ShowFunction, s.triggers.triggerShow)
	serveOnLeader(r, admin.SetFunction, s.triggers.triggerSet)
	serveOnLeader(r, admin.RollBackFunction, s.triggers.triggerRollback)
	serveOnLeader(r, admin.RemoveFunction, s.triggers.triggerRemove)
	serveOnLeader(r, admin.ListDeadLetters, s.triggers.triggerDead)
	serveOnLeader(r, admin.AwaitIdle, s.triggers.triggerWait)
	serveOnLeader(r, admin.RollbackDrops, s.triggers.unselectedByRollback)
	serveOnLeader(r, admin.RetryDrops, s.triggers.unselectedLetters)
	serveOnLeader(r, admin.ListWaiting, s.triggers.triggerWaiting)
	serveOnLeader(r, admin.Requeue, s.triggers.triggerRequeue)
	serveOnLeader(r, admin.ListWatches, s.watch.watchList)
	serveOnLeader(r, admin.CancelCalls, s.triggers.triggerCancel)
	serveOnLeader(r, admin.CancelPasses, s.triggers.cancelPasses)
	serveOnLeader(r, admin.ShowCall, s.undo.callChanges)
	serveOnLeader(r, admin.TraceFile, s.undo.trace)
	serveOnLeader(r, admin.ShowFolder, s.files.folder)
	serveOnLeader(r, admin.FollowFile, s.files.follow)
	serveOnLeader(r, admin.ListAside, s.files.aside)
	serveOnLeader(r, admin.DismissRejections, s.files.dismiss)
	serveOnLeader(r, admin.DismissFile, s.files.dismissFile)
	serveOnLeader(r, admin.ListVersions, s.undo.versions)
	serveOnLeader(r, admin.AddTokenWithTerms, s.tokens.tokenNew)
	serveOnLeader(r, admin.AddTokenForFolder, s.tokens.tokenNew)
	serveOnLeader(r, admin.Quotas, s.quotas.quota)
	serveOnLeader(r, admin.AddSecret, s.secrets.secretSet)
	serveOnLeader(r, admin.ListSecrets, s.secrets.secretList)
	serveOnLeader(r, admin.RemoveSecret, s.secrets.secretRemove)
	serveOnLeader(r, awaitSavesCall, s.triggers.awaitSaves)
	serveOnLeader(r, grantsChangedCall, s.triggers.grantsChanged)

	serveOnLeader(r, admin.PollWatch, s.watch.watch)
	r.calls[string(admin.PollWatch)] = s.watch.withMountPoint(r.calls[string(admin.PollWatch)])
	s.watch.addHoldRoutes(r)
	s.disks.addRoutes(r)
	return r.calls
}

func (s *Server) streams() map[string]stream {
	routes := map[string]stream{
		"backup":                  s.peer.backup,
		string(admin.SyncOffsite): s.offsite.sync,
		string(admin.ReadLogs):    s.triggers.triggerLogs,
		string(admin.RunFunction): s.triggers.triggerRun,
		string(admin.RunMissing):  s.files.runMissing,
		string(admin.RunByState):  s.files.runByState,
		string(admin.ListFiles):   s.files.list,
		string(admin.Undo):        s.undo.undo,
	}
	for name, here := range routes {
		routes[name] = s.forward.streamToLeader(name, here)
	}
	routes[string(ownLogs)] = s.logs.logsHere
	routes[string(admin.RunCheck)] = s.fsck.fsck
	return routes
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
