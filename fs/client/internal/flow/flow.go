// Package flow limits the bulk data that a mount has under way in one direction of its link.
//
// Whatever is sent beyond what the link carries waits in some queue, and each small request waits
// behind it. So large transfers wait here instead, in a Window, and small ones pass:
//
//  1. A transfer of at most fs.SmallTransfer bytes goes at once. Package wire gives it a connection
//     that carries no large one.
//  2. So does a transfer of a file that has none under way, so that no file waits for another.
//  3. Other transfers go in order, while the window has room. It holds what the link delivers
//     within the horizon, which is twice the time that a transfer takes by itself, and at least
//     readHorizon or writeHorizon. If more transfers at once take no longer, the rate rises and the
//     window grows. Once they only queue, the rate stays, and so does the window.
//
// Reads are cut into pieces, so that the window can be small on a slow link. A stripe is written
// whole, so there it holds two of them, and TCP decides how much of those is in the network.
//
// The window only ever delays a transfer. One that hangs, as in an outage, soon stops counting.
package flow

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/wakefs/wakefs/fs"
)

const (
	// readHorizon is the delay that large reads may always add. It lets fast links run freely.
	readHorizon = 100 * time.Millisecond
	// writeHorizon is longer, because a stripe also waits for the disks of several nodes. Their time
	// varies widely, and the link would be idle meanwhile.
	writeHorizon = 500 * time.Millisecond
	// A transfer that ends within minLinkTime has crossed no slow link, as from a node's own disk.
	minLinkTime = 10 * time.Millisecond
	// A piece of a read takes the link about pieceTime, and has at least minPiece bytes.
	pieceTime = readHorizon / 4
	minPiece  = 64 << 10
	// A transfer hangs if it takes longer than minHang and than hangFactor times what was expected.
	minHang    = 5 * time.Second
	hangFactor = 4
)

// Window paces the transfers of one direction. It is safe for concurrent use. Its zero value knows
// nothing of the link, and a nil Window limits nothing.
type Window struct {
	mu        sync.Mutex
	rate      float64       // bytes per second
	alone     time.Duration // what a transfer takes by itself
	delivered int64         // bytes of all transfers that have succeeded
	started   int           // transfers that have not ended
	running   []*transfer   // those of them that do not hang
	waiting   []*transfer
}

// transfer is guarded by Window.mu.
type transfer struct {
	file     fs.Ino
	bytes    int
	least    time.Duration // readHorizon or writeHorizon
	admitted chan struct{}

	began     time.Time
	delivered int64 // the Window's count at that time
	shared    bool  // another transfer has run beside it
	hangs     *time.Timer
}

// Write calls send, which stores so many bytes of a file, when it is their turn. It returns the
// error of send or of ctx.
func (w *Window) Write(ctx context.Context, file fs.Ino, bytes int, send func() error) error {
	if w == nil || bytes <= fs.SmallTransfer {
		return send()
	}
	t, err := w.begin(ctx, file, bytes, writeHorizon)
	if err != nil {
		return err
	}

	err = send()
	w.end(t, err)
	return err
}

// Read fills dst with data of a file, through concurrent calls of fetch for its pieces. It returns
// when they have, with the first error of one or of ctx.
func (w *Window) Read(
	ctx context.Context, file fs.Ino, dst []byte, fetch func(ctx context.Context, off int, piece []byte) error,
) error {
	if w == nil || len(dst) <= fs.SmallTransfer {
		return fetch(ctx, 0, dst)
	}

	// Pieces that are under way run on after a failure, or their data would arrive for nothing.
	waits, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	var pieces sync.WaitGroup
	for off := 0; off < len(dst); {
		t, err := w.begin(waits, file, w.pieceOf(len(dst)-off), readHorizon)
		if err != nil {
			break
		}

		from := off
		off += t.bytes
		piece := dst[from:off]
		run := func() {
			err := fetch(ctx, from, piece)
			if err != nil {
				fail(err)
			}
			w.end(t, err)
		}
		if off < len(dst) {
			pieces.Go(run)
		} else {
			run()
		}
	}
	pieces.Wait()

	if ctx.Err() != nil {
		return ctx.Err()
	}
	return context.Cause(waits)
}

// pieceOf returns the length of the first of the equal pieces of a read.
func (w *Window) pieceOf(bytes int) int {
	w.mu.Lock()
	defer w.mu.Unlock()
	piece := max(w.rate*pieceTime.Seconds(), minPiece)
	return bytes / max(int(float64(bytes)/piece), 1)
}

// begin waits for the turn of a transfer. If it succeeds, the caller must call end.
func (w *Window) begin(ctx context.Context, file fs.Ino, bytes int, least time.Duration) (*transfer, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	t := &transfer{file: file, bytes: bytes, least: least, admitted: make(chan struct{})}
	w.mu.Lock()
	w.waiting = append(w.waiting, t)
	w.admitLocked()
	w.mu.Unlock()

	select {
	case <-t.admitted:
		return t, nil
	case <-ctx.Done():
		w.end(t, ctx.Err())
		return nil, ctx.Err()
	}
}

// admitLocked starts the waiting transfers whose turn it is.
func (w *Window) admitLocked() {
	underWay := 0
	for _, t := range w.running {
		underWay += t.bytes
	}

	full := false
	w.waiting = slices.DeleteFunc(w.waiting, func(t *transfer) bool {
		room := w.rate*w.horizonLocked(t).Seconds() - float64(underWay)
		full = full || room < float64(t.bytes)/2
		if full && slices.ContainsFunc(w.running, func(o *transfer) bool { return o.file == t.file }) {
			return false
		}
		underWay += t.bytes
		w.startLocked(t)
		return true
	})
}

func (w *Window) horizonLocked(t *transfer) time.Duration { return max(2*w.alone, t.least) }

func (w *Window) startLocked(t *transfer) {
	t.shared = w.started > 0
	w.started++
	if len(w.running) > 0 {
		w.running[0].shared = true // any others have had company before
	}
	w.running = append(w.running, t)

	t.began = time.Now()
	t.delivered = w.delivered
	expected := w.horizonLocked(t)
	if w.rate > 0 {
		expected = max(expected, time.Duration(float64(t.bytes)/w.rate*float64(time.Second)))
	}
	t.hangs = time.AfterFunc(max(minHang, hangFactor*expected), func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		t.shared = true
		w.removeLocked(t)
	})
	close(t.admitted)
}

// end ends a transfer, which may still be waiting.
func (w *Window) end(t *transfer, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if t.hangs != nil {
		w.started--
		t.hangs.Stop()
	}
	if err == nil {
		w.measureLocked(t)
	}
	w.removeLocked(t)
}

func (w *Window) removeLocked(t *transfer) {
	same := func(o *transfer) bool { return o == t }
	w.running = slices.DeleteFunc(w.running, same)
	w.waiting = slices.DeleteFunc(w.waiting, same)
	w.admitLocked()
}

// measureLocked learns from a transfer that has succeeded. A low rate counts only if the transfer
// was slow too, since there may just have been little to send.
func (w *Window) measureLocked(t *transfer) {
	took := max(time.Since(t.began), time.Microsecond)
	w.delivered += int64(t.bytes)
	rate := float64(w.delivered-t.delivered) / took.Seconds()
	if rate > w.rate || took > w.horizonLocked(t) {
		w.rate = rate
	}

	if took >= minLinkTime && (!t.shared || took < w.alone) {
		w.alone = took
	}
}
