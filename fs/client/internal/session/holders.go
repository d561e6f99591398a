package session

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/wakefs/wakefs/fs"
)

// A write lock often guards other files than its own: a journal, or the data beside a lock file.
// So a process that has lost one may change no other file, until it releases the lock or takes it
// again. A file that the process has locked too depends only on its own locks.
//
// The session learns of a loss late. Each Tx therefore names the files on which its process has
// write locks (fs.Tx.Locked), and the leader refuses it if one of them is fenced.

// maxLocked bounds the files that a Tx names for one process. The latest locks are preferred.
const maxLocked = 64

// ErrWriterLostLock is the error of a change whose process has lost a lock on another file.
var ErrWriterLostLock = fs.Errorf("", fs.KindLockLost, "",
	"the process has lost a lock on another file during an outage of this mount; close both files")

// holders records which processes rely on which locks. Unlike heldLocks.list, it keeps a lock until
// the leader has answered its release, and can be read during a request.
type holders struct {
	count atomic.Int64 // of the entries in process

	mu       sync.Mutex
	process  map[fs.Lock]uint32   // by ownerOf
	holdings map[uint32][]holding // by process, oldest first
}

// holding stands for the locks of one owner on one file.
type holding struct {
	owner  fs.Lock // see ownerOf
	writes bool
	lost   bool
}

// updateHoldersLocked records what the owner of a request holds after it.
func (h *heldLocks) updateHoldersLocked(request *fs.Lock) {
	for _, owner := range h.holders.update(request, h.list) {
		h.kept.endLoss(owner, h.list)
	}
}

// update records what the owner of a request holds after it, and returns the owners whose losses
// end with that.
func (t *holders) update(request *fs.Lock, all []fs.Lock) (ended []fs.Lock) {
	now, process := holding{owner: ownerOf(request)}, uint32(0)
	for i := range all {
		if l := &all[i]; sameOwner(l, request) {
			process = l.PID
			now.writes = now.writes || l.Type == fs.LockWrite
		}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	defer func() { t.count.Store(int64(len(t.process))) }()
	wholeFile := request.Flock || request.Start == 0 && request.End == fs.MaxSize
	releasesAll := request.Type == fs.Unlock && wholeFile
	ended = t.removeLocked(t.process[now.owner], func(h holding) bool {
		return h.owner == now.owner && (!h.lost || releasesAll || process != 0)
	})
	if process == 0 { // it holds nothing, or is in another PID namespace
		return ended
	}
	lostHere := func(h holding) bool { return h.lost && h.owner.Ino == request.Ino }
	ended = append(ended, t.removeLocked(process, lostHere)...)
	t.addLocked(process, now)
	return ended
}

// restore adds the losses of the previous process.
func (t *holders) restore(losses []loss) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, l := range losses {
		t.addLocked(l.process, l.holding)
	}
	t.count.Store(int64(len(t.process)))
}

func (t *holders) addLocked(process uint32, h holding) {
	if t.process == nil {
		t.process = map[fs.Lock]uint32{}
		t.holdings = map[uint32][]holding{}
	}
	t.process[h.owner] = process
	t.holdings[process] = append(t.holdings[process], h)
}

// removeLocked removes holdings of a process, and returns the owners of those that were lost.
func (t *holders) removeLocked(process uint32, chosen func(holding) bool) (lost []fs.Lock) {
	rest := slices.DeleteFunc(t.holdings[process], func(h holding) bool {
		if !chosen(h) {
			return false
		}
		if h.lost {
			lost = append(lost, h.owner)
		}
		delete(t.process, h.owner)
		return true
	})
	if len(rest) == 0 {
		delete(t.holdings, process)
	} else {
		t.holdings[process] = rest
	}
	return lost
}

// lose records the loss of all locks on a file, and returns their holdings.
func (t *holders) lose(ino fs.Ino) (losses []loss) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for process, list := range t.holdings {
		for i := range list {
			if h := &list[i]; h.owner.Ino == ino {
				h.lost = true
				losses = append(losses, loss{*h, process})
			}
		}
	}
	return losses
}

// guardsLocked returns the holdings on which a process's changes of a file depend, if they write.
func (t *holders) guardsLocked(process uint32, ino fs.Ino) []holding {
	list := t.holdings[process]
	if slices.ContainsFunc(list, func(h holding) bool { return h.owner.Ino == ino }) {
		return nil
	}
	return list
}

// Guards implements LockLosses.
func (r *reconnecting) Guards(process uint32, ino fs.Ino) (locked []fs.Ino) {
	t := &r.locks.holders
	if t.count.Load() == 0 {
		return nil
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, h := range slices.Backward(t.guardsLocked(process, ino)) {
		if h.writes && len(locked) < maxLocked {
			locked = append(locked, h.owner.Ino)
		}
	}
	return locked
}

// Refuses implements LockLosses.
func (r *reconnecting) Refuses(process uint32, ino fs.Ino) bool {
	t := &r.locks.holders
	if t.count.Load() == 0 {
		return false
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.ContainsFunc(t.guardsLocked(process, ino), func(h holding) bool { return h.writes && h.lost })
}

// Changed returns the file whose content a mount's Tx changes, or 0.
func Changed(tx *fs.Tx) fs.Ino {
	if files := tx.ChangesContent(); len(files) > 0 {
		return files[0]
	}
	return 0
}
