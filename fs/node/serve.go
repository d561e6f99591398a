package node

import (
	"cmp"
	"context"
	"encoding/json"
	"io"
	"net"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/fs/trust"
	"github.com/wakefs/wakefs/fs/wire"
)

// newServer answers whoever asks.
func (n *Node) newServer() *wire.Server {
	n.wire = wire.NewServer(wire.ServerOptions{Log: n.log.With("part", "wire"), SessionKey: n.sessionKey})
	n.wire.ServeMeta(n.meta)
	n.wire.ServeRaft(n.raft)
	n.wire.ServeShards(n.servers) // also the others', for who reaches this node alone
	n.serveAdmin()
	return n.wire
}

func (n *Node) openWire(_, background context.Context) error {
	n.newServer()
	serve := func(l net.Listener) {
		n.run(func() {
			if err := n.wire.Serve(l); err != nil && background.Err() == nil {
				n.log.Error("the node no longer listens", "addr", l.Addr(), "err", err)
			}
		})
	}
	l, err := wire.Listen(admin.Socket(n.cfg.Data), nil)
	if err != nil {
		return err
	}
	serve(l)
	if n.listener != nil {
		serve(n.trust.Listener(n.listener, loopback(n.cfg.Listen)))
	}
	return nil
}

// tokenNew lets one more machine in.
func (n *Node) tokenNew(ctx context.Context, q admin.TokenRequest) (admin.Token, error) {
	if q.Expires <= 0 || q.Expires > admin.MaxTokenLife {
		return admin.Token{}, fs.Errorf("token", fs.KindInvalid, "", "a token lives %v: need more than nothing and at most %v", q.Expires, admin.MaxTokenLife)
	}
	role, ok := trust.RoleOf(cmp.Or(q.Role, "mount"))
	if !ok {
		return admin.Token{}, fs.Errorf("token", fs.KindInvalid, "", "a token is for a mount or a node, not for %q", q.Role)
	}
	text, m, err := n.trust.Token(ctx, role, q.Expires)
	return admin.Token{Text: text, Member: m}, err
}

func (n *Node) tokenRevoke(ctx context.Context, q admin.TokenRequest) (struct{}, error) {
	return struct{}{}, n.trust.Revoke(ctx, q.ID)
}

// serveAdmin registers the calls. Those about functions and nodes are answered by the node that leads, where functions run.
func (n *Node) serveAdmin() {
	for name, f := range map[string]func(context.Context, []byte) ([]byte, error){
		wire.Admission:     answer(func(ctx context.Context, q trust.Request) (trust.Answer, error) { return n.trust.Admit(ctx, q) }),
		"status":           answer(func(ctx context.Context, _ struct{}) (admin.Status, error) { return n.Status(ctx) }),
		healthCall:         answer(func(ctx context.Context, _ struct{}) (admin.Health, error) { return n.health.check(ctx), nil }),
		positionCall:       answer(n.position),
		verifyCall:         answer(n.verifyAsLeader),
		digestCall:         answer(n.meta.DigestAt),
		resyncCall:         answer(func(context.Context, struct{}) (struct{}, error) { return struct{}{}, n.meta.Resync() }),
		runFunction:        n.runForOthers,
		"token.new":        answer(n.tokenNew),
		"token.list":       answer(func(ctx context.Context, _ struct{}) ([]trust.Member, error) { return n.trust.List(ctx) }),
		"token.revoke":     answer(n.tokenRevoke),
		"node.list":        n.where("node.list", answer(func(ctx context.Context, _ struct{}) ([]admin.Node, error) { return n.nodes(ctx) })),
		mountList:          n.where(mountList, answer(n.mounts)),
		"explain":          n.where("explain", answer(n.explain)),
		"node.drain":       n.where("node.drain", answer(n.nodeDrain)),
		"node.far":         n.where("node.far", answer(n.nodeFar)),
		"node.remove":      n.where("node.remove", answer(n.nodeRemove)),
		"trigger.list":     n.where("trigger.list", answer(func(ctx context.Context, _ struct{}) ([]admin.Function, error) { return n.triggerList(ctx) })),
		"trigger.show":     n.where("trigger.show", answer(n.triggerShow)),
		"trigger.set":      n.where("trigger.set", answer(n.triggerSet)),
		"trigger.rollback": n.where("trigger.rollback", answer(n.triggerRollback)),
		"trigger.remove":   n.where("trigger.remove", answer(n.triggerRemove)),
		"trigger.dead":     n.where("trigger.dead", answer(n.triggerDead)),
		"trigger.wait":     n.where("trigger.wait", answer(n.triggerWait)),
		"trigger.waiting":  n.where("trigger.waiting", answer(n.triggerWaiting)),
		"trigger.requeue":  n.where("trigger.requeue", answer(n.triggerRequeue)),
		"watch":            n.watchFrom(n.where("watch", answer(n.watch))),
		"secret.set":       n.where("secret.set", answer(n.secretSet)),
		"secret.list":      n.where("secret.list", answer(n.secretList)),
		"secret.remove":    n.where("secret.remove", answer(n.secretRemove)),
	} {
		n.wire.Handle(name, func(ctx context.Context, req []byte) ([]byte, error) {
			if !n.ready.Load() && name != healthCall && name != positionCall {
				return nil, errStarting
			}
			return f(ctx, req)
		})
	}
	for name, f := range map[string]func(context.Context, []byte, io.Writer) error{
		"trigger.logs": n.whereStream("trigger.logs", n.triggerLogs),
		ownLogs:        n.logsHere,
		"trigger.run":  n.whereStream("trigger.run", n.triggerRun),
		"fsck":         n.fsck,
		"backup":       n.whereStream("backup", func(ctx context.Context, _ []byte, w io.Writer) error { return n.meta.Backup(ctx, w) }),
	} {
		n.wire.HandleStream(name, func(ctx context.Context, req []byte, w io.Writer) error {
			if !n.ready.Load() {
				return errStarting
			}
			return f(ctx, req, w)
		})
	}
}

var errStarting = fs.Errorf("call", fs.KindUnavailable, "", "the node is starting; try again")

// answer makes a handler of a function from one JSON value to another.
func answer[Q, A any](f func(context.Context, Q) (A, error)) func(context.Context, []byte) ([]byte, error) {
	return func(ctx context.Context, req []byte) ([]byte, error) {
		var q Q
		if len(req) > 0 {
			if err := json.Unmarshal(req, &q); err != nil {
				return nil, fs.E("call", fs.KindInvalid, "", err)
			}
		}
		a, err := f(ctx, q)
		if err != nil {
			return nil, err
		}
		return json.Marshal(a)
	}
}

func writeLine(w io.Writer, v any) error {
	b, err := json.Marshal(v)
	if err == nil {
		_, err = w.Write(append(b, '\n'))
	}
	return err
}
