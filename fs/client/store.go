package client

import (
	"cmp"
	"context"
	"errors"
	"io"
	"sync"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client/internal/stripe"
)

// Content is data that is stored, but belongs to no file yet. An fs.Commit gives it to one.
type Content struct {
	Size    int64
	Extents []fs.Extent
	Stripes []fs.Stripe
}

// ErrNoBuffer is the error of a Store that has waited too long for memory.
var ErrNoBuffer = errors.New("all write buffers are in use")

const (
	bufferWait = 10 * time.Second
	// A sender that takes longer than slowFill to fill a buffer gets only slowBuffer bytes at a
	// time, so that a few slow ones cannot occupy all the memory.
	slowFill   = 2 * time.Second
	slowBuffer = stripe.SpareSize
	storeAhead = 3 // buffers of one Store
)

// Store stores all that r yields, inline if it is little. size is the expected length, or -1. see
// is called with all the data, in order, and perhaps on another goroutine.
//
// All calls together take at most half of the write buffers. Errors: those of r and of
// Stripes.Write, and ErrNoBuffer. Nothing stays stored after an error.
func (c *Client) Store(ctx context.Context, r io.Reader, size int64, see func([]byte)) (Content, error) {
	return c.storeFrom(ctx, "", r, size, true, see)
}

// storeFrom is Store with the memory of a sender; see stripe.Sender.
func (c *Client) storeFrom(
	ctx context.Context, from string, r io.Reader, size int64, mayInline bool, see func([]byte),
) (Content, error) {
	var head []byte
	if mayInline && size <= int64(c.o.InlineMax) {
		want := c.o.InlineMax
		if size >= 0 {
			want = int(size)
		}
		var err error
		if head, err = fillBuffer(r, make([]byte, 0, want+1), want+1, time.Time{}); err == io.EOF && len(head) <= want {
			see(head)
			if len(head) == 0 {
				return Content{}, nil
			}
			return Content{Size: int64(len(head)), Extents: []fs.Extent{{Len: int64(len(head)), Inline: head}}}, nil
		} else if err != nil && err != io.EOF {
			return Content{}, err
		}
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	// A write that is cut off may leave shards, so those in flight get time to end, and are deleted.
	writes, abandon := context.WithCancel(context.WithoutCancel(ctx))
	defer abandon()
	defer context.AfterFunc(ctx, func() { _ = fs.Sleep(writes, bufferWait); abandon() })()
	sender, done := c.stripes.Sender(from)
	defer done()
	s := &storing{c: c, writes: writes, sender: sender, see: see, fail: cancel, slots: make(chan struct{}, storeAhead)}
	err := s.readAll(ctx, r, head, size)
	if err != nil {
		cancel(err)
	}
	s.running.Wait()
	var out Content
	for _, st := range s.stripes {
		if st.ID != 0 {
			out.Extents = append(out.Extents,
				fs.Extent{Off: out.Size, Len: int64(st.Len), PG: st.PG, Stripe: st.ID, StripeLen: st.Len})
			out.Stripes, out.Size = append(out.Stripes, *st), out.Size+int64(st.Len)
		}
	}
	if err := cmp.Or(err, context.Cause(ctx)); err != nil { // an error of r may also have ended ctx
		c.Discard(ctx, &out)
		return Content{}, err
	}
	return out, nil
}

// Discard deletes content that no Tx will ever refer to, even if ctx has ended.
func (c *Client) Discard(ctx context.Context, content *Content) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), bufferWait)
	defer cancel()
	for _, st := range content.Stripes {
		_ = c.stripes.Delete(ctx, st) // the janitor sweeps any shards that remain
	}
}

// storing is one call of Store.
type storing struct {
	c       *Client
	writes  context.Context
	sender  *stripe.Sender
	starved bool // the last buffer was the sender's spare one
	see     func([]byte)
	fail    context.CancelCauseFunc
	slots   chan struct{} // a semaphore for buffers
	running sync.WaitGroup
	seen    chan struct{} // closed when see has returned for the last buffer
	stripes []*fs.Stripe  // each is set by the goroutine that writes it
}

// readAll cuts head and the rest of r into stripes, and starts to write each.
func (s *storing) readAll(ctx context.Context, r io.Reader, head []byte, size int64) error {
	for read, limit := int64(0), fs.MaxStripe; ; head = nil {
		want := limit
		if left := size - read; left >= int64(len(head)) {
			want = int(min(int64(limit), left+1)) // with room to find the end
		}
		lease, err := s.acquire(ctx, stripe.BufferSize(want))
		if err != nil {
			return err
		}
		if lease.IsSpare() {
			want = min(want, stripe.SpareSize)
		}
		began, until := time.Now(), time.Time{}
		if want > slowBuffer {
			until = began.Add(slowFill)
		}
		buf, err := fillBuffer(r, append(stripe.GetBuffer(want), head...), want, until)
		if took := time.Since(began); took >= slowFill {
			limit = slowBuffer
		} else if took < slowFill/16 {
			limit = fs.MaxStripe
		}
		read += int64(len(buf))
		if len(buf) > 0 && (err == nil || err == io.EOF) {
			s.write(s.writes, buf, lease)
		} else {
			s.release(buf, lease, false)
		}
		if err == io.EOF {
			return nil
		} else if err != nil {
			return err
		}
	}
}

// fillBuffer reads until buf has n bytes, r fails or ends, or the time until, unless zero, is past.
func fillBuffer(r io.Reader, buf []byte, n int, until time.Time) ([]byte, error) {
	for len(buf) < n {
		got, err := r.Read(buf[len(buf):n])
		buf = buf[:len(buf)+got]
		if err != nil || !until.IsZero() && time.Now().After(until) {
			return buf, err
		}
	}
	return buf, nil
}

func (s *storing) acquire(ctx context.Context, bytes int64) (stripe.Lease, error) {
	s.slots <- struct{}{}
	if err := context.Cause(ctx); err != nil {
		return stripe.Lease{}, err
	}
	wait, cancel := context.WithTimeoutCause(ctx, bufferWait, ErrNoBuffer)
	defer cancel()
	waits := &s.c.stripes.Waits.Memory
	waits.Begin()
	lease, err := s.sender.Acquire(wait, bytes, s.starved)
	waits.End(err == nil)
	s.starved = lease.IsSpare()
	return lease, err
}

func (s *storing) release(buf []byte, lease stripe.Lease, busy bool) {
	lease.Release()
	if !busy {
		stripe.PutBuffer(buf)
	}
	<-s.slots
}

// write stores a buffer and shows it to see, both in the background.
func (s *storing) write(ctx context.Context, buf []byte, lease stripe.Lease) {
	st, previous, seen := new(fs.Stripe), s.seen, make(chan struct{})
	s.stripes, s.seen = append(s.stripes, st), seen
	go func() {
		if previous != nil {
			<-previous
		}
		s.see(buf)
		close(seen)
	}()
	s.running.Go(func() {
		var busy bool
		_, id, err := s.c.meta.Alloc(ctx)
		if err == nil {
			*st, busy, err = s.c.stripes.Write(ctx, id, fs.Owner{}, buf)
		}
		if err != nil {
			*st = fs.Stripe{}
			s.fail(err)
		}
		<-seen
		s.release(buf, lease, busy)
	})
}
