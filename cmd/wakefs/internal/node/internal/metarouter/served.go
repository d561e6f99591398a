package metarouter

import (
	"context"
	"sync/atomic"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta"
)

// Served is a node's replica as it is served to other processes. If the replica knows no leader but
// the node's Router does, it redirects them there.
type Served struct {
	*meta.Node
	Router atomic.Pointer[Router] // nil while the node starts

	// AdmitMount is called when a mount's session has been opened, and delays the reply.
	AdmitMount func(context.Context) error
}

// OpenSession implements fs.MetaService.
func (s *Served) OpenSession(ctx context.Context, name string) (fs.Meta, error) {
	m, err := s.redirect(s.Node.OpenSession(ctx, name))
	if kind, _ := fs.ParseSessionName(name); err != nil || !kind.Caches() {
		return m, err
	}

	if err := s.AdmitMount(ctx); err != nil {
		return nil, err // the session expires, as after a lost reply
	}
	return m, nil
}

// Attach implements wire.Attacher.
func (s *Served) Attach(ctx context.Context, id fs.SessionID) (fs.Meta, error) {
	return s.redirect(s.Node.Attach(ctx, id))
}

func (s *Served) redirect(m fs.Meta, err error) (fs.Meta, error) {
	if r := s.Router.Load(); r != nil && fs.KindOf(err) == fs.KindUnavailable {
		if addr := r.remote.Addr(); addr != "" && addr != r.addr {
			return nil, fs.E("metadata", fs.KindNotLeader, addr, nil)
		}
	}
	return m, err
}
