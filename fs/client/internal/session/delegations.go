package session

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// This file lets a session keep the locks that its programs release. The package comment has the
// invariants. A request that uses no delegation is called ordinary.

// Delegations is the part of a session that keeps released locks; see fs.Lock.Keep.
type Delegations interface {
	// RunDelegations renews the delegations and answers recalls, until ctx ends. Locks are kept only
	// while it runs.
	RunDelegations(ctx context.Context)
	// ReturnDelegations gives back all locks that no program holds.
	ReturnDelegations(ctx context.Context) error
}

const (
	// renewEvery is the period after which the locks that were not used in it are given back.
	renewEvery = time.Second
	// maxDelegations and maxKept, which counts the locks of one file, bound the size of an update.
	maxDelegations = 256
	maxKept        = 64
)

// delegation is the session's record of an fs.Delegation. heldLocks.mu guards it.
type delegation struct {
	fs.Delegation
	seq     uint64
	until   time.Time // no lock is lost before then
	granted []fs.Lock // the leader holds these for the session; they may overlap
	used    []fs.Lock // what programs have asked for in this period
	inDoubt bool      // an update has failed, so the delegation can only be ended
}

// covers reports whether one lock of a list gives l's owner all that l asks for.
func covers(list []fs.Lock, l *fs.Lock) bool {
	return slices.ContainsFunc(list, func(o fs.Lock) bool {
		return sameOwner(&o, l) && o.Type >= l.Type && o.Start <= l.Start && l.End <= o.End
	})
}

// including returns a list that also covers more. It does not modify list.
func including(list []fs.Lock, more ...fs.Lock) []fs.Lock {
	for _, l := range more {
		if !covers(list, &l) {
			list = append(slices.Clip(list), l)
		}
	}
	return list
}

// flights tracks the ordinary requests for locks that are in flight, by file.
type flights struct {
	mu    sync.Mutex
	files map[fs.Ino]flight
}

type flight struct {
	requests  int
	disturbed bool // by another request or a recall
}

// begin counts a request, and reports whether it is the only one.
func (f *flights) begin(ino fs.Ino) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.files == nil {
		f.files = map[fs.Ino]flight{}
	}
	others := f.files[ino].requests
	f.files[ino] = flight{requests: others + 1, disturbed: others > 0}
	return others == 0
}

func (f *flights) end(ino fs.Ino) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if left := f.files[ino].requests - 1; left > 0 {
		f.files[ino] = flight{requests: left, disturbed: true}
	} else {
		delete(f.files, ino)
	}
}

// disturb keeps the requests in flight from starting a delegation.
func (f *flights) disturb(ino fs.Ino) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if n := f.files[ino].requests; n > 0 {
		f.files[ino] = flight{requests: n, disturbed: true}
	}
}

func (f *flights) undisturbed(ino fs.Ino) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return !f.files[ino].disturbed
}

// mayKeepLocked reports whether an ordinary request should ask for a delegation.
func (r *reconnecting) mayKeepLocked(l *fs.Lock) bool {
	h := &r.locks
	sameProcess := r.mover != nil && r.mover.Here(r.session())
	if !l.Keep || h.asked == nil || sameProcess {
		return false
	}
	if len(h.delegations) >= maxDelegations || len(h.heldLocked(l.Ino)) >= maxKept {
		return false
	}
	select {
	case h.asked <- struct{}{}:
	default:
	}
	return true
}

// adoptLocked starts to use the delegation that came with a lock, if invariant 2 allows. Otherwise
// the leader recalls it when it is in the way.
func (h *heldLocks) adoptLocked(l fs.Lock, id fs.DelegationID, sent time.Time) {
	if id == 0 || !h.flights.undisturbed(l.Ino) {
		return
	}
	if h.delegations == nil {
		h.delegations = map[fs.Ino]*delegation{}
	}
	h.delegations[l.Ino] = &delegation{
		Delegation: fs.Delegation{Ino: l.Ino, ID: id},
		until:      sent.Add(fs.DelegationTTL),
		granted:    h.heldLocked(l.Ino),
		used:       []fs.Lock{l},
	}
}

