package session

import (
	"slices"
	"sync"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/kept"
)

const (
	// window is the number of a session's Txs that the service deduplicates. It stores each result
	// under its Seq modulo window.
	window = 1024
	// When the newest Seq is confirmSpan ahead of the oldest record, a Sync starts in the
	// background. At maxSpan, new Txs wait.
	confirmSpan = window / 4
	maxSpan     = window * 3 / 4
)

// identity is the record of a kept session.
type identity struct {
	session    fs.SessionID
	token      []byte
	system     fs.SystemID
	generation string
	last       fs.Seq // no Tx without a record has a higher Seq
	// witness is a committed Tx, or 0. Metadata that does not know it has been rolled back.
	witness fs.Seq
}

func (id *identity) append(b []byte) []byte {
	b = fs.AppendUint(b, id.session)
	b = fs.AppendBytes(b, id.token)
	b = fs.AppendBytes(b, id.system)
	b = fs.AppendBytes(b, id.generation)
	b = fs.AppendUint(b, id.last)
	return fs.AppendUint(b, id.witness)
}

func (id *identity) decode(d *fs.Decoder) {
	*id = identity{
		session: fs.SessionID(d.Uint()), token: slices.Clone(d.Bytes()), system: fs.SystemID(d.String()),
		generation: d.String(), last: fs.Seq(d.Uint()), witness: fs.Seq(d.Uint()),
	}
}

// journal numbers the Txs of a session, and has a record of each until it is committed or has
// failed. The record of an accepted Tx is marked.
type journal struct {
	memory *kept.Memory

	mu       sync.Mutex
	identity identity
	record   *kept.Cell  // of identity
	txs      []*txRecord // ordered by Seq
	accepted uint64      // counts the accepted Txs
	scratch  []byte
}

type txRecord struct {
	seq      fs.Seq
	cell     *kept.Cell // nil once it is removed
	accepted uint64     // the count that includes it; 0 while it is in flight
}

func (j *journal) saveLocked() {
	j.scratch = j.identity.append(j.scratch[:0])
	j.record = j.memory.Put(j.record, kept.Session, j.scratch)
}

// follow makes s the recorded session. The Txs of an expired one cannot be replayed.
func (j *journal) follow(s fs.Meta) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if s.Session() == j.identity.session {
		return
	}
	j.removeLocked(func(*txRecord) bool { return true })
	j.identity.session, j.identity.token, j.identity.witness = s.Session(), nil, 0
	if remote, ok := s.(interface{ Token() []byte }); ok {
		j.identity.token = remote.Token()
	}
	j.saveLocked()
}

// add gives a Tx its Seq and records it. It returns nil if span, the distance from the oldest
// record, does not allow that.
func (j *journal) add(tx *fs.Tx, note Note) (r *txRecord, span fs.Seq) {
	j.mu.Lock()
	defer j.mu.Unlock()
	id := &j.identity
	if len(j.txs) > 0 {
		span = id.last - j.txs[0].seq
	}
	if span >= maxSpan {
		return nil, span
	}
	id.last++
	if id.last%window == id.witness%window { // after many refusals; it would displace the witness
		id.last++
	}
	tx.Seq = id.last
	j.scratch = tx.Append(note.append(j.scratch[:0]))
	r = &txRecord{seq: tx.Seq, cell: j.memory.Put(nil, kept.Tx, j.scratch)}
	j.txs = append(j.txs, r)
	return r, span
}

func (j *journal) accept(r *txRecord) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if r.cell != nil {
		j.accepted++
		r.accepted = j.accepted
		j.memory.Mark(r.cell)
	}
}

// mark returns the argument of confirm that covers all Txs accepted so far.
func (j *journal) mark() uint64 {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.accepted
}

// confirm removes committed Txs: those that mark covers, and also, if that is not nil.
func (j *journal) confirm(mark uint64, also *txRecord) {
	j.mu.Lock()
	defer j.mu.Unlock()
	committed := func(r *txRecord) bool { return r == also || r.accepted != 0 && r.accepted <= mark }
	for _, r := range j.txs {
		if committed(r) {
			j.identity.witness = max(j.identity.witness, r.seq)
		}
	}
	j.removeLocked(committed)
}

// remove removes a Tx that has failed. The service does not remember a refusal, so a replay could
// succeed.
func (j *journal) remove(failed *txRecord) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.removeLocked(func(r *txRecord) bool { return r == failed })
}

func (j *journal) removeLocked(chosen func(*txRecord) bool) {
	if !slices.ContainsFunc(j.txs, chosen) {
		return
	}
	j.saveLocked()
	j.txs = slices.DeleteFunc(j.txs, func(r *txRecord) bool {
		if chosen(r) {
			j.memory.Free(r.cell)
			r.cell = nil
		}
		return r.cell == nil
	})
}
