package meta

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
	"github.com/wakefs/wakefs/meta/internal/pending"
	"github.com/wakefs/wakefs/meta/internal/state"
)

// An entry of the raft log has the combined changes of a batch of Txs, encoded as
//
//	format (1 byte)
//	term of the leader that validated the Txs (varint)
//	number of the entry within that term, from 1 (varint)
//	for each key, in key order:
//	    length of the prefix that it shares with the previous key (varint)
//	    the rest of the key (length as varint, bytes)
//	    0 if it is deleted, or 1 and its value (length as varint, bytes)
//
// If the term in an entry differs from the term of its log position, the entry was still queued
// when its leader lost and regained the leadership, and was validated against the wrong state.
// Every member skips it, and also any entry whose number does not follow that of the previous one.
//
// Entries hold changes, and not the Txs, because two releases might execute a Tx differently. That
// would make members diverge silently, or change what a crashed node had acknowledged.
//
// The formats 2 and 4 are the same, from before metadata format 5. The formats 1, 3 and 5 have the
// Txs, framed, in place of the changes. Single nodes of releases up to 0.10.0 wrote those.
const entryFormat = 6

// entry is a batch of accepted Txs on its way into the log. The proposer's lock guards the first
// group of fields until the entry is in flight. They are then immutable until it is applied.
type entry struct {
	term    uint64
	number  uint64
	data    []byte // the encoded entry, once it is dispatched
	changed int    // the kv.Overlay.Size of the changes of its Txs
	queued  int    // the bytes that they count towards Options.Queue
	cost    int64  // the memory that it takes, if it has a large Tx
	txs     []accepted

	// Always guarded by the proposer's lock.
	created, sent    time.Time
	waiters          int  // callers that wait until it is durable
	urgent           bool // a caller waits until it, or a later entry, is applied
	queuedInvocation bool // it triggers a function
	public           bool // more than the one mount that wrote it may be interested

	// done is closed when the entry is applied or lost. err is set first.
	done chan struct{}
	err  error
	// durable is closed when the entry is committed or lost. durableErr is set first. On a single
	// voter that happens when the entry is synced, before it is applied.
	durable     chan struct{}
	durableErr  error
	durableOnce sync.Once // closes durable
	written     bool      // its direct write is complete; guarded by the proposer's lock
}

// accepted is a Tx that the leader has validated.
type accepted struct {
	gen     pending.Gen
	session fs.SessionID
	delta   *kv.Overlay // what it changes
	effects state.Effects
}

func newEntry(term, number uint64) *entry {
	return &entry{term: term, number: number, created: time.Now(), done: make(chan struct{}), durable: make(chan struct{})}
}

// isFull reports whether the entry takes no more Txs.
func (e *entry) isFull() bool { return e.changed >= maxEntry }

// encode sets the entry's data from the changes of its Txs.
func (e *entry) encode() {
	all := e.txs[0].delta
	if len(e.txs) > 1 {
		all = kv.NewOverlay(nil)
		for i := range e.txs {
			all.Adopt(e.txs[i].delta)
		}
	}
	e.data = encodeEntry(entryID{e.term, e.number}, all)
}

func encodeEntry(id entryID, changes *kv.Overlay) []byte {
	size := changes.Size() // an upper bound
	if size > largeTx {
		size = encodedSize(changes)
	}
	b := make([]byte, 0, 1+2*binary.MaxVarintLen64+size)
	b = append(b, entryFormat)
	b = fs.AppendUint(b, id.term)
	b = fs.AppendUint(b, id.number)
	return appendChanges(b, changes)
}

func appendChanges(b []byte, changes *kv.Overlay) []byte {
	var before []byte
	changes.Changes(func(k, v []byte, deleted bool) bool {
		b = append(appendChangeHead(b, before, k, len(v), deleted), v...)
		before = k
		return true
	})
	return b
}

