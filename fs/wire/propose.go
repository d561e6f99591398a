package wire

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/internal/replay"
)

const (
	// maxSpan bounds how far the newest Seq may be ahead of the oldest Tx that may have to be proposed
	// again: well within any service's dedup window.
	maxSpan = 512
	// settleAt is how many accepted Txs, or settleBytes how many bytes of them, start a Sync in the background.
	settleAt    = 128
	settleBytes = 1 << 20
	// maxOwed is how many bytes of accepted Txs make a Propose wait for it.
	maxOwed = 8 << 20
)

// metaSession is an fs.Meta over the wire. This file has its Txs.
type metaSession struct {
	c      *MetaClient
	id     fs.SessionID
	name   string
	token  []byte // proves that the session is ours; immutable
	prefix []byte // as every message begins; immutable

	blocks blocks
	views  atomic.Uint64 // the number of the last Speculation

	mu          sync.Mutex
	seq         fs.Seq // the last one given
	unconfirmed replay.Queue[replayResult]
	settling    bool  // a Sync runs in the background
	lost        error // an accepted Tx failed when it was proposed again; until Sync tells
}

// pendingTx is a Tx that may have to be replayed. It is guarded by metaSession.mu.
type pendingTx = replay.Entry[replayResult]

// replayResult is the response to a Tx that was replayed while its proposer was still waiting.
type replayResult struct {
	done   bool
	result fs.Result
	err    error
}

// Session implements fs.Meta.
func (s *metaSession) Session() fs.SessionID { return s.id }

func (s *metaSession) newCall(op string, m method) *call {
	cl := newCall(op, m)
	cl.req = append(cl.req, s.prefix...)
	return cl
}

// retryable tells that the same Tx may yet succeed.
func retryable(err error) bool {
	switch fs.KindOf(err) {
	case fs.KindUnavailable, fs.KindNotLeader:
		return true
	}
	return false
}

// uncertain tells that the Tx may have been applied, or may still be.
func uncertain(err error) bool {
	switch fs.KindOf(err) {
	case fs.KindTimeout, fs.KindCanceled, fs.KindInterrupted:
		return true
	}
	return retryable(err)
}

// leaderOf is the address that a KindNotLeader error names, however deep it is in another.
func leaderOf(err error) string {
	for {
		e, ok := errors.AsType[*fs.Error](err)
		if !ok {
			return ""
		}
		if e.Kind == fs.KindNotLeader {
			return e.Path
		}
		err = e.Err
	}
}

// Propose implements fs.Meta. It tries until ctx ends, over new connections as it must; KindUnavailable comes
// only from a closed client, KindStale only if the Tx surely was not applied.
func (s *metaSession) Propose(ctx context.Context, tx *fs.Tx, wait fs.Wait) (fs.Result, error) {
	const op = "propose"
	if err := s.makeRoom(ctx); err != nil {
		return fs.Result{}, err
	}
	if ctx.Err() != nil {
		return fs.Result{}, contextError(op, ctx)
	}
	assigned := tx.Seq == 0
	o := s.owe(tx)
	pause := s.c.opts.Backoff
	for doubt := false; ; doubt = true {
		res, err := s.try(ctx, o, wait)
		if doubt && fs.KindOf(err) == fs.KindStale { // an earlier try may have been applied before the session ended
			err = fs.E(op, fs.KindTimeout, "", err)
		}
		switch {
		case err == nil:
			s.ack(o, wait)
			return res, nil
		case ctx.Err() != nil && (retryable(err) || errors.Is(err, ctx.Err())):
			s.drop(o)
			return fs.Result{}, contextError(op, ctx)
		case !retryable(err), s.c.isClosed():
			if s.drop(o); assigned && !uncertain(err) {
				tx.Seq = 0
			}
			return fs.Result{}, err
		}
		if backOff(ctx, &pause, s.c.opts.MaxBackoff) != nil {
			s.drop(o)
			return fs.Result{}, contextError(op, ctx)
		}
	}
}

