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
	// maxSpan limits how far the newest Seq may be ahead of the oldest unconfirmed Tx. It is well
	// within any service's deduplication window.
	maxSpan = 512
	// A background Sync starts when confirmTxs accepted Txs, or confirmBytes bytes of them, are
	// unconfirmed.
	confirmTxs   = 128
	confirmBytes = 1 << 20
	// maxUnconfirmedBytes is the size of unconfirmed Txs at which Propose waits for a Sync.
	maxUnconfirmedBytes = 8 << 20
)

// metaSession is a remote fs.Meta. This file has its write path: proposing, confirming and
// replaying Txs.
type metaSession struct {
	c      *MetaClient
	id     fs.SessionID
	name   string
	token  []byte // proves ownership of the session; immutable
	prefix []byte // starts every message; immutable

	ids   idPool
	views atomic.Uint64 // view number of the last Speculation

	lastMap, lastMembers responseCache // see heartbeat.go

	mu          sync.Mutex
	seq         fs.Seq // the last Seq assigned
	unconfirmed replay.Queue[replayResult]
	confirming  bool  // a background Sync is running
	lost        error // why an accepted Tx failed on replay; cleared when Sync reports it
}

// pendingTx is a Tx that may have to be replayed. It is guarded by metaSession.mu.
type pendingTx = replay.Entry[replayResult]