// encodedSize returns how many bytes appendChanges appends.
func encodedSize(changes *kv.Overlay) (size int) {
	var before, head []byte
	changes.Changes(func(k, v []byte, deleted bool) bool {
		head = appendChangeHead(head[:0], before, k, len(v), deleted)
		size += len(head) + len(v)
		before = k
		return true
	})
	return size
}

// appendChangeHead appends all of a change but the bytes of its value. before is the previous key.
func appendChangeHead(b, before, key []byte, valueLen int, deleted bool) []byte {
	same := 0
	for same < min(len(before), len(key)) && before[same] == key[same] {
		same++
	}
	b = fs.AppendUint(b, uint64(same))
	b = fs.AppendBytes(b, key[same:])
	if deleted {
		return append(b, 0)
	}
	return fs.AppendUint(append(b, 1), uint(valueLen))
}

// decodeChanges decodes the output of appendChanges into a view.
func decodeChanges(d *fs.Decoder, into kv.View) error {
	var key []byte
	for len(d.B) > 0 && d.Err == nil {
		same, rest, set := d.Uint(), d.Bytes(), d.Uint()
		if d.Err != nil {
			break
		}
		if same > uint64(len(key)) || set > 1 {
			return fmt.Errorf("invalid change: prefix of %d bytes from a key of %d bytes, value tag %d", same, len(key), set)
		}
		key = append(key[:same], rest...)
		if set == 0 {
			into.Delete(key)
			continue
		}
		if v := d.Bytes(); d.Err == nil {
			into.Set(key, v)
		}
	}
	return d.Err
}

func (e *entry) lastGen() pending.Gen { return e.txs[len(e.txs)-1].gen }

// failed returns the error with which the entry was lost, or nil if it has not been lost so far.
func (e *entry) failed() error {
	select {
	case <-e.durable:
		return e.durableErr
	default:
		return nil
	}
}

// finish wakes all waiters: the entry is applied, or lost with err.
func (e *entry) finish(err error) {
	e.resolveDurable(err)
	e.err = err
	close(e.done)
}

// resolveDurable wakes the callers of waitDurable: the entry is committed, or lost with err.
func (e *entry) resolveDurable(err error) {
	e.durableOnce.Do(func() {
		e.durableErr = err
		close(e.durable)
	})
}

// decodedEntry is an entry whose header has been decoded.
type decodedEntry struct {
	term, number uint64
	changes      bool       // rest holds changes, not Txs
	rest         fs.Decoder // not decoded yet
}

func decodeEntry(b []byte) (decodedEntry, error) {
	if len(b) == 0 {
		return decodedEntry{}, errors.New("log entry is empty")
	}
	if b[0] == 0 || b[0] > entryFormat {
		return decodedEntry{}, fmt.Errorf("log entry has format %d, from a newer release; this one reads up to %d",
			b[0], entryFormat)
	}
	d := fs.Decoder{B: b[1:]}
	e := decodedEntry{term: d.Uint(), number: d.Uint(), changes: !holdsTxs(b)}
	e.rest = d
	return e, d.Err
}

// holdsTxs reports whether an encoded entry holds Txs. What a Tx does depends on the release that
// executes it, so such an entry should not be sent to another member.
func holdsTxs(data []byte) bool {
	return len(data) > 0 && data[0] < entryFormat && data[0]%2 == 1
}

// wait waits until the entry is applied, or returns the error with which it was lost.
func (e *entry) wait(ctx context.Context) error {
	select {
	case <-e.done:
		return e.err
	case <-ctx.Done():
		return fs.E("propose", fs.KindOf(ctx.Err()), "", ctx.Err())
	}
}

// waitDurable waits until the entry is committed, or returns the error with which it was lost.
func (e *entry) waitDurable(ctx context.Context) error {
	select {
	case <-e.durable:
		return e.durableErr
	case <-ctx.Done():
		return fs.E("propose", fs.KindOf(ctx.Err()), "", ctx.Err())
	}
}
