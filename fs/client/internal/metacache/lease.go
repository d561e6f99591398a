package metacache

import (
	"context"
	"sync"
	"time"

	"github.com/wakefs/wakefs/fs"
)

const (
	// maxAge is the longest time for which an entry is used.
	maxAge = monotime(time.Hour)
	// renewIdleFor is how long leases are renewed after their last use. A program that pauses
	// briefly, or waits for a large file, then finds the lease still valid.
	renewIdleFor = monotime(time.Second)
	// minRenewInterval is the shortest interval between lease requests. On a slow link, several are
	// in flight at once.
	minRenewInterval = fs.LeaseTTL / 8
	// maxUsefulRTT is the longest round-trip time at which a lease is still useful when it arrives.
	maxUsefulRTT = monotime(fs.LeaseTTL - minRenewInterval)
)

// renewLeases renews the lease for as long as it is in use. It sends each request early enough that
// the response arrives before the current lease expires.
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
			pause := max(fs.LeaseTTL-time.Duration(c.rtt)-2*minRenewInterval, minRenewInterval)
			if c.rtt > maxUsefulRTT {
				pause = fs.LeaseTTL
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
	c.remote.Store(c.cfg.Remote())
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
	// responses may arrive out of order
	if lease := sent + monotime(fs.LeaseTTL); lease > c.leaseEnd {
		c.leaseEnd, c.leasePos = lease, at
	}
}

// validLocked reports whether an entry whose request was sent at the given time is still valid.
func (c *Cache) validLocked(sent, now monotime) bool {
	if now < sent+monotime(fs.LeaseTTL) {
		return true
	}
	return now < c.leaseEnd && c.applied >= c.leasePos && now < sent+maxAge
}

// wantLeaseLocked records a use of the cache and starts lease renewal if it has stopped.
func (c *Cache) wantLeaseLocked(now monotime) {
	c.lastUse = now
	select {
	case c.leaseWanted <- struct{}{}:
	default:
	}
}

// awaitLeaseLocked waits for a remote leader's next lease, if an entry is invalid without one.
// That lease arrives sooner than the response to a new request would, and validates all other
// entries as well. It unlocks mu while it waits.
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
