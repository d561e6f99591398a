package triggers

import (
	"context"
	"slices"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// An arrival waits while its file is open for writing again. This file ends those waits.

// writersEvery is how often the dispatcher checks whether such files have been closed.
const writersEvery = 250 * time.Millisecond

// isWritten reports whether any mount has a file open for writing.
func (o *Options) isWritten(ino fs.Ino) bool {
	if o.Writing != nil && o.Writing(ino) {
		return true
	}
	return o.RecordedWriter != nil && o.RecordedWriter(ino)
}

// WaitsForWriter reports whether an invocation is held back because its file is open for writing.
func (d *Dispatcher) WaitsForWriter(inv *fs.Invocation) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.q.IsHeldBack(inv)
}

// releaseClosed releases the arrivals whose files have no writer any more. It first fetches the
// arrivals that those closes have queued, which supersede the waiting ones.
func (d *Dispatcher) releaseClosed(ctx context.Context) {
	if !d.q.WaitsForWriters() {
		return
	}
	d.mu.Lock()
	files := d.q.OpenFiles()
	for _, ino := range files { // or a file that is never idle would fill its trigger's window
		d.dropDuplicatesLocked(d.q.MergeHeld(ino))
	}
	d.mu.Unlock()
	files = slices.DeleteFunc(files, d.o.isWritten)
	if len(files) == 0 {
		return
	}
	if d.AwaitFetch(ctx) != nil { // the next round tries again
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, ino := range files {
		d.releaseLocked(ino)
	}
}

// AwaitFetch waits until the invocations queued by now have been fetched, or a page of them.
// Released merges only those arrivals that were fetched while their file was open.
func (d *Dispatcher) AwaitFetch(ctx context.Context) error {
	var newest fs.InvocationID
	for {
		d.mu.Lock()
		cursor, closed := d.cursor, d.closed
		d.mu.Unlock()
		page, err := d.o.Meta.Waiting(ctx, "", cursor, fetchLimit, false)
		if err != nil || closed || len(page) == 0 {
			return err
		}
		if newest == 0 {
			newest = page[len(page)-1].ID
		}
		if page[0].ID > newest {
			return nil
		}
		if err := fs.Sleep(ctx, time.Millisecond); err != nil {
			return err
		}
	}
}

// Released notifies the dispatcher that the last writer has closed a file. It blocks only on the
// dispatcher's mutex.
func (d *Dispatcher) Released(ino fs.Ino) {
	if !d.q.WaitsForWriters() {
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if !d.q.Settles(ino) { // otherwise the close may have restarted the wait; releaseClosed finds out
		d.releaseLocked(ino)
	}
}

func (d *Dispatcher) releaseLocked(ino fs.Ino) {
	d.dropDuplicatesLocked(d.q.Released(ino, d.now()))
	d.cond.Signal()
}

func (d *Dispatcher) dropDuplicatesLocked(others []fs.InvocationID) {
	if len(others) > 0 {
		go d.forget(others)
	}
}

// forget drops invocations from the metadata. The queue remembers them until then, so that they are
// not offered again.
func (d *Dispatcher) forget(ids []fs.InvocationID) {
	tx := &fs.Tx{Time: d.o.Clock(), Ops: []fs.Op{&fs.Requeue{IDs: ids, Drop: true}}}
	if _, err := d.o.Meta.Propose(context.Background(), tx, fs.Accepted); err != nil {
		d.o.Log.Warn("cannot drop duplicate arrivals of a file; its functions will run again", "err", err)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.q.Forget(ids...)
}
