package session

import (
	"context"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// scriptedLeader grants every lock with a delegation, and renews none.
type scriptedLeader struct {
	fs.Meta
	requests  int
	meanwhile func() // is called while a grant is on its way
	failure   error  // of updates
}

var theDelegation = fs.Delegation{Ino: 7, ID: 1}

func (s *scriptedLeader) Session() fs.SessionID { return 1 }

func (s *scriptedLeader) Lock(context.Context, fs.Lock) error {
	s.requests++
	return nil
}

func (s *scriptedLeader) LockAndKeep(context.Context, fs.Lock) (fs.DelegationID, error) {
	s.requests++
	if s.meanwhile != nil {
		s.meanwhile()
	}
	return theDelegation.ID, nil
}

func (s *scriptedLeader) UpdateDelegations(_ context.Context, updates []fs.DelegationUpdate) ([]bool, error) {
	s.requests++
	return make([]bool, len(updates)), s.failure
}

func (s *scriptedLeader) RecalledDelegations(context.Context, bool) ([]fs.Delegation, error) {
	return []fs.Delegation{theDelegation}, nil
}

// TestWhenUnlockIsDelayed has the races that a network seldom produces by chance.
func TestWhenUnlockIsDelayed(t *testing.T) {
	ctx := context.Background()
	request := func(typ fs.LockType, owner uint64) fs.Lock {
		return fs.Lock{Ino: theDelegation.Ino, Owner: owner, Type: typ, Keep: true}
	}
	type event func(*reconnecting, *scriptedLeader) error
	for name, c := range map[string]struct {
		during, after event // the grant
		delayed       bool
	}{
		"undisturbed": {delayed: true},
		"a recall overtakes the grant": {during: func(r *reconnecting, _ *scriptedLeader) error {
			return r.answerRecalls(ctx)
		}},
		"another request overlaps": {during: func(r *reconnecting, _ *scriptedLeader) error {
			return r.Lock(ctx, request(fs.LockRead, 2))
		}},
		"the process is frozen": {after: func(*reconnecting, *scriptedLeader) error {
			time.Sleep(fs.DelegationTTL)
			return nil
		}},
		"the response to a return is lost": {after: func(r *reconnecting, s *scriptedLeader) error {
			s.failure = fs.KindUnavailable
			r.renew(ctx)
			s.failure = nil
			return nil
		}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				must := func(err error) {
					if err != nil {
						t.Fatal(err)
					}
				}
				leader, r := &scriptedLeader{}, newReconnecting(nil, "", slog.Default())
				r.mu.session = leader
				r.locks.follow(leader)
				r.locks.setAsked(make(chan struct{}))
				if c.during != nil {
					leader.meanwhile = func() { must(c.during(r, leader)) }
				}
				must(r.Lock(ctx, request(fs.LockRead, 1)))
				if c.after != nil {
					must(c.after(r, leader))
				}
				before := leader.requests
				must(r.Lock(ctx, request(fs.Unlock, 1)))
				if delayed := leader.requests == before; delayed != c.delayed {
					t.Errorf("the unlock is delayed: %v", delayed)
				}
			})
		})
	}
}
