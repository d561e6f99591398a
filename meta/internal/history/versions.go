package history

import (
	"cmp"
	"container/heap"
	"hash/maphash"
	"math"
	"slices"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
	"github.com/wakefs/wakefs/meta/internal/state"
)

// Superseded versions are evicted before any deleted file: always the oldest of the file that has
// the most. The automatic snapshots count as the versions of one more file, because they keep what
// programs overwrite in place. When the metadata is short of space, so do the calls that have only
// added or moved names.
//
// The newest former version of a file is what a user needs after a bad save. It ranks with the
// deleted files, by age.

const (
	// maxVersions bounds the memory of an index to a few MB. Later versions enter as others leave.
	maxVersions = 1 << 16
	// rebuildFactor is how many times as long as building an index took it is only extended.
	rebuildFactor = 20
)

// A queue has the holds that keep versions of one file, oldest first.
type queue struct {
	holds  []fs.TxNum
	spared int // how many of the newest rank with the deleted files
}

// surplus returns the holds that go before the deleted files.
func (q *queue) surplus() []fs.TxNum { return q.holds[:max(len(q.holds)-q.spared, 0)] }

// A versionIndex knows the superseded holds whose eviction would free space of one kind. It is
// rebuilt from time to time, because holds expire, and gain bytes when an orphan is reaped or
// another hold is released.
type versionIndex struct {
	byPath    map[uint64]*queue // by the hash of the path; the snapshots are under 0
	size      int               // the surplus of all queues
	singles   []uint64          // keys of the queues that began with a spared hold, oldest first
	next      fs.TxNum          // the first hold that has not been examined
	rebuildAt time.Time
}

var pathSeed = maphash.MakeSeed()

// add examines the next hold.
func (v *versionIndex) add(r kv.Reader, h *state.Hold, forMetadata bool) error {
	path, superseded, err := state.Superseded(r, h)
	if err != nil || !superseded {
		return err
	}
	if !forMetadata {
		if bytes, err := state.HeldBytes(r, h.Num, 1, true); err != nil || bytes == 0 {
			return err
		}
	}

	key := maphash.String(pathSeed, path)
	q := v.byPath[key]
	if q == nil {
		q = v.newQueue(key, path != "")
	}
	q.holds = append(q.holds, h.Num)
	if len(q.surplus()) > 0 {
		v.size++
	}
	return nil
}

// newQueue adds a queue. Beyond maxVersions files, it forgets the oldest with a single version,
// so that these cannot keep a file with many out of the index.
func (v *versionIndex) newQueue(key uint64, isOfFile bool) *queue {
	if len(v.singles) == maxVersions {
		if q := v.byPath[v.singles[0]]; q != nil && len(q.surplus()) == 0 {
			delete(v.byPath, v.singles[0])
		}
		v.singles = v.singles[1:]
	}

	q := new(queue)
	if isOfFile {
		q.spared = 1
		v.singles = append(v.singles, key)
	}
	v.byPath[key] = q
	return q
}

// updateIndex brings an index up to date, or fills it.
func (k *Keeper) updateIndex(v *versionIndex, forMetadata bool) error {
	began := time.Now()
	if began.Before(v.rebuildAt) {
		return k.extendIndex(v, forMetadata)
	}

	var snapshots queue
	err := k.host.Read(func(r kv.Reader) (err error) {
		snapshots.holds, err = supersededSnapshots(r, forMetadata)
		return err
	})
	if err != nil {
		return err
	}

	*v = versionIndex{byPath: map[uint64]*queue{0: &snapshots}, size: len(snapshots.holds), next: k.term.oldest}
	err = k.extendIndex(v, forMetadata)
	v.rebuildAt = time.Now().Add(rebuildFactor * time.Since(began))
	return err
}

func (k *Keeper) extendIndex(v *versionIndex, forMetadata bool) error {
	for v.size < maxVersions {
		left := searchPage
		err := k.host.Read(func(r kv.Reader) (failed error) {
			err := state.EachHold(r, v.next, math.MaxUint64, false, func(h *state.Hold) bool {
				failed = v.add(r, h, forMetadata)
				v.next = h.Num + 1
				left -= weight(h)
				return failed == nil && left > 0
			})
			return cmp.Or(err, failed)
		})
		if err != nil || left > 0 {
			return err
		}
	}
	return nil
}

// supersededSnapshots returns the automatic snapshots that are worth evicting. The newest is not
// among them: the next pass would only take another.
func supersededSnapshots(r kv.Reader, forMetadata bool) (holds []fs.TxNum, err error) {
	list, err := state.AutomaticSnapshots(r)
	if err != nil || len(list) == 0 {
		return nil, err
	}

	least := int64(Crumbs + 1)
	if forMetadata {
		least = 0
	}
	for _, s := range list[:len(list)-1] {
		bytes, err := state.HeldBytes(r, s.Num, least, true)
		if err != nil {
			return nil, err
		}
		if bytes >= least {
			holds = append(holds, s.Num)
		}
	}
	return exceptCounted(r, holds)
}

// chooseVersions takes about want holds, or files in them, out of an index. It returns none if
// history has no superseded versions left.
func (k *Keeper) chooseVersions(forMetadata bool, want int) (holds []fs.TxNum, err error) {
	v := &k.term.dataVersions
	if forMetadata {
		v = &k.term.metadataVersions
	}
	if err := k.updateIndex(v, forMetadata); err != nil {
		return nil, err
	}

	queues := v.rank()
	err = k.host.Read(func(r kv.Reader) error {
		for want > 0 && v.size > 0 {
			q := queues[0]
			h, err := state.GetHold(r, q.holds[0])
			if err != nil && fs.KindOf(err) != fs.KindNotFound { // it may have expired
				return err
			}
			if err == nil {
				holds = append(holds, h.Num)
				want -= weight(&h)
			}

			q.holds = q.holds[1:]
			v.size--
			heap.Fix(&queues, 0)
		}
		return nil
	})
	return holds, err
}

// rank returns a heap of the queues that have a surplus.
func (v *versionIndex) rank() ranking {
	var queues ranking
	for _, q := range v.byPath {
		if len(q.surplus()) > 0 {
			queues = append(queues, q)
		}
	}
	heap.Init(&queues)
	return queues
}

// A ranking is a heap with the longest queue on top, or of several the one with the oldest hold.
type ranking []*queue

func (r ranking) Len() int      { return len(r) }
func (r ranking) Swap(i, j int) { r[i], r[j] = r[j], r[i] }

func (r ranking) Less(i, j int) bool {
	a, b := r[i].surplus(), r[j].surplus()
	if len(a) != len(b) {
		return len(a) > len(b)
	}
	return slices.Compare(a, b) < 0
}

func (r *ranking) Push(q any) { *r = append(*r, q.(*queue)) }

func (r *ranking) Pop() any {
	last := (*r)[len(*r)-1]
	*r = (*r)[:len(*r)-1]
	return last
}
