package confine

import (
	"context"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

// mayLock returns an error unless a file is within reach or open.
func (s *Session) mayLock(ctx context.Context, ino fs.Ino) error {
	return s.host.Read(ctx, func(r kv.Reader) error { return s.mayRead(r, ino, 0) })
}

// Lock implements fs.Meta.
func (s *Session) Lock(ctx context.Context, l fs.Lock) error {
	givesUp := l.Type == fs.Unlock || l.Type == fs.LockClosing || l.Type == fs.LockAcknowledge
	if givesUp {
		return s.host.Lock(ctx, l)
	}
	err := s.mayLock(ctx, l.Ino)
	switch {
	case err == nil:
		return s.host.Lock(ctx, l)
	case l.Again && (fs.KindOf(err) == fs.KindNotFound || fs.KindOf(err) == fs.KindAccess):
		return nil // the file has left; a refusal would fail the other files of the process too
	}
	return err
}

// TestLock implements fs.Meta. With fs.Unlock, a client only looks for the leader.
func (s *Session) TestLock(ctx context.Context, l fs.Lock) (fs.Lock, error) {
	if l.Type != fs.Unlock {
		if err := s.mayLock(ctx, l.Ino); err != nil {
			return fs.Lock{}, err
		}
	}
	return s.host.TestLock(ctx, l)
}

// LockAndKeep implements fs.Delegator.
func (s *Session) LockAndKeep(ctx context.Context, l fs.Lock) (fs.DelegationID, error) {
	if err := s.mayLock(ctx, l.Ino); err != nil {
		return 0, err
	}
	return s.host.LockAndKeep(ctx, l)
}

// UpdateDelegations implements fs.Delegator. The delegation of a file that has left ends.
func (s *Session) UpdateDelegations(ctx context.Context, updates []fs.DelegationUpdate) ([]bool, error) {
	for i := range updates {
		if len(updates[i].Wanted) == 0 {
			continue
		}
		if err := s.mayLock(ctx, updates[i].Ino); fs.KindOf(err) == fs.KindNotFound {
			updates[i].Wanted = nil
		} else if err != nil {
			return nil, err
		}
	}
	return s.host.UpdateDelegations(ctx, updates)
}

// RecalledDelegations implements fs.Delegator.
func (s *Session) RecalledDelegations(ctx context.Context, all bool) ([]fs.Delegation, error) {
	return s.host.RecalledDelegations(ctx, all)
}