// useDelegationLocked decides a request under the file's delegation. If it returns false and no
// error, the file has none any more, and the request must be an ordinary one.
func (r *reconnecting) useDelegationLocked(ctx context.Context, l fs.Lock) (done bool, err error) {
	h := &r.locks
	d := h.delegations[l.Ino]
	if d == nil {
		return false, nil
	}
	acquires := l.Type != fs.Unlock
	tooMany := max(len(d.granted), len(d.used), len(h.heldLocked(l.Ino))) >= maxKept
	keeps := l.Keep && h.asked != nil && !tooMany
	valid := !d.inDoubt && time.Now().Before(d.until)
	if valid && !acquires && !keeps { // the return of the delegation releases the lock too
		h.recordLocked(l)
		return true, r.updateLocked(ctx, d, nil)
	}
	if !keeps {
		return false, r.updateLocked(ctx, d, nil)
	}
	wanted := d.granted
	if acquires {
		wanted = including(wanted, l)
	}
	if !valid || len(wanted) > len(d.granted) {
		if err := r.updateLocked(ctx, d, wanted); err != nil || h.delegations[l.Ino] == nil {
			return false, err
		}
	}
	if acquires {
		d.used = including(d.used, l)
	}
	h.recordLocked(l)
	return true, h.checkFrozen()
}

// updateLocked renews a delegation with the wanted locks, or ends it. It waits out an outage.
func (r *reconnecting) updateLocked(ctx context.Context, d *delegation, wanted []fs.Lock) error {
	_, err := retry(ctx, r, func(s fs.Meta) (struct{}, error) {
		return struct{}{}, r.locks.updateLocked(ctx, s, map[*delegation][]fs.Lock{d: wanted})
	})
	return err
}

// updateLocked makes one request that renews each delegation with its wanted locks, or ends it if
// there are none or the leader refuses them.
func (h *heldLocks) updateLocked(ctx context.Context, s fs.Meta, wanted map[*delegation][]fs.Lock) error {
	if len(wanted) == 0 {
		return nil
	}
	all := slices.Collect(maps.Keys(wanted))
	updates := make([]fs.DelegationUpdate, len(all))
	for i, d := range all {
		d.seq++
		updates[i] = fs.DelegationUpdate{Delegation: d.Delegation, Seq: d.seq, Held: h.heldLocked(d.Ino)}
		if !d.inDoubt {
			updates[i].Wanted = wanted[d]
		}
		d.inDoubt = true
	}
	sent := time.Now()
	renewed, err := h.sendUpdates(ctx, s, updates)
	if err != nil {
		return err
	}
	for i, d := range all {
		if renewed[i] {
			d.inDoubt = false
			d.until = sent.Add(fs.DelegationTTL)
			d.granted = including(updates[i].Wanted, updates[i].Held...)
			continue
		}
		delete(h.delegations, d.Ino)
		if !time.Now().Before(d.until) { // the leader may have lifted a fence
			h.passes.Add(1)
		}
	}
	return nil
}

func (h *heldLocks) sendUpdates(ctx context.Context, s fs.Meta, updates []fs.DelegationUpdate) ([]bool, error) {
	if err := h.checkFrozen(); err != nil {
		return nil, err
	}
	leader, ok := s.(fs.Delegator)
	if !ok || len(updates) == 0 {
		return make([]bool, len(updates)), nil
	}
	return leader.UpdateDelegations(ctx, updates)
}

// returnLocked ends the delegations of some files, with one request.
func (h *heldLocks) returnLocked(ctx context.Context, s fs.Meta, files []fs.Ino) error {
	wanted := map[*delegation][]fs.Lock{}
	for _, ino := range files {
		if d := h.delegations[ino]; d != nil {
			wanted[d] = nil
		}
	}
	return h.updateLocked(ctx, s, wanted)
}

