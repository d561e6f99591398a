// Package api implements the admin API of a node. Package admin has its request and response types
// and a client.
//
// The handlers form groups, one for each command and file, and each group holds only the parts of
// the node that it uses. A node listens before those parts exist, so a Server is set up in two
// steps: Register adds the routes, and Bind supplies the parts before the node is marked as
// started. Calls about functions and nodes are forwarded to the leader (forward.go).
//
// Handlers keep no state between calls and take no locks. To add a call, write a method of its
// group and add a route in api.go; package wire decides which roles may make it.
package api

import (
	"context"
	"io"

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
	fsck     fsckHandlers
	logs     logHandlers
	mounts   mountHandlers
	nodes    nodeHandlers
	peer     peerHandlers
	secrets  secretHandlers
	status   statusHandlers
	tokens   tokenHandlers
	triggers triggerHandlers
	watch    watchHandlers
}

var errStarting = fs.Errorf("call", fs.KindUnavailable, "", "the node is starting; try again")

// Register adds the routes to w. Until h reports that the node has started, only the health and
// the replica's position, which applied returns, are served; other calls fail with
// KindUnavailable.
func (s *Server) Register(w *wire.Server, h *health.Checker, applied func() uint64) {
	w.Handle(peers.HealthCall, answer(func(ctx context.Context, _ struct{}) (admin.Health, error) {
		return h.Check(ctx), nil
	}))
	w.Handle(peers.PositionCall, answer(func(context.Context, struct{}) (peers.Position, error) {
		return peers.Position{Process: peers.ProcessID(), Applied: applied()}, nil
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
		wire.Admission:    answer(s.tokens.admit),
		"status":          answer(s.status.status),
		"token.new":       answer(s.tokens.tokenNew),
		"token.list":      answer(s.tokens.tokenList),
		"token.revoke":    answer(s.tokens.tokenRevoke),
		"watch":           s.watch.watchFrom(s.forward.where("watch", answer(s.watch.watch))),
		scrub.VerifyCall:  answer(s.peer.verify),
		scrub.DigestCall:  answer(s.peer.digest),
		scrub.ResyncCall:  answer(s.peer.resync),
		functions.RunCall: s.peer.runFunction,
	}
	for name, f := range map[string]call{ // served by the leader
		mountList:          answer(s.mounts.mounts),
		"explain":          answer(s.nodes.explain),
		"node.list":        answer(s.nodes.nodeList),
		"node.drain":       answer(s.nodes.nodeDrain),
		"node.far":         answer(s.nodes.nodeFar),
		"node.remove":      answer(s.nodes.nodeRemove),
		"trigger.list":     answer(s.triggers.triggerList),
		"trigger.show":     answer(s.triggers.triggerShow),
		"trigger.set":      answer(s.triggers.triggerSet),
		"trigger.rollback": answer(s.triggers.triggerRollback),
		"trigger.remove":   answer(s.triggers.triggerRemove),
		"trigger.dead":     answer(s.triggers.triggerDead),
		"trigger.wait":     answer(s.triggers.triggerWait),
		"trigger.waiting":  answer(s.triggers.triggerWaiting),
		"trigger.requeue":  answer(s.triggers.triggerRequeue),
		"secret.set":       answer(s.secrets.secretSet),
		"secret.list":      answer(s.secrets.secretList),
		"secret.remove":    answer(s.secrets.secretRemove),
	} {
		routes[name] = s.forward.where(name, f)
	}
	return routes
}

func (s *Server) streams() map[string]stream {
	return map[string]stream{
		ownLogs:        s.logs.logsHere,
		"fsck":         s.fsck.fsck,
		"backup":       s.forward.whereStream("backup", s.peer.backup),
		"trigger.logs": s.forward.whereStream("trigger.logs", s.triggers.triggerLogs),
		"trigger.run":  s.forward.whereStream("trigger.run", s.triggers.triggerRun),
	}
}

// Status returns the response to the call "status". Bind must have been called.
func (s *Server) Status(ctx context.Context) (admin.Status, error) {
	return s.status.status(ctx, struct{}{})
}

// Functions returns the state of every function. It may be called only on the leader.
func (s *Server) Functions(ctx context.Context) ([]admin.Function, error) {
	return s.triggers.rows(ctx)
}
