package meta

import (
	"context"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/confine"
	"github.com/wakefs/wakefs/meta/kv"
)

// This file connects package confine to a session.

// Confine implements fs.Confiner.
func (svc *service) Confine(scope *fs.Scope) (fs.Meta, error) {
	if !scope.OwnsSession(svc.session().name) {
		return nil, fs.Errorf("session", fs.KindStale, "", "session %d is another machine's", svc.Session())
	}
	return confine.New(confineHost{svc}, scope), nil
}

// confineHost implements confine.Host.
type confineHost struct{ *service }

func (h confineHost) Read(ctx context.Context, f func(kv.Reader) error) error {
	_, err := read(ctx, h.service, func(r kv.Reader) (struct{}, error) { return struct{}{}, f(r) })
	return err
}

func (h confineHost) ReadCached(ctx context.Context, f func(kv.Reader) ([]fs.Change, error)) error {
	_, err := readCached(ctx, h.service, f, func(items *[]fs.Change) []uint64 {
		keys := make([]uint64, len(*items))
		for i, item := range *items {
			keys[i] = h.n.leases.Key(item)
		}
		return keys
	})
	return err
}

func (h confineHost) Recalls(ctx context.Context, done uint64) ([]fs.Change, uint64, error) {
	return h.recalls(ctx, done, h.n.leases.PollKnown)
}

// mayTrack reports whether the names in a Tx may be leased to its session.
func (n *Node) mayTrack(tx *fs.Tx) bool {
	if tx.Within == 0 {
		return true
	}
	inside, err := readAccepted(n, func(r kv.Reader) (bool, error) { return confine.NamesAreInside(r, tx) })
	return inside && err == nil // the Tx meets the same error
}
