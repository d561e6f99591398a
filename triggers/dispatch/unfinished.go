package dispatch

import (
	"context"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/triggers/deploy/registry"
	"github.com/wakefs/wakefs/triggers/dispatch/admit"
	"github.com/wakefs/wakefs/triggers/dispatch/internal/feedindex"
	"github.com/wakefs/wakefs/triggers/dispatch/internal/retry"
)

// No wait ends by itself for a file whose writer has broken off. Under a rule with `ready`, its
// arrival becomes a dead letter, which a person sees. A retry releases the file. The letter is
// dropped when the file is written again or deleted, and retried when the file's mark is removed.
//
// The letter of a call that has failed also ends with its file, which no retry could handle.

// unfinishedLetters keeps track of those letters. Dispatcher.mu guards it.
type unfinishedLetters struct {
	loaded bool              // those of earlier leaders have been read
	files  feedindex.Index   // the letters whose files were unchanged at their last review
	due    []fs.InvocationID // the others
	known  int               // the size of files after all letters were last read
}

// spareEntries is how far files may grow before it is rebuilt without the letters that have ended.
const spareEntries = 1000

// holdUnfinished makes a dead letter of one invocation. It returns the invocation if that fails.
func (d *Dispatcher) holdUnfinished(c *activeCall, one []fs.Invocation, why string) (again []fs.Invocation) {
	return d.refuse(c, one, retry.Refuse(fs.StageHeld, why+"; write it again, delete it, or retry to take it as it is"))
}

// reviewSoonLocked lets the timer loop review some letters.
func (d *Dispatcher) reviewSoonLocked(ids ...fs.InvocationID) {
	if len(ids) > 0 {
		d.mu.unfinished.due = append(d.mu.unfinished.due, ids...)
		d.wakeTimerLoop()
	}
}

// ReviewUnfinished returns when the dead letters of unfinished or deleted files agree with all
// changes so far. Otherwise they follow a moment later.
func (d *Dispatcher) ReviewUnfinished(ctx context.Context) error {
	for after := fs.InvocationID(0); ; {
		page, err := d.o.Meta.DeadLetters(ctx, "", after, registry.DropAtOnce)
		if err != nil || len(page) == 0 {
			return err
		}

		for i := range page {
			if err := d.review(ctx, &page[i]); err != nil {
				return err
			}
		}
		after = page[len(page)-1].ID
	}
}

// reviewDue reviews the letters whose files have changed. After an error, the next call reviews
// all.
func (d *Dispatcher) reviewDue(ctx context.Context) (err error) {
	d.mu.Lock()
	if u := &d.mu.unfinished; u.files.Len() > 2*u.known+spareEntries {
		*u = unfinishedLetters{}
	}
	due, loaded := d.mu.unfinished.due, d.mu.unfinished.loaded
	d.mu.unfinished.due = nil
	d.mu.Unlock()

	defer func() {
		d.mu.Lock()
		defer d.mu.Unlock()
		d.mu.unfinished.loaded = err == nil
		if !loaded {
			d.mu.unfinished.known = d.mu.unfinished.files.Len()
		}
	}()
	if !loaded {
		return d.ReviewUnfinished(ctx)
	}

	for _, id := range due {
		letter, err := d.o.Meta.Invocation(ctx, id)
		if registry.IgnoreGone(err) != nil {
			return err
		}
		if err := d.review(ctx, &letter); err != nil {
			return err
		}
	}
	return nil
}

// review drops or retries the letter of an unfinished file, or waits for the file's next change.
func (d *Dispatcher) review(ctx context.Context, letter *fs.Invocation) error {
	if !letter.Held() {
		return d.reviewFailed(ctx, letter)
	}

	for awaited := []fs.Pre(nil); ; {
		v := admit.Verdict{Inv: letter, Ready: true}
		if err := v.Look(ctx, d.o.Meta, fs.Cred{}); err != nil {
			return err
		}

		switch {
		case v.File.Gone():
			return d.dropLetter(ctx, letter, "the unfinished file is gone")
		case v.File.Obstacle == nil && !v.File.HasContentOf(&letter.Event):
			return d.dropLetter(ctx, letter, "the unfinished file was written again")
		case v.File.Obstacle == nil:
			return d.retryLetter(ctx, letter)
		case slices.EqualFunc(awaited, v.Reads, sameItem): // as in judgeEvent
			return nil
		}

		awaited = v.Reads
		d.mu.Lock()
		d.mu.unfinished.files.Put(letter.ID, awaited)
		d.mu.Unlock()
	}
}

// reviewFailed drops the letter of a file that has been deleted, or waits for the file's next
// change. It leaves those of interrupted steps and of replays, which stand for more than a file,
// and those of watches, whose commands are not transactions.
func (d *Dispatcher) reviewFailed(ctx context.Context, letter *fs.Invocation) error {
	isOfCall := letter.Dead && letter.Attempt > 0 && letter.Event.Step == 0
	if !isOfCall || !isAboutContent(letter) || registry.IsWatch(letter.Trigger) {
		return nil
	}

	d.mu.Lock() // first, so that no change is missed
	d.mu.unfinished.files.Put(letter.ID, []fs.Pre{{Ino: letter.Event.Ino}})
	d.mu.Unlock()

	file, err := d.o.Meta.GetAttr(ctx, letter.Event.Ino)
	if registry.IgnoreGone(err) != nil || (err == nil && file.Nlink > 0) {
		return err
	}
	return d.dropLetter(ctx, letter, "the file has been deleted")
}

func (d *Dispatcher) dropLetter(ctx context.Context, letter *fs.Invocation, reason string) error {
	tx := &fs.Tx{Time: d.o.Clock(), Ops: []fs.Op{dropOfLetter(letter)}}
	res, err := d.o.Meta.Propose(ctx, tx, fs.Accepted)
	if err != nil {
		return err
	}

	d.mu.Lock()
	d.mu.unfinished.files.Delete(letter.ID)
	t, exists := d.mu.triggers[letter.Trigger]
	d.mu.Unlock()

	if wasThere := res.Ops[0].ID > 0; wasThere && exists {
		d.recordDropped(letter, &t, reason)
	}
	return nil
}

func (d *Dispatcher) retryLetter(ctx context.Context, letter *fs.Invocation) error {
	defer d.Requeued(letter.Trigger)
	return d.requeue(ctx, &fs.Requeue{IDs: []fs.InvocationID{letter.ID}})
}

// noteLetters lets the letters that a call has made be reviewed when it ends.
func (c *activeCall) noteLetters(dead []fs.Invocation) {
	for i := range dead {
		c.held = append(c.held, dead[i].ID)
	}
}