// try proposes the Tx once, unless that was answered while a new connection was made.
func (s *metaSession) try(ctx context.Context, o *pendingTx, wait fs.Wait) (fs.Result, error) {
	cl := s.newCall("propose", mPropose)
	defer cl.free()
	s.mu.Lock()
	done, res, err := o.State.done, o.State.result, o.State.err
	o.State.done = false
	s.mu.Unlock()
	if done && (err != nil || wait == fs.Accepted) {
		return res, err
	}
	cl.req = append(fs.AppendUint(cl.req, wait), o.Tx...)
	cc, _, err := s.c.main.slots[0].conn(ctx)
	if err == nil {
		err = cc.do(ctx, cl)
	}
	if err == nil {
		cl.keep()
		res.Decode(&cl.d)
		return res, cl.decoded()
	}
	if cc != nil && !cl.broken {
		s.lostTouch(cc, err)
	}
	return res, s.heard(err)
}

// heard takes note of an answer: what is owed to a session that has ended is not proposed again.
func (s *metaSession) heard(err error) error {
	if fs.KindOf(err) == fs.KindStale {
		s.c.forget(s)
	}
	return err
}

// lostTouch starts anew with a service that may have lost what it accepted.
func (s *metaSession) lostTouch(cc *clientConn, err error) {
	switch fs.KindOf(err) {
	case fs.KindNotLeader, fs.KindUnavailable:
		s.c.main.leave(cc, leaderOf(err))
	}
}

// owe gives the Tx a Seq, if it has none, and keeps it.
func (s *metaSession) owe(tx *fs.Tx) *pendingTx {
	s.mu.Lock()
	defer s.mu.Unlock()
	if tx.Session = s.id; tx.Seq == 0 {
		tx.Seq = s.seq + 1
	}
	s.seq = max(s.seq, tx.Seq)
	o := replay.NewEntry[replayResult](tx)
	s.unconfirmed.Add(o)
	return o
}

// ack takes note that the caller was told of the Tx's success.
func (s *metaSession) ack(o *pendingTx, wait fs.Wait) {
	if wait == fs.Committed {
		s.drop(o)
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.unconfirmed.Accept(o)
	if o.State.done && o.State.err != nil { // proposed again and refused between the answer and now
		s.loseLocked(o, o.State.err)
		return
	}
	if n, bytes := s.unconfirmed.Accepted(); !s.settling && (n >= settleAt || bytes >= settleBytes) {
		s.settling = true
		go s.settleInBackground()
	}
}

func (s *metaSession) settleInBackground() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	_ = s.settle(ctx) // an error leaves them owed: Sync, or a Propose that needs room, meets it again
	s.mu.Lock()
	s.settling = false
	s.mu.Unlock()
}

func (s *metaSession) drop(o *pendingTx) {
	s.mu.Lock()
	s.unconfirmed.Remove(o)
	s.mu.Unlock()
}

// makeRoom waits while too much is owed.
func (s *metaSession) makeRoom(ctx context.Context) error {
	pause := s.c.opts.Backoff
	for {
		s.mu.Lock()
		list := s.unconfirmed.Entries()
		_, bytes := s.unconfirmed.Accepted()
		far := len(list) > 0 && s.seq-list[0].Seq >= maxSpan
		inFlight := far && !list[0].Accepted()
		full := far || bytes >= maxOwed
		s.mu.Unlock()
		switch {
		case inFlight: // its caller is trying
			if backOff(ctx, &pause, s.c.opts.MaxBackoff) != nil {
				return contextError("propose", ctx)
			}
		case full:
			return s.settle(ctx)
		default:
			return nil
		}
	}
}

// Sync implements fs.Meta.
func (s *metaSession) Sync(ctx context.Context) error {
	err := s.settle(ctx)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.lost != nil {
		err, s.lost = s.lost, nil
	}
	return err
}

