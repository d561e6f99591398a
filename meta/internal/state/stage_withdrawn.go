package state

import (
	"hash/fnv"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

// A source that is gone may have been cleaned up, or withdrawn: a later version has got no result,
// or a later delivery lacks the file. Only the record of its path tells which, and a ring bounds
// those records (outcome_sentpaths.go). So a withdrawal that leaves the ring moves to a hash table,
// which forgets nothing. If two withdrawals meet in one bucket, the later stands for all paths of
// that bucket. A unit then waits for more results than it must, and never for fewer.

// withdrawalBuckets bounds that table, at 30 bytes each.
const withdrawalBuckets = 1 << 20

// A withdrawal says that the results of the calls before an invocation are outdated.
type withdrawal struct {
	record uint64 // the hash of a key of keySent, or 0 for all
	before fs.InvocationID
}

func (x *withdrawal) decode(d *fs.Decoder) { *x = withdrawal{d.Uint(), fs.InvocationID(d.Uint())} }

func keyWithdrawn(sentKey []byte) (key []byte, record uint64) {
	h := fnv.New64a()
	h.Write(sentKey)
	return key1(nil, tagWithdrawn, h.Sum64()%withdrawalBuckets), h.Sum64()
}

// outdates returns withdrawal.before, or 0.
func (x *sent) outdates() fs.InvocationID {
	switch {
	case x.head != "":
	case x.end.marks&markSuperseded != 0:
		return x.event + 1
	case x.end.verdict != verdictDone:
		return x.event
	}
	return 0
}

// keepWithdrawal is for a record that leaves the ring.
func (q *txQueue) keepWithdrawal(sentKey []byte, x *sent) error {
	hasUnits := func(w subscriber) bool { return w.hasParts() || w.hasFolders }
	if x.outdates() == 0 || len(q.m.list) < 2 || !slices.ContainsFunc(q.m.list, hasUnits) || !q.revised() {
		return nil
	}

	var old withdrawal
	key, record := keyWithdrawn(sentKey)
	found, err := load(q.v, key, old.decode)
	if found && old.record != record {
		record = 0
	}
	q.v.Set(key, fs.AppendUint(fs.AppendUint(nil, record), max(old.before, x.outdates())))
	return err
}

// withdrawnBefore returns withdrawal.before for a path that has no file, or 0.
func (l *ledger) withdrawnBefore(r kv.Reader, p string) (fs.InvocationID, error) {
	x, err := l.sentAt(r, p)
	if x != nil {
		return x.outdates(), nil
	}

	var kept withdrawal
	key, record := keyWithdrawn(keySent(l.id, p))
	if err == nil {
		_, err = load(r, key, kept.decode)
	}
	if kept.record != record && kept.record != 0 {
		return 0, err
	}
	return kept.before, err
}