// replayResult is the response to a Tx that was replayed while its proposer was still waiting.
type replayResult struct {
	resent bool // by a replay, which may still reach the leader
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

// retryable reports whether proposing the same Tx again may succeed.
func retryable(err error) bool {
	switch fs.KindOf(err) {
	case fs.KindUnavailable, fs.KindNotLeader:
		return true
	}
	return false
}

// uncertain reports whether the Tx may have been applied, or may still be.
func uncertain(err error) bool {
	switch fs.KindOf(err) {
	case fs.KindTimeout, fs.KindCanceled, fs.KindInterrupted:
		return true
	}
	return retryable(err)
}

// leaderOf returns the leader's address from a KindNotLeader error anywhere in err's chain, or "".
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

// Propose implements fs.Meta. It retries, reconnecting as needed, until ctx ends. It returns
// KindUnavailable only if the client is closed, and KindStale only if the Tx was definitely not
// applied.
func (s *metaSession) Propose(ctx context.Context, tx *fs.Tx, wait fs.Wait) (fs.Result, error) {
	const op = "propose"
	if err := s.makeRoom(ctx); err != nil {
		return fs.Result{}, err
	}
	if ctx.Err() != nil {
		return fs.Result{}, contextError(op, ctx)
	}

	// The programs on a remote mount outlive the leader; see fs.Accepted.
	kind, _ := fs.ParseSessionName(s.name)
	mustCommit := wait == fs.Accepted && kind == fs.SessionMount
	if mustCommit {
		wait = fs.Committed
	}

	assigned := tx.Seq == 0
	o := s.track(tx)
	pause := s.c.opts.Backoff
	for retried := false; ; retried = true {
		res, err := s.try(ctx, o, wait, tx.NoWait && !retried)
		// an earlier attempt may have been applied before the session ended
		if retried && fs.KindOf(err) == fs.KindStale {
			err = fs.E(op, fs.KindTimeout, "", err)
		}
		switch {
		case err == nil:
			res.Committed = res.Committed || mustCommit
			if s.ack(o, wait == fs.Committed || res.Committed) {
				return res, nil
			}
		case fs.KindOf(err) == fs.KindWouldBlock && (retried || !s.withdraw(o)): // it must keep its Seq
		case ctx.Err() != nil && (retryable(err) || errors.Is(err, ctx.Err())):
			s.drop(o)
			return fs.Result{}, contextError(op, ctx)
		case !retryable(err), s.c.isClosed():
			s.drop(o)
			if assigned && !uncertain(err) {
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

// try proposes the Tx once, unless a replay during reconnection has already produced its result.
func (s *metaSession) try(ctx context.Context, o *pendingTx, wait fs.Wait, noWait bool) (fs.Result, error) {
	cl := s.newCall("propose", mPropose)
	defer cl.free()
	s.mu.Lock()
	done, res, err := o.State.done, o.State.result, o.State.err
	o.State.done = false
	s.mu.Unlock()
	if done && (err != nil || wait != fs.Committed) {
		return res, err
	}
	cl.req = s.appendProposal(cl.req, o, wait, noWait)
	cc, _, err := s.c.main.slots[0].conn(ctx)
	if err == nil {
		err = cc.do(ctx, cl)
	}
	if err == nil {
		cl.keep()
		res.Decode(&cl.d)
		return res, cl.decodeErr()
	}
	if cc != nil && !cl.broken {
		s.reconnectAfter(cc, err)
	}
	return res, s.checkStale(err)
}

// withdraw drops a Tx that the leader has refused, unless another copy of it may still be applied.
func (s *metaSession) withdraw(o *pendingTx) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !o.State.resent {
		s.unconfirmed.Remove(o)
	}
	return !o.State.resent
}

// appendProposal encodes the request of mPropose. The stage after the Tx overrides the one before,
// for which release 0.10.0 sends fs.Accepted in place of fs.Queued. A last byte means fs.Tx.NoWait.
func (s *metaSession) appendProposal(b []byte, o *pendingTx, wait fs.Wait, noWait bool) []byte {
	b = fs.AppendUint(b, wait)
	b = append(b, o.Tx...)
	b = fs.AppendUint(b, wait)
	if noWait {
		b = append(b, 1)
	}
	return b
}

// checkStale unregisters the session if err says that it has ended, so that its Txs are not
// replayed. It returns err.
func (s *metaSession) checkStale(err error) error {
	if fs.KindOf(err) == fs.KindStale {
		s.c.forget(s)
	}
	return err
}

// reconnectAfter abandons the connection if err suggests that the service may have lost accepted
// Txs.
func (s *metaSession) reconnectAfter(cc *clientConn, err error) {
	switch fs.KindOf(err) {
	case fs.KindNotLeader, fs.KindUnavailable:
		s.c.main.abandon(cc, leaderOf(err))
	}
}

// track assigns the Tx a Seq if it has none, and adds it to the unconfirmed queue.
func (s *metaSession) track(tx *fs.Tx) *pendingTx {
	s.mu.Lock()
	defer s.mu.Unlock()
	tx.Session = s.id
	if tx.Seq == 0 {
		tx.Seq = s.seq + 1
	}
	s.seq = max(s.seq, tx.Seq)
	o := replay.NewEntry[replayResult](tx)
	s.unconfirmed.Add(o)
	return o
}

// ack records that the Tx's success is being returned to the caller. It returns false if the Tx
// must be proposed again instead.
func (s *metaSession) ack(o *pendingTx, committed bool) bool {
	if committed {
		s.drop(o)
		return true
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	rejected := o.State.done && o.State.err != nil // by a replay, since the response arrived
	if rejected && fs.KindOf(o.State.err) == fs.KindWouldBlock {
		return false
	}
	s.unconfirmed.Accept(o)
	if rejected {
		s.loseLocked(o, o.State.err)
		return true
	}
	if n, bytes := s.unconfirmed.Accepted(); !s.confirming && (n >= confirmTxs || bytes >= confirmBytes) {
		s.confirming = true
		go s.confirmInBackground()
	}
	return true
}

func (s *metaSession) confirmInBackground() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	_ = s.confirm(ctx) // on error the Txs stay unconfirmed; Sync or a blocked Propose tries again
	s.mu.Lock()
	s.confirming = false
	s.mu.Unlock()
}

func (s *metaSession) drop(o *pendingTx) {
	s.mu.Lock()
	s.unconfirmed.Remove(o)
	s.mu.Unlock()
}

// makeRoom waits while too many Txs are unconfirmed.
func (s *metaSession) makeRoom(ctx context.Context) error {
	pause := s.c.opts.Backoff
	for {
		s.mu.Lock()
		list := s.unconfirmed.Entries()
		_, bytes := s.unconfirmed.Accepted()
		far := len(list) > 0 && s.seq-list[0].Seq >= maxSpan
		inFlight := far && !list[0].Accepted()
		full := far || bytes >= maxUnconfirmedBytes
		s.mu.Unlock()
		switch {
		case inFlight: // the oldest Tx is still being proposed by its caller
			if backOff(ctx, &pause, s.c.opts.MaxBackoff) != nil {
				return contextError("propose", ctx)
			}
		case full:
			return s.confirm(ctx)
		default:
			return nil
		}
	}
}

// Sync implements fs.Meta.
func (s *metaSession) Sync(ctx context.Context) error {
	err := s.confirm(ctx)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.lost != nil {
		err, s.lost = s.lost, nil
	}
	return err
}

// confirm waits until all accepted Txs are committed, replaying them if necessary, or until ctx
// ends.
func (s *metaSession) confirm(ctx context.Context) error {
	pause := s.c.opts.Backoff
	for {
		s.mu.Lock()
		mark := s.unconfirmed.Mark()
		s.mu.Unlock()
		cc, _, err := s.c.main.slots[0].conn(ctx)
		if err == nil {
			var broken bool
			if broken, err = s.syncOn(ctx, cc); err != nil && !broken {
				s.reconnectAfter(cc, err)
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

// replay proposes all unconfirmed Txs again, in order, on a new connection. After an error the
// connection must be discarded.
func (s *metaSession) replay(ctx context.Context, cc *clientConn) error {
	sawLoss, err := s.replayOnce(ctx, cc)
	if sawLoss { // that loss predates this connection; a second pass is certain to come after it
		_, err = s.replayOnce(ctx, cc)
	}
	return err
}

// replayOnce is one pass of replay. sawLoss is set if the service reported a loss.
func (s *metaSession) replayOnce(ctx context.Context, cc *clientConn) (sawLoss bool, err error) {
	s.mu.Lock()
	list := slices.Clone(s.unconfirmed.Entries())
	s.mu.Unlock()
	for len(list) > 0 {
		// Confirm in batches, so that even short-lived connections make progress.
		step := list[:min(len(list), replayBatch)]
		list = list[len(step):]
		accepted := false
		for _, o := range step {
			unconfirmed, acked := s.beginReplay(o)
			if !unconfirmed {
				continue
			}
			if err := s.replayOne(ctx, cc, o, acked); err != nil {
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

// beginReplay reports whether the Tx is still unconfirmed, and whether it was accepted. A Tx leaves
// the queue early if its caller gives up or an earlier Tx is lost.
func (s *metaSession) beginReplay(o *pendingTx) (unconfirmed, acked bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	o.State.resent = true
	return slices.Contains(s.unconfirmed.Entries(), o), o.Accepted()
}

// replayBatch is how many Txs are replayed between Syncs.
const replayBatch = 16

// replayOne replays a Tx. Only an accepted one waits for a moved folder here, because that holds up
// the connection.
func (s *metaSession) replayOne(ctx context.Context, cc *clientConn, o *pendingTx, acked bool) error {
	cl := s.newCall("propose", mPropose)
	defer cl.free()
	cl.req = s.appendProposal(cl.req, o, fs.Queued, !acked)
	var res fs.Result
	err := cc.do(ctx, cl)
	if err == nil {
		cl.keep()
		res.Decode(&cl.d)
		err = cl.decodeErr()
	}
	if err != nil && uncertain(err) {
		return err
	}
	if !s.replayed(o, res, err) {
		return s.replayOne(ctx, cc, o, true)
	}
	return nil
}

// syncOn calls Sync on cc. broken reports whether err is a connection error.
func (s *metaSession) syncOn(ctx context.Context, cc *clientConn) (broken bool, err error) {
	cl := s.newCall("sync", mSync)
	defer cl.free()
	err = s.checkStale(cc.do(ctx, cl))
	return cl.broken, err
}

// loseLocked drops an accepted Tx and all that were accepted after it, as a truncated log would.
func (s *metaSession) loseLocked(o *pendingTx, err error) {
	if s.lost == nil {
		s.lost = err
	}
	s.unconfirmed.RemoveFunc(func(x *pendingTx) bool { return x.Accepted() && x.Seq >= o.Seq })
}

// replayed records the response to a replayed Tx. If its caller is still waiting, the caller gets
// the response. If it was already accepted and now fails, it is lost, unless it only has to wait:
// replayed then returns false.
func (s *metaSession) replayed(o *pendingTx, res fs.Result, err error) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case !o.Accepted():
		o.State.done, o.State.result, o.State.err = true, res, err
	case fs.KindOf(err) == fs.KindWouldBlock:
		return false
	case err != nil:
		s.loseLocked(o, err)
	}
	return true
}
