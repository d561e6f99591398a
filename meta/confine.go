package meta

import (
	"context"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/confine"
	"github.com/wakefs/wakefs/meta/internal/kv"
	"github.com/wakefs/wakefs/meta/internal/state"
)

// This file connects package confine to a session.

// Confine implements fs.Confiner.
func (svc *service) Confine(scope *fs.Scope) (fs.Meta, error) {
	if !scope.OwnsSession(svc.session().name) {
		return nil, fs.Errorf("session", fs.KindStale, "", "session %d is another machine's", svc.Session())
	}
	seen := &svc.session().seen
	if seen.Follow(scope.Folder) { // the console has restored the folder as a copy
		svc.n.leases.StartOver(svc.Session())
	}
	return confine.New(confineHost{svc}, scope, seen), nil
}

// confineHost implements confine.Host.
type confineHost struct{ *service }

func (h confineHost) Read(ctx context.Context, f func(kv.Reader) error) error {
	_, err := read(ctx, h.service, func(r kv.Reader) (struct{}, error) { return struct{}{}, f(r) })
	return err
}

func (h confineHost) ReadCached(ctx context.Context, f func(kv.Reader) ([]fs.Change, error)) error {
	if err := h.admit(); err != nil {
		return err
	}
	_, err := readCached(ctx, h.service, f, func(items *[]fs.Change) []uint64 {
		keys := make([]uint64, len(*items))
		for i, item := range *items {
			keys[i] = h.n.leases.Key(item)
		}
		return keys
	})
	return err
}

func (h confineHost) Propose(ctx context.Context, tx *fs.Tx, wait fs.Wait) (fs.Result, error) {
	if err := h.admit(); err != nil {
		return fs.Result{}, err
	}
	return h.service.Propose(ctx, tx, wait)
}

// admit refuses a request of a session that has leased too much.
func (h confineHost) admit() error {
	if s := h.session(); s.caching.Load() && !h.n.leases.Admit(s.id) {
		return fs.Errorf("lease", fs.KindUnavailable, "", "the session must clear its cache first")
	}
	return nil
}

func (h confineHost) Recalls(ctx context.Context, done uint64) ([]fs.Change, uint64, error) {
	return h.recalls(ctx, done, h.n.leases.PollKnown)
}

// mayTrack reports whether the inodes and names in a Tx may be leased to its session. A lease
// outside its folder would tell the session when a name comes or goes there, and delay those who
// write.
func (n *Node) mayTrack(tx *fs.Tx) bool {
	if tx.Within == 0 {
		return true
	}
	inside, err := readAccepted(n, func(r kv.Reader) (bool, error) { return state.NamesOnlyInside(r, tx) })
	return inside && err == nil // the Tx meets the same error
}
