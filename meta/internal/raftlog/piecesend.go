package raftlog

import (
	"bytes"
	"hash/crc32"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/hashicorp/raft"
)

const (
	// The limits of a window, in bytes.
	minWindow = 8 << 10
	maxWindow = 1 << 20
	// windowLife is how long the measurements of a link are trusted.
	windowLife = 5 * time.Second
	// A request of more than longRequest windows measures the link anew, in case it has slowed down.
	longRequest = maxBatchBytes / maxWindow
)

// window is how many bytes a member is sent in one message: as many as its link carries in
// transport.maxQueueing, which is thus how long a heartbeat waits behind them.
type window struct {
	size      int
	roundTrip time.Duration // of an empty piece
	expires   time.Time
}

func (w *window) expired() bool { return !time.Now().Before(w.expires) }

// observe adapts the window to the time in which a piece of some bytes was acknowledged.
func (w *window) observe(bytes int, took, maxQueueing time.Duration) {
	if bytes == 0 {
		*w = window{size: minWindow, roundTrip: took, expires: time.Now().Add(windowLife)}
		return
	}
	w.roundTrip = min(w.roundTrip, took)
	fits := int64(bytes) * int64(maxQueueing) / int64(max(took-w.roundTrip, maxQueueing/2))
	w.size = int(min(max(fits, minWindow), maxWindow))
}

// fitsWindow reports whether a member can be sent some entries in one message.
func (t *transport) fitsWindow(id raft.ServerID, entries []*raft.Log) bool {
	size := sizeOf(entries)
	if size <= minWindow || t.layer == nil {
		return true
	}
	f, _ := t.follower(id)
	return !f.window.expired() && size <= f.window.size
}

// send sends a request, which may have stubs, and waits for the response.
func (t *transport) send(
	id raft.ServerID, to raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse,
) error {
	to = t.address(id, to)
	if t.layer != nil && sizeOf(req.Entries) > minWindow {
		to = bulkAddress(to)
	}

	if !t.fitsWindow(id, req.Entries) {
		f, _ := t.follower(id)
		w := f.window
		if sizeOf(req.Entries) > longRequest*w.size {
			w = window{}
		}
		err := t.sendPieces(id, to, req, resp, &w)
		if err != nil {
			w = window{}
		}
		t.updateFollower(id, func(f *follower) { f.window = w })
		return err
	}

	whole, err := t.withData(req)
	if err != nil {
		return err
	}
	return t.Transport.AppendEntries(id, to, whole, resp)
}

// withData returns a request that has entries in place of the stubs of req.
func (t *transport) withData(req *raft.AppendEntriesRequest) (_ *raft.AppendEntriesRequest, err error) {
	if !slices.ContainsFunc(req.Entries, isStub) {
		return req, nil
	}
	whole := *req
	whole.Entries = make([]*raft.Log, len(req.Entries))
	for i, e := range req.Entries {
		if whole.Entries[i], err = load(t.wal, e); err != nil {
			return nil, t.readFailed(err)
		}
	}
	return &whole, nil
}

// readFailed logs an error in reading the log, which raft would take for one of the network.
func (t *transport) readFailed(err error) error {
	t.logger.Error("cannot read a log entry for another member", "error", err)
	return err
}

// sendPieces sends a request in pieces. It continues where an earlier attempt has ended, and waits
// for as long as the member says that it is storing the request. See piece.go.
func (t *transport) sendPieces(
	id raft.ServerID, to raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse,
	w *window,
) error {
	c, err := t.newCutter(req)
	if err != nil {
		return t.readFailed(err)
	}

	for t.leadsIn(req.Term) {
		size := w.size
		if w.expired() {
			size = 0
		}
		beat := &raft.AppendEntriesRequest{RPCHeader: req.RPCHeader, Term: req.Term}
		//lint:ignore SA1019 Raft no longer reads this field, which is why it can carry a piece.
		if beat.Leader, err = c.cut(size); err != nil {
			return t.readFailed(err)
		}

		began := time.Now()
		*resp = raft.AppendEntriesResponse{}
		err := t.Transport.AppendEntries(id, to, beat, resp)
		if err != nil || !resp.Success || string(resp.ID) == doneMark {
			return err
		}
		text, marked := strings.CutPrefix(string(resp.ID), haveMark)
		have, err := strconv.ParseUint(text, 10, 64)
		if !marked || err != nil || have < c.next.offset || have > c.next.body.size {
			return errPiecesLost
		}
		if have < c.next.body.size { // otherwise the response has waited for the disk
			w.observe(size, time.Since(began), t.maxQueueing)
		}
		if err := c.skipTo(have); err != nil {
			return t.readFailed(err)
		}
	}
	return ErrNotLeader
}

// leadsIn reports whether raft still has use for its requests of a term.
func (t *transport) leadsIn(term uint64) bool {
	r := t.raft.Load()
	return r == nil || (r.State() == raft.Leader && r.CurrentTerm() == term)
}

// cutter cuts a request into pieces. It reads the log as it goes, and so holds only one piece.
type cutter struct {
	body io.Reader
	next piece // without its data
	buf  []byte
}

func (t *transport) newCutter(req *raft.AppendEntriesRequest) (_ *cutter, err error) {
	id := bodyID{term: req.Term, first: req.Entries[0].Index}
	var parts []io.Reader
	for _, e := range req.Entries {
		found := *e
		var data io.Reader = bytes.NewReader(e.Data)
		if isStub(e) {
			if data, err = t.wal.OpenData(e.Index, &found); err != nil {
				return nil, err
			}
			if err := checkStub(e, &found); err != nil {
				return nil, err
			}
		}

		head := entryHead(&found, dataSize(e))
		parts = append(parts, bytes.NewReader(head), data)
		id.last = e.Index
		id.size += uint64(len(head) + dataSize(e))
	}
	first := piece{body: id, prevTerm: req.PrevLogTerm, commit: req.LeaderCommitIndex}
	return &cutter{body: io.MultiReader(parts...), next: first}, nil
}

// cut returns the next piece, encoded, with at most size bytes. It is valid until the next call.
func (c *cutter) cut(size int) ([]byte, error) {
	size = min(size, int(c.next.body.size-c.next.offset))
	head := c.next.appendHead(c.buf[:0])
	c.buf = slices.Grow(head, size)[:len(head)+size]
	data := c.buf[len(head):]
	if _, err := io.ReadFull(c.body, data); err != nil {
		return nil, err
	}
	c.next.offset += uint64(size)
	c.next.sum = crc32.Update(c.next.sum, castagnoli, data)
	return c.buf, nil
}

// skipTo discards the body before an offset. It reads those bytes, since the checksums cover them.
func (c *cutter) skipTo(offset uint64) error {
	for c.next.offset < offset {
		if _, err := c.cut(int(min(offset-c.next.offset, maxWindow))); err != nil {
			return err
		}
	}
	return nil
}
