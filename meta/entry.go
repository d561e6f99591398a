package meta

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/pending"
	"github.com/wakefs/wakefs/meta/kv"
	"github.com/wakefs/wakefs/meta/state"
)

// An entry of the raft log is a batch of Txs, encoded as
//
//	format (1 byte)
//	term of the leader that validated them (varint)
//	number of the entry among those of that leader's term (varint)
//	entryTxs: the Txs, framed (see fs.Tx)
//	entryChanges: what they change, all together, in the order of the keys. For each key
//	    how many bytes it begins with that the one before it has too (varint)
//	    the rest of it (length as varint, bytes)
//	    0 if it is deleted, or 1 and its value (length as varint, bytes)
//
// An entry whose term is not that of its log position was validated by a leader on state that is
// not what precedes it: it was queued when the leader lost and regained its office. Every replica skips it,
// and also an entry whose number does not follow that of the one before.
//
// Members store changes and do not execute: two releases may judge differently, and would drift apart in silence, and what one does not know it could
// not execute. The only member writes Txs: nobody but itself reads them, and they are a quarter as long.
const (
	entryTxs     = 1
	entryChanges = 2
)

// entry is a batch of accepted Txs on its way into the log. All fields but done and err are guarded
// by Node.prop until the entry is in flight, and immutable from then on.
type entry struct {
	term   uint64
	number uint64
	data   []byte // as entryTxs until it is sent off
	size   int    // bytes of the Txs in data
	txs    []accepted
	// changesOnly says that no Tx expresses some of what it changes, as with a repair.
	changesOnly bool

	// Guarded by Node.prop for good.
	created, sent    time.Time
	waiters          int  // for it to be durable
	urgent           bool // somebody waits for it, or one behind it, to be applied
	queuedInvocation bool // a function
	public           bool // others than a lone mount that made it are to hear of it at once

	// done is closed when the entry is applied, or lost with err, which is set before.
	done chan struct{}
	err  error
	// durable is closed when nothing can lose the entry any more, or it is lost with durableErr, which is set
	// before. On a lone voter that is when the log has it on disk, before it is applied.
	durable     chan struct{}
	durableErr  error
	durableOnce sync.Once // closes durable
	written     bool      // the log has it; guarded by Node.prop
}

// accepted is a Tx that was validated on the leader.
type accepted struct {
	gen     pending.Gen
	session fs.SessionID
	delta   *kv.Overlay // what it changes
	effects state.Effects
}

func newEntry(term, number uint64) *entry {
	e := &entry{term: term, number: number, created: time.Now(), done: make(chan struct{}), durable: make(chan struct{})}
	e.data = append(e.data, entryTxs)
	e.data = fs.AppendUint(e.data, term)
	e.data = fs.AppendUint(e.data, number)
	return e
}

// encodeAsChanges makes the entry one that other members can take.
func (e *entry) encodeAsChanges() {
	all := kv.NewOverlay(nil)
	for i := range e.txs {
		all.Adopt(e.txs[i].delta)
	}
	b := make([]byte, 0, all.Size())
	b = append(b, entryChanges)
	b = fs.AppendUint(b, e.term)
	b = fs.AppendUint(b, e.number)
	e.data = appendChanges(b, all)
}

func appendChanges(b []byte, changes *kv.Overlay) []byte {
	var before []byte
	changes.Changes(func(k, v []byte, deleted bool) bool {
		same := 0
		for same < min(len(before), len(k)) && before[same] == k[same] {
			same++
		}
		b = fs.AppendUint(b, uint64(same))
		b = fs.AppendBytes(b, k[same:])
		if before = k; deleted {
			b = append(b, 0)
		} else {
			b = fs.AppendBytes(append(b, 1), v)
		}
		return true
	})
	return b
}

// decodeChanges writes what appendChanges encoded into a view.
func decodeChanges(d *fs.Decoder, into kv.View) error {
	var key []byte
	for len(d.B) > 0 && d.Err == nil {
		same, rest, set := d.Uint(), d.Bytes(), d.Uint()
		if d.Err != nil {
			break
		}
		if same > uint64(len(key)) || set > 1 {
			return fmt.Errorf("a key with %d bytes of one of %d, a value of kind %d", same, len(key), set)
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

// failed returns what lost the entry, if it is known by now.
func (e *entry) failed() error {
	select {
	case <-e.durable:
		return e.durableErr
	default:
		return nil
	}
}

// finish tells all who wait how it ended.
func (e *entry) finish(err error) {
	e.resolveDurable(err)
	e.err = err
	close(e.done)
}

// resolveDurable tells those who wait for no more than that the entry is safe, or lost.
func (e *entry) resolveDurable(err error) {
	e.durableOnce.Do(func() {
		e.durableErr = err
		close(e.durable)
	})
}

// decodedEntry is an entry as a replica reads it.
type decodedEntry struct {
	term, number uint64
	changes      bool       // rest has changes, not Txs
	rest         fs.Decoder // not decoded yet
}

func decodeEntry(b []byte) (decodedEntry, error) {
	if len(b) == 0 {
		return decodedEntry{}, errors.New("log entry is empty")
	}
	if b[0] != entryTxs && b[0] != entryChanges {
		return decodedEntry{}, fmt.Errorf("log entry has format %d, this version reads up to %d: made by a newer version", b[0], entryChanges)
	}
	d := fs.Decoder{B: b[1:]}
	e := decodedEntry{term: d.Uint(), number: d.Uint(), changes: b[0] == entryChanges}
	e.rest = d
	return e, d.Err
}

// holdsTxs reports whether an encoded entry holds Txs. What a Tx does depends on the release that
// executes it, so such an entry should not be sent to another member.
func holdsTxs(data []byte) bool { return len(data) > 0 && data[0] == entryTxs }

// wait returns when the entry is applied, or with the error that lost it.
func (e *entry) wait(ctx context.Context) error {
	select {
	case <-e.done:
		return e.err
	case <-ctx.Done():
		return fs.E("propose", fs.KindOf(ctx.Err()), "", ctx.Err())
	}
}

// waitDurable returns when nothing can lose the entry any more, or with the error that lost it.
func (e *entry) waitDurable(ctx context.Context) error {
	select {
	case <-e.durable:
		return e.durableErr
	case <-ctx.Done():
		return fs.E("propose", fs.KindOf(ctx.Err()), "", ctx.Err())
	}
}
