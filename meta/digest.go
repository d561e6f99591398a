package meta

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"hash"
	"io"
	"sync"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
	"github.com/wakefs/wakefs/meta/internal/state"
)

// Members are compared at one log index while they keep serving. The leader commits a mark, and
// each member freezes its store right after applying that entry and hashes it in the background.
// The mark is an ordinary note.

const digestMark = "digest"

var digestMarkKey = state.NoteKey(digestMark)

// digests holds a member's digest for the latest mark.
type digests struct {
	mu     sync.Mutex
	latest *digest // nil if no mark has been applied
}

type digest struct {
	mark   string
	cancel context.CancelFunc
	done   chan struct{} // closed when sum and err are set
	sum    string
	err    error
}

// MarkDigest commits a mark at which all members compute a digest, and returns its name. It cancels
// the digests of the previous mark. Errors: KindNotLeader, KindUnavailable, KindConflict (a
// concurrent call won).
func (n *Node) MarkDigest(ctx context.Context) (mark string, err error) {
	old, err := readApplied(n, func(r kv.Reader) ([]byte, error) { return state.Note(r, digestMark) })
	if err != nil {
		return "", checkStoreError(n, err)
	}
	var random [8]byte
	if _, err := io.ReadFull(n.opts.Random, random[:]); err != nil {
		return "", err
	}
	mark = hex.EncodeToString(random[:])
	put := &fs.PutNote{Name: digestMark, Old: old, Value: []byte(mark)}
	_, err = n.propose(ctx, nil, &fs.Tx{Ops: []fs.Op{put}}, fs.Committed)
	return mark, err
}

// DigestAt returns the SHA-256 of this member's state at a mark, in hexadecimal, and waits for it
// to be computed. Errors: KindNotFound (the member has not applied the mark, or has applied a later
// one), KindStale (it got the mark with a snapshot or before a restart), KindUnavailable, those of
// ctx.
func (n *Node) DigestAt(ctx context.Context, mark string) (string, error) {
	n.digests.mu.Lock()
	d := n.digests.latest
	n.digests.mu.Unlock()
	if d == nil || d.mark != mark {
		return "", fs.Errorf("digest", fs.KindNotFound, n.opts.Name, "the member is not at mark %s", mark)
	}
	select {
	case <-d.done:
		return d.sum, d.err
	case <-ctx.Done():
		return "", fs.E("digest", fs.KindOf(ctx.Err()), n.opts.Name, ctx.Err())
	}
}

// markDigestMissed records that there will be no digest for the mark in a newly opened store.
func (n *Node) markDigestMissed() error {
	mark, err := state.Note(n.store, digestMark)
	d := &digest{mark: string(mark), cancel: func() {}, done: make(chan struct{})}
	d.err = fs.Errorf("digest", fs.KindStale, n.opts.Name, "the member has passed mark %s", mark)
	close(d.done)
	n.digests.mu.Lock()
	defer n.digests.mu.Unlock()
	n.digests.latest = d
	return err
}

// startDigest starts hashing the store. The applying goroutine calls it right after a mark.
func (n *Node) startDigest() {
	mark, err := state.Note(n.store, digestMark)
	if err != nil {
		n.fatal(err)
		return
	}
	s, err := n.beginScan(n.ctx)
	if err != nil {
		return // the node has stopped, and has logged why
	}
	d := &digest{mark: string(mark), cancel: s.Cancel, done: make(chan struct{})}
	n.digests.mu.Lock()
	defer n.digests.mu.Unlock()
	if previous := n.digests.latest; previous != nil {
		previous.cancel()
	}
	n.digests.latest = d
	go func() {
		defer close(d.done)
		h := sha256.New()
		err := hashState(h, s)
		d.sum, d.err = hex.EncodeToString(h.Sum(nil)), errors.Join(err, s.Close())
	}()
}

// hashState hashes all records that must be the same on every member.
func hashState(h hash.Hash, r kv.Reader) error {
	var b []byte
	return r.Scan(nil, nil, false, func(k, v []byte) bool {
		if !bytes.Equal(k, state.LastEntryKey) { // in stores of earlier releases it may be stale
			b = binary.AppendUvarint(binary.AppendUvarint(b[:0], uint64(len(k))), uint64(len(v)))
			b = append(append(b, k...), v...)
			h.Write(b)
		}
		return true
	})
}