func (h *heldLocks) returnAllLocked(ctx context.Context, s fs.Meta) error {
	return h.returnLocked(ctx, s, slices.Collect(maps.Keys(h.delegations)))
}

// ReturnDelegations implements Delegations.
func (r *reconnecting) ReturnDelegations(ctx context.Context) error {
	if err := r.locks.mu.lockUnlessEnded(ctx); err != nil {
		return err
	}
	defer r.locks.mu.Unlock()
	return r.locks.returnAllLocked(ctx, r.session())
}

// returnInherited ends the delegations of the previous process. No request may be in flight.
func (h *heldLocks) returnInherited(ctx context.Context, s fs.Meta) error {
	leader, ok := s.(fs.Delegator)
	if !ok {
		return nil
	}
	inherited, err := leader.RecalledDelegations(ctx, true)
	if err != nil {
		return err
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	var updates []fs.DelegationUpdate
	for _, d := range inherited {
		updates = append(updates, fs.DelegationUpdate{Delegation: d, Seq: lastSeq, Held: h.heldLocked(d.Ino)})
	}
	_, err = h.sendUpdates(ctx, s, updates)
	return err
}

// lastSeq is the Seq of an update that follows all others.
const lastSeq = 1<<64 - 1

// RunDelegations implements Delegations. It makes no request until a program has taken a lock.
func (r *reconnecting) RunDelegations(ctx context.Context) {
	asked := make(chan struct{}, 1)
	r.locks.setAsked(asked)
	defer r.locks.setAsked(nil)
	if !receive(ctx, asked) {
		return
	}
	var renewing sync.WaitGroup
	defer renewing.Wait()
	renewing.Go(func() {
		for fs.Sleep(ctx, renewEvery) == nil {
			r.renew(ctx)
		}
	})
	for ctx.Err() == nil {
		err := r.answerRecalls(ctx)
		if err != nil && fs.Sleep(ctx, retryDelay) != nil {
			return
		}
		if fs.KindOf(err) == fs.KindUnsupported { // this service delegates nothing
			receive(ctx, asked)
		}
	}
}

func (h *heldLocks) setAsked(asked chan struct{}) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.asked = asked
}

// receive waits for a token, and returns false if ctx ends first.
func receive(ctx context.Context, c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	case <-ctx.Done():
		return false
	}
}

// renew ends a period: it keeps the locks that were used in it, and gives back the others.
func (r *reconnecting) renew(ctx context.Context) {
	h := &r.locks
	if h.mu.lockUnlessEnded(ctx) != nil {
		return
	}
	defer h.mu.Unlock()
	wanted := map[*delegation][]fs.Lock{}
	for _, d := range h.delegations {
		wanted[d] = d.used
		d.used = nil
	}
	if err := h.updateLocked(ctx, r.session(), wanted); err != nil && ctx.Err() == nil {
		r.log.Debug("cannot give back unused locks; retrying", "err", err)
	}
}

// answerRecalls waits for recalls, and ends those delegations.
func (r *reconnecting) answerRecalls(ctx context.Context) error {
	h := &r.locks
	leader, ok := r.session().(fs.Delegator)
	if !ok {
		return fs.KindUnsupported
	}
	recalled, err := leader.RecalledDelegations(ctx, false)
	if err != nil {
		return err
	}
	if err := h.mu.lockUnlessEnded(ctx); err != nil {
		return err
	}
	defer h.mu.Unlock()
	var files []fs.Ino
	var unused []fs.DelegationUpdate
	for _, name := range recalled {
		if d := h.delegations[name.Ino]; d != nil && d.ID == name.ID {
			files = append(files, name.Ino)
			continue
		}
		h.flights.disturb(name.Ino) // the recall may have overtaken the grant
		unused = append(unused, fs.DelegationUpdate{Delegation: name, Seq: lastSeq, Unused: true})
	}
	if err := h.returnLocked(ctx, r.session(), files); err != nil {
		return err
	}
	_, err = h.sendUpdates(ctx, r.session(), unused)
	return err
}
