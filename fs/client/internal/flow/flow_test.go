package flow

import (
	"bytes"
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/wakefs/wakefs/fs"
)

const (
	slow = 20e6 / 8 // bytes per second
	fast = 10e9 / 8

	bulkFile, otherFile fs.Ino = 1, 2
)

// link is one queue without a limit, which is the worst case for a small request.
type link struct {
	mu      sync.Mutex
	rate    float64
	latency time.Duration // of the round trip and the disks
	free    time.Time     // when the queue will be empty
}

func (l *link) carry(bytes int) error {
	l.mu.Lock()
	l.free = time.Now().Add(max(time.Until(l.free), 0) + time.Duration(float64(bytes)/l.rate*1e9))
	wait := time.Until(l.free) + l.latency
	l.mu.Unlock()
	time.Sleep(wait)
	return nil
}

func (l *link) read(w *Window, file fs.Ino, bytes int) error {
	return w.Read(context.Background(), file, room[:bytes], func(_ context.Context, _ int, piece []byte) error {
		return l.carry(len(piece))
	})
}

func (l *link) write(w *Window, file fs.Ino, bytes int) error {
	return w.Write(context.Background(), file, bytes, func() error { return l.carry(bytes) })
}

var room = make([]byte, fs.MaxStripe) // never written

// A direction is how a mount copies a large file: with eight requests of this size at a time.
type direction struct {
	name string
	size int
	move func(*link, *Window, fs.Ino, int) error
}

var (
	down = direction{"down", 1 << 20, (*link).read}
	up   = direction{"up", fs.MaxStripe, (*link).write}
)

// copyFile returns how long so many requests take.
func (d direction) copyFile(t *testing.T, l *link, w *Window, requests int) time.Duration {
	began := time.Now()
	var workers sync.WaitGroup
	for range 8 {
		workers.Go(func() {
			for range requests / 8 {
				if err := d.move(l, w, bulkFile, d.size); err != nil {
					t.Error(err)
				}
			}
		})
	}
	workers.Wait()
	return time.Since(began)
}

// longestDelay returns the longest time that the link's queue has needed, until done is closed.
func (l *link) longestDelay(done <-chan struct{}) (longest time.Duration) {
	for {
		select {
		case <-done:
			return longest
		case <-time.After(10 * time.Millisecond):
		}
		l.mu.Lock()
		longest = max(longest, time.Until(l.free))
		l.mu.Unlock()
	}
}

func TestSlowLinkHasShortQueue(t *testing.T) {
	twoStripes := 2*fs.MaxStripe*time.Second/slow + time.Millisecond
	for _, c := range []struct {
		direction
		most time.Duration
	}{{down, 2 * readHorizon}, {up, twoStripes}} {
		for _, wasFast := range []bool{false, true} {
			synctest.Test(t, func(t *testing.T) {
				l, w := &link{rate: fast, latency: 20 * time.Millisecond}, new(Window)
				if wasFast {
					c.copyFile(t, l, w, 64)
					l.rate = slow
					c.copyFile(t, l, w, 16)
				}
				l.rate = slow

				done := make(chan struct{})
				var took time.Duration
				go func() {
					defer close(done)
					took = c.copyFile(t, l, w, 32) + c.copyFile(t, l, w, 32)
				}()
				delay := l.longestDelay(done)
				if used := float64(64*c.size) / slow / took.Seconds(); delay > c.most || used < 0.9 {
					t.Errorf("%s, once fast: %v: a queue of %v, and %.2f of the link", c.name, wasFast, delay, used)
				}
			})
		}
	}
}

// TestOtherLinksGetNoSlower compares with no window, also where more at once hides a long latency.
func TestOtherLinksGetNoSlower(t *testing.T) {
	for _, d := range []direction{down, up} {
		for _, rate := range []float64{fast, fast / 10, fast / 100} {
			for _, latency := range []time.Duration{0, 5 * time.Millisecond, 80 * time.Millisecond, 600 * time.Millisecond} {
				synctest.Test(t, func(t *testing.T) {
					l, w := &link{rate: rate, latency: latency}, new(Window)
					d.copyFile(t, l, w, 32)
					time.Sleep(time.Minute)
					if err := d.move(l, w, otherFile, fs.SmallTransfer+1); err != nil { // at a low rate
						t.Fatal(err)
					}

					with, without := d.copyFile(t, l, w, 256), d.copyFile(t, l, nil, 256)
					if with > without+without/20 {
						t.Errorf("%s at %.0f MB/s and %v: %v, and %v without", d.name, rate/1e6, latency, with, without)
					}
				})
			}
		}
	}
}

// A stripe waits for the disks of several nodes, which take much longer now and then. The link must
// carry other stripes meanwhile.
func TestUnevenDisksGetNoSlower(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		copyThrough := func(w *Window) time.Duration {
			var stripes atomic.Int64
			uneven := direction{"up", fs.MaxStripe, func(l *link, w *Window, file fs.Ino, bytes int) error {
				return w.Write(t.Context(), file, bytes, func() error {
					err := l.carry(bytes)
					if stripes.Add(1)%7 == 0 {
						time.Sleep(300 * time.Millisecond)
					}
					return err
				})
			}}
			return uneven.copyFile(t, &link{rate: fast / 10, latency: 5 * time.Millisecond}, w, 256)
		}

		if with, without := copyThrough(new(Window)), copyThrough(nil); with > without+without/20 {
			t.Errorf("%v, and %v without a window", with, without)
		}
	})
}

// TestHungTransfer checks who waits for a transfer that never ends.
func TestHungTransfer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := new(Window)
		go func() {
			_ = w.Write(t.Context(), bulkFile, fs.MaxStripe, func() error { return fs.Sleep(t.Context(), time.Hour) })
		}()
		synctest.Wait()
		wait := func(ctx context.Context, file fs.Ino, bytes int) time.Duration {
			began := time.Now()
			_ = w.Write(ctx, file, bytes, func() error { return errors.ErrUnsupported })
			return time.Since(began)
		}

		if got := wait(t.Context(), bulkFile, fs.SmallTransfer) + wait(t.Context(), otherFile, fs.MaxStripe); got > 0 {
			t.Errorf("a small transfer and one of another file have waited for %v", got)
		}
		brief, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if got := wait(brief, bulkFile, fs.MaxStripe); got != time.Second {
			t.Errorf("a canceled transfer has waited for %v", got)
		}
		if got := wait(t.Context(), bulkFile, fs.MaxStripe); got != minHang-time.Second {
			t.Errorf("the next transfer has waited for %v", got)
		}
	})
}

func TestPiecesOfRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		want := bytes.Repeat([]byte("0123456"), 150_001)
		for _, failAt := range []int{0, len(want) / 2, len(want) - 1, len(want)} {
			l, got := &link{rate: slow}, make([]byte, len(want))
			err := new(Window).Read(t.Context(), bulkFile, got, func(_ context.Context, off int, piece []byte) error {
				if off <= failAt && failAt < off+len(piece) {
					return fs.KindNotFound
				}
				return l.carry(copy(piece, want[off:]))
			})
			if failAt < len(want) && !errors.Is(err, fs.KindNotFound) {
				t.Errorf("a failure at %d gave %v", failAt, err)
			}
			if failAt == len(want) && (err != nil || !bytes.Equal(got, want)) {
				t.Errorf("the pieces do not add up: %v", err)
			}
		}
	})
}
