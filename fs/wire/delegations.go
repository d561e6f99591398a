package wire

import (
	"context"

	"github.com/wakefs/wakefs/fs"
)

// This file carries fs.Delegator.

// LockAndKeep implements fs.Delegator. It is a lock request with Keep.
func (s *metaSession) LockAndKeep(ctx context.Context, l fs.Lock) (fs.DelegationID, error) {
	cl := s.newCall("lock", mLock)
	defer cl.free()
	l.Keep = true
	cl.req = appendLock(cl.req, &l)
	if err := s.callLock(ctx, cl, &l); err != nil {
		return 0, err
	}
	return fs.DelegationID(cl.d.Uint()), cl.decodeErr()
}

// UpdateDelegations implements fs.Delegator.
func (s *metaSession) UpdateDelegations(ctx context.Context, updates []fs.DelegationUpdate) ([]bool, error) {
	cl := s.newCall("update delegations", mUpdateDelegations)
	defer cl.free()
	cl.req = appendList(cl.req, updates, appendDelegationUpdate)
	if err := s.call(ctx, cl); err != nil {
		return nil, err
	}
	renewed := make([]bool, len(updates))
	for i := range renewed {
		renewed[i] = cl.d.Bool()
	}
	return renewed, cl.decodeErr()
}

// RecalledDelegations implements fs.Delegator.
func (s *metaSession) RecalledDelegations(ctx context.Context, all bool) (list []fs.Delegation, err error) {
	cl := s.newCall("await recalls", mRecalledDelegations)
	defer cl.free()
	cl.req = fs.AppendBool(cl.req, all)
	if all {
		err = s.call(ctx, cl)
	} else {
		err = s.c.poll.do(ctx, cl, true)
	}
	if err != nil {
		return nil, err
	}
	return decodeList(&cl.d, decodeDelegation), cl.decodeErr()
}

var errNoDelegations = fs.Errorf("delegation", fs.KindUnsupported, "", "this service delegates no locks")

func serveUpdateDelegations(ctx context.Context, m fs.Meta, r *request) error {
	updates := decodeList(&r.d, decodeDelegationUpdate)
	if err := r.malformed(); err != nil {
		return err
	}
	delegator, ok := m.(fs.Delegator)
	if !ok {
		return errNoDelegations
	}
	renewed, err := delegator.UpdateDelegations(ctx, updates)
	for _, goesOn := range renewed {
		r.out = fs.AppendBool(r.out, goesOn)
	}
	return err
}

func serveRecalledDelegations(ctx context.Context, m fs.Meta, r *request) error {
	all := r.d.Bool()
	if err := r.malformed(); err != nil {
		return err
	}
	delegator, ok := m.(fs.Delegator)
	if !ok {
		return errNoDelegations
	}
	list, err := delegator.RecalledDelegations(ctx, all)
	r.out = appendList(r.out, list, appendDelegation)
	return err
}

func appendDelegation(b []byte, d *fs.Delegation) []byte {
	return fs.AppendUint(fs.AppendUint(b, d.Ino), d.ID)
}

func decodeDelegation(d *fs.Decoder, to *fs.Delegation) {
	*to = fs.Delegation{Ino: fs.Ino(d.Uint()), ID: fs.DelegationID(d.Uint())}
}

func appendDelegationUpdate(b []byte, u *fs.DelegationUpdate) []byte {
	return fs.AppendRecord(b, func(b []byte) []byte {
		b = appendDelegation(b, &u.Delegation)
		b = fs.AppendUint(b, u.Seq)
		b = appendList(b, u.Held, appendLock)
		b = appendList(b, u.Wanted, appendLock)
		return fs.AppendBool(b, u.Unused)
	})
}

func decodeDelegationUpdate(d *fs.Decoder, u *fs.DelegationUpdate) {
	lock := func(d *fs.Decoder, l *fs.Lock) { *l = decodeLock(d) }
	record(d, func(r *fs.Decoder) {
		decodeDelegation(r, &u.Delegation)
		u.Seq = r.Uint()
		u.Held = decodeList(r, lock)
		u.Wanted = decodeList(r, lock)
		u.Unused = r.Bool()
	})
}
