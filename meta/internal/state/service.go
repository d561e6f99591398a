package state

import (
	"errors"
	"math"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

// maxIno is the largest inode number. The upper bits are reserved for the partition.
const maxIno = 1<<48 - 1

func (t *txn) alloc(op *fs.Alloc, r *fs.OpResult) error {
	if uint64(op.Inos) > maxIno-uint64(t.c.NextIno) || uint64(op.Stripes) > math.MaxUint64-uint64(t.c.NextStripe) {
		return fs.KindNoSpace
	}
	if t.tx.Within != 0 {
		if err := t.reserveNumbers(op); err != nil {
			return err
		}
	}
	r.ID, r.ID2 = uint64(t.c.NextIno), uint64(t.c.NextStripe)
	t.c.NextIno += fs.Ino(op.Inos)
	t.c.NextStripe += fs.StripeID(op.Stripes)
	return nil
}

func (t *txn) beginTerm(op *fs.Begin) error {
	t.c.NextStripe = max(t.c.NextStripe, op.Stripe)
	if op.System == "" {
		return nil
	}
	if id, err := System(t.v); err != nil || id != "" {
		return err
	}
	t.set([]byte{tagSystem}, []byte(op.System))
	return nil
}

// System returns the filesystem ID, or "" if it has not been set yet.
func System(r kv.Reader) (fs.SystemID, error) {
	v, _, err := r.Get([]byte{tagSystem})
	if err != nil {
		return "", storage(err)
	}
	return fs.SystemID(v), nil
}

func (t *txn) openSession(op *fs.OpenSession, r *fs.OpResult) error {
	if op.Resume != 0 {
		r.ID = uint64(op.Resume)
		return t.setSuspended(op.Resume, 0)
	}
	s := session{Name: op.Name, Opened: t.tx.Time}
	r.ID = uint64(t.c.NextSession)
	t.set(key1(t.key[:0], tagSession, t.c.NextSession), s.append(t.buf[:0]))
	t.c.NextSession++
	t.eff.Sessions = true
	if err := t.noteReplaced(fs.SessionID(r.ID), s.Name); err != nil {
		return err
	}
	return t.initRootTimes()
}

// setSuspended sets the time at which a session was suspended, or clears it if at is 0.
func (t *txn) setSuspended(id fs.SessionID, at int64) error {
	var s session
	key := key1(nil, tagSession, id)
	if ok, err := load(t.v, key, s.decode); err != nil {
		return err
	} else if !ok {
		return fs.Errorf("", fs.KindStale, "", "session %d has ended", id)
	}
	s.Suspended = at
	t.set(key, s.append(t.buf[:0]))
	t.eff.Sessions = true
	if at == 0 {
		return t.noteReplaced(id, s.Name)
	}
	return nil
}

// initRootTimes sets the root directory's missing timestamps. Format cannot use a clock, because
// every node must create the same empty view.
func (t *txn) initRootTimes() error {
	root, err := t.inode(fs.RootIno)
	if err != nil || root.Btime != 0 {
		return err
	}
	root.Btime = root.Mtime
	if root.Btime == 0 {
		root.Btime = t.tx.Time
	}
	for _, at := range []*int64{&root.Atime, &root.Mtime, &root.Ctime} {
		if *at == 0 {
			*at = root.Btime
		}
	}
	root.touch()
	return nil
}

func (t *txn) closeSession(op *fs.CloseSession) error {
	t.key = key1(t.key[:0], tagSession, op.ID)
	if _, ok, err := t.v.Get(t.key); err != nil {
		return storage(err)
	} else if !ok {
		return nil
	}
	if err := t.leaveFiles(op); err != nil {
		return err
	}
	if !op.Suspend {
		t.v.Delete(key1(nil, tagSession, op.ID))
	}
	var keys [][]byte // the held files, and at most Window results
	collect := func(k, _ []byte) (bool, error) {
		keys = append(keys, append([]byte(nil), k...))
		return true, nil
	}
	err := scan(t.v, key1(nil, tagHeld, op.ID), key1(nil, tagHeld, op.ID+1), false, collect)
	if err != nil {
		return err
	}
	for _, k := range keys {
		n, err := t.file(fs.Ino(number(k[8:])))
		if errors.Is(err, fs.KindNotFound) {
			continue // it has been deleted
		}
		if err == nil && t.isTooDeep(n) && t.revised() {
			continue // it can have no event, and must not keep the session alive
		}
		if err == nil {
			err = t.announceFor(op.ID, n)
		}
		if err != nil {
			return err
		}
	}
	if op.Suspend {
		err = t.setSuspended(op.ID, max(t.tx.Time, 1))
	} else {
		err = scan(t.v, key1(nil, tagDone, op.ID), key1(nil, tagDone, op.ID+1), false, collect)
	}
	if err != nil {
		return err
	}
	for _, k := range keys {
		t.v.Delete(k)
	}
	t.eff.Sessions = true
	t.closed = t.closed || op.ID == t.tx.Session
	return nil
}

// putServer registers a chunk server. A server that returns with the same UUID stays lost or
// draining; only an operator can clear that, by addressing it by ID.
func (t *txn) putServer(op *fs.PutServer, r *fs.OpResult) error {
	s := op.Info
	if s.UUID == "" {
		return invalid("a chunk server needs a UUID")
	}
	list, err := Servers(t.v)
	if err != nil {
		return err
	}
	var old *fs.ServerInfo
	for i := range list {
		o := &list[i]
		switch {
		case o.UUID == s.UUID && s.ID != 0 && s.ID != o.ID:
			return invalid("UUID %s belongs to server %d", s.UUID, o.ID)
		case o.UUID == s.UUID || o.ID == s.ID:
			old = o
		}
	}
	switch {
	case s.ID == 0 && old != nil:
		s.ID, s.Lost, s.Draining = old.ID, old.Lost, old.Draining
	case s.ID == 0:
		s.ID = t.c.NextServer
		t.c.NextServer++
	case old == nil:
		return fs.KindNotFound
	}
	if old != nil && s.Class == "" {
		s.Class = old.Class
	}
	r.ID = uint64(s.ID)
	if old != nil && *old == s {
		return nil
	}
	t.set(key1(t.key[:0], tagServer, s.ID), s.Append(t.buf[:0]))
	t.mapChanged()
	return nil
}

func (t *txn) mapChanged() {
	t.c.MapIndex++
	t.eff.Map = true
}

func (t *txn) putPG(op *fs.PutPG, r *fs.OpResult) error {
	p := op.PG
	if err := t.checkPG(&p); err != nil {
		return err
	}
	if p.ID == 0 {
		p.ID = t.c.NextPG
		t.c.NextPG++
		p.Epoch = max(p.Epoch, 1)
	} else {
		var old fs.PG
		ok, err := load(t.v, key1(nil, tagPG, p.ID), old.Decode)
		switch {
		case err != nil:
			return err
		case !ok:
			return fs.KindNotFound
		case p.Epoch != old.Epoch+1:
			return fs.Errorf("", fs.KindConflict, "", "group %d is at epoch %d, so %d cannot follow",
				p.ID, old.Epoch, p.Epoch)
		case p.Scheme.K != old.Scheme.K || p.Scheme.M < old.Scheme.M:
			// adding parity shards does not change the existing ones
			return invalid("the scheme of group %d cannot change from %d+%d to %d+%d",
				p.ID, old.Scheme.K, old.Scheme.M, p.Scheme.K, p.Scheme.M)
		}
	}
	r.ID = uint64(p.ID)
	t.set(key1(t.key[:0], tagPG, p.ID), p.Append(t.buf[:0]))
	t.mapChanged()
	return nil
}

// checkPG validates a placement group: one member per shard, all known and distinct.
func (t *txn) checkPG(p *fs.PG) error {
	if p.Scheme.K == 0 || p.Scheme.Shards() > 32 {
		return invalid("invalid scheme of %d+%d shards", p.Scheme.K, p.Scheme.M)
	}
	if len(p.Members) != p.Scheme.Shards() ||
		len(p.Next) > 0 && len(p.Next) != len(p.Members) && len(p.Next) != len(p.Members)+1 {
		return invalid("%d members and %d next members do not fit %d+%d shards",
			len(p.Members), len(p.Next), p.Scheme.K, p.Scheme.M)
	}
	if err := t.checkMembers(p.Members); err != nil {
		return err
	}
	return t.checkMembers(p.Next)
}

func (t *txn) checkMembers(members []fs.ServerID) error {
	for i, m := range members {
		for _, other := range members[:i] {
			if m == other {
				return invalid("server %d is a member twice", m)
			}
		}
		t.key = key1(t.key[:0], tagServer, m)
		if _, ok, err := t.v.Get(t.key); err != nil {
			return storage(err)
		} else if !ok {
			return invalid("unknown server %d", m)
		}
	}
	return nil
}