// settle returns when all that was accepted is committed, proposing it again as it must, until ctx ends.
func (s *metaSession) settle(ctx context.Context) error {
	pause := s.c.opts.Backoff
	for {
		s.mu.Lock()
		mark := s.unconfirmed.Mark()
		s.mu.Unlock()
		cc, _, err := s.c.main.slots[0].conn(ctx)
		if err == nil {
			var broken bool
			if broken, err = s.syncOn(ctx, cc); err != nil && !broken {
				s.lostTouch(cc, err)
			}
		}
		if err == nil {
			s.mu.Lock()
			s.unconfirmed.Confirm(mark)
			s.mu.Unlock()
			return nil
		}
		if !retryable(err) || s.c.isClosed() {
			return err
		}
		if ctx.Err() != nil || backOff(ctx, &pause, s.c.opts.MaxBackoff) != nil {
			return contextError("sync", ctx)
		}
	}
}

// replay proposes again all that is owed, in order, on a new connection. An error means that the
// connection is of no use.
func (s *metaSession) replay(ctx context.Context, cc *clientConn) error {
	told, err := s.replayOnce(ctx, cc)
	if told { // of a loss before this connection: now all is known to be proposed after it
		_, err = s.replayOnce(ctx, cc)
	}
	return err
}

// replayOnce is replay; told says that the service told of a loss.
func (s *metaSession) replayOnce(ctx context.Context, cc *clientConn) (told bool, err error) {
	s.mu.Lock()
	list := slices.Clone(s.unconfirmed.Entries())
	s.mu.Unlock()
	for len(list) > 0 {
		// Settled in steps: connections that break soon still get ahead.
		step := list[:min(len(list), replayStep)]
		list = list[len(step):]
		accepted := false
		for _, o := range step {
			owed, acked := s.standing(o)
			if !owed {
				continue
			}
			if err := s.replayOne(ctx, cc, o); err != nil {
				return false, err
			}
			accepted = accepted || acked
		}
		if !accepted {
			continue
		}
		broken, err := s.syncOn(ctx, cc)
		if err != nil {
			return !broken && fs.KindOf(err) == fs.KindUnavailable, err
		}
		s.mu.Lock()
		s.unconfirmed.RemoveFunc(func(x *pendingTx) bool { return x.Accepted() && slices.Contains(step, x) })
		s.mu.Unlock()
	}
	return false, nil
}

// standing tells whether the Tx is owed still (else its caller gave up, or one before it is lost), and whether it was accepted.
func (s *metaSession) standing(o *pendingTx) (owed, acked bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Contains(s.unconfirmed.Entries(), o), o.Accepted()
}

// replayStep is how many Txs are proposed again before a Sync.
const replayStep = 16

func (s *metaSession) replayOne(ctx context.Context, cc *clientConn, o *pendingTx) error {
	cl := s.newCall("propose", mPropose)
	defer cl.free()
	cl.req = append(fs.AppendUint(cl.req, fs.Accepted), o.Tx...)
	var res fs.Result
	err := cc.do(ctx, cl)
	if err == nil {
		cl.keep()
		res.Decode(&cl.d)
		err = cl.decoded()
	}
	if err != nil && uncertain(err) {
		return err
	}
	s.replayed(o, res, err)
	return nil
}

// syncOn makes a Sync on a connection; broken says that the error is the connection's.
func (s *metaSession) syncOn(ctx context.Context, cc *clientConn) (broken bool, err error) {
	cl := s.newCall("sync", mSync)
	defer cl.free()
	err = s.heard(cc.do(ctx, cl))
	return cl.broken, err
}

// loseLocked gives up an accepted Tx, and all accepted after it, as a lost log would.
func (s *metaSession) loseLocked(o *pendingTx, err error) {
	if s.lost == nil {
		s.lost = err
	}
	s.unconfirmed.RemoveFunc(func(x *pendingTx) bool { return x.Accepted() && x.Seq >= o.Seq })
}

// replayed takes note of the answer to a Tx that was proposed again. One whose caller waits gets it; one that was
// accepted and fails now is lost.
func (s *metaSession) replayed(o *pendingTx, res fs.Result, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !o.Accepted() {
		o.State.done, o.State.result, o.State.err = true, res, err
		return
	}
	if err != nil {
		s.loseLocked(o, err)
	}
}
