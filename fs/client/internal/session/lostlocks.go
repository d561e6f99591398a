package session

import (
	"context"
	"errors"
	"slices"

	"github.com/wakefs/wakefs/fs"
)

// LockLosses is the part of a session through which its client learns of lost locks. From the loss
// to its acknowledgement, locks on the file and changes of its content fail with KindLockLost.
type LockLosses interface {
	// OnLockLoss sets the function that is called once for each loss. It must not block.
	OnLockLoss(func(fs.Ino))
	// AcknowledgeLoss says that nothing that was written under the lost locks will be proposed.
	AcknowledgeLoss(fs.Ino)
	// Guards returns the files whose locks a process relies on when it changes a file, or with 0
	// anything else. Refuses reports whether it has lost one of those. Neither blocks.
	Guards(process uint32, ino fs.Ino) []fs.Ino
	Refuses(process uint32, ino fs.Ino) bool
}

// ErrLockLost is the error of a request that relies on a lost lock.
var ErrLockLost = fs.Errorf("", fs.KindLockLost, "",
	"a lock on the file was lost during an outage of this mount; open the file again")

// OnLockLoss implements LockLosses.
func (r *reconnecting) OnLockLoss(f func(fs.Ino)) {
	r.locks.mu.Lock()
	defer r.locks.mu.Unlock()
	r.locks.onLoss = f
}

// AcknowledgeLoss implements LockLosses. The leader is told when it next refuses a request.
func (r *reconnecting) AcknowledgeLoss(ino fs.Ino) { r.locks.lost.Delete(ino) }

func (h *heldLocks) isLost(ino fs.Ino) bool {
	_, lost := h.lost.Load(ino)
	return lost
}

// loseLocked reports the loss of all locks on a file, and then forgets them.
func (h *heldLocks) loseLocked(ino fs.Ino) {
	h.passes.Add(1)
	losses := h.holders.lose(ino)
	if h.onLoss != nil && !h.isLost(ino) {
		h.lost.Store(ino, nil)
		h.onLoss(ino)
	}
	// If the process dies before this, the next one finds the locks, and loses them again.
	for _, l := range losses {
		h.kept.saveLoss(l)
	}
	held := h.heldLocked(ino)
	h.list = slices.DeleteFunc(h.list, func(l fs.Lock) bool { return l.Ino == ino })
	for _, l := range held {
		h.kept.save(ownerOf(&l), nil)
	}
}

// follow loses all locks if s has replaced the session that had them. The leader no longer knows
// whether another mount has taken them in between.
func (h *heldLocks) follow(s fs.Meta) {
	id := uint64(s.Session())
	if h.session.Load() == id {
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.session.Load() == id {
		return
	}
	clear(h.delegations)
	for len(h.list) > 0 {
		h.loseLocked(h.list[0].Ino)
	}
	h.passes.Add(1)
	h.session.Store(id)
}

// unlessLost makes a request that must not succeed after the loss of a lock on one of the files.
// The leader also fences a session that only may have held a lock. If it held none, the request is
// repeated, and its program notices nothing.
func (h *heldLocks) unlessLost(ctx context.Context, s fs.Meta, files []fs.Ino, request func() error) error {
	for {
		h.follow(s)
		pass := h.passes.Load()
		if slices.ContainsFunc(files, h.isLost) {
			return ErrLockLost
		}
		if err := request(); fs.KindOf(err) != fs.KindLockLost || errors.Is(err, ErrWriterLostLock) {
			return err
		}
		if err := h.resolveFence(ctx, s, files, pass); err != nil {
			return err
		}
	}
}

// resolveFence handles the leader's refusal of a request that began after a number of passes. It
// returns nil if the request is to be repeated.
func (h *heldLocks) resolveFence(ctx context.Context, s fs.Meta, files []fs.Ino, pass uint64) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.passes.Load() != pass { // another request may have resolved it
		return nil
	}
	defer h.passes.Add(1)
	if slices.ContainsFunc(files, func(ino fs.Ino) bool { return h.delegations[ino] != nil }) {
		return h.returnLocked(ctx, s, files) // that lifts the fence, if only kept locks were taken
	}
	for _, ino := range files {
		if h.isLost(ino) {
			return ErrLockLost
		}
		if held := h.heldLocked(ino); len(held) > 0 {
			err := h.send(ctx, s, held[0]) // the refusal does not say which of the files is fenced
			if fs.KindOf(err) == fs.KindLockLost {
				h.loseLocked(ino)
			}
			if err != nil {
				return err
			}
			continue
		}
		err := h.send(ctx, s, fs.Lock{Ino: ino, Type: fs.LockAcknowledge, Again: true})
		if err != nil && fs.KindOf(err) != fs.KindInvalid { // a leader without fences has taken over
			return err
		}
	}
	return nil
}
