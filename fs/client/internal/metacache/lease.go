package metacache

import (
	"context"
	"sync"
	"time"

	"github.com/wakefs/wakefs/fs"
)

const (
	// maxAge is how long an answer is used at most.
	maxAge = monotime(time.Hour)
	// renewIdleFor is how long leases are renewed after their last use: a program that works with files, or waits for a large one, finds the next still valid.
	renewIdleFor = monotime(time.Second)
	// minRenewInterval is the least time between two questions for a lease. Over a slow connection several are on their way at once.
	minRenewInterval = fs.KeepFor / 8
	// maxUsefulRTT is the longest that an answer may take for a lease to be of use when it is there.
	maxUsefulRTT = monotime(fs.KeepFor - minRenewInterval)
)

// renewLeases gets leases while they are of use. It asks for each so early that it is there before the last one ends.
func (c *Cache) renewLeases(ctx context.Context) {
	var requests sync.WaitGroup
	defer requests.Wait()
	for {
		select {
		case <-c.leaseWanted:
		case <-ctx.Done():
			return
		}
		for used := true; used; {
			requests.Go(func() { c.requestLease(ctx) })
			c.mu.Lock()
			pause := max(fs.KeepFor-time.Duration(c.rtt)-2*minRenewInterval, minRenewInterval)
			if c.rtt > maxUsefulRTT {
				pause = fs.KeepFor
			}
			c.mu.Unlock()
			if fs.Sleep(ctx, pause) != nil {
				return
			}
			c.mu.Lock()
			used = c.active.Load() && c.now() < c.lastUse+renewIdleFor
			c.mu.Unlock()
		}
	}
}

func (c *Cache) requestLease(ctx context.Context) {
	c.mu.Lock()
	sent, generation := c.now(), c.generation
	c.mu.Unlock()
	at, err := c.Meta.Lease(ctx)
	c.mu.Lock()
	defer c.mu.Unlock()
	defer func() {
		close(c.leaseDone)
		c.leaseDone = make(chan struct{})
	}()
	if err != nil || at == 0 || generation != c.generation {
		return
	}
	c.rtt = c.now() - sent
	if lease := sent + monotime(fs.KeepFor); lease > c.leaseEnd { // answers may overtake each other
		c.leaseEnd, c.leasePos = lease, at
	}
}

// validLocked tells whether an answer may still be used.
func (c *Cache) validLocked(sent, now monotime) bool {
	if now < sent+monotime(fs.KeepFor) {
		return true
	}
	return now < c.leaseEnd && c.applied >= c.leasePos && now < sent+maxAge
}

// wantLeaseLocked notes that a lease is of use.
func (c *Cache) wantLeaseLocked(now monotime) {
	c.lastUse = now
	select {
	case c.leaseWanted <- struct{}{}:
	default:
	}
}

// awaitLeaseLocked waits for a lease if something kept cannot be used without one: its answer is there before that to a question of now, and is good for all
// that is looked at next. mu is unlocked meanwhile.
func (c *Cache) awaitLeaseLocked(ctx context.Context, sent monotime) {
	now := c.now()
	c.wantLeaseLocked(now)
	if !c.prefetchingLocked() || c.rtt > maxUsefulRTT || c.validLocked(sent, now) {
		return
	}
	done, timeout := c.leaseDone, time.NewTimer(2*time.Duration(c.rtt))
	defer timeout.Stop()
	c.mu.Unlock()
	defer c.mu.Lock()
	select {
	case <-done:
	case <-timeout.C:
	case <-ctx.Done():
	}
}
