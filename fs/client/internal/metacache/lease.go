package metacache

import (
	"context"
	"sync"
	"time"

	"github.com/wakefs/wakefs/fs"
)

const (
	// keepLong is how long an answer is used at most.
	keepLong = moment(time.Hour)
	// lingerFor is how long leases are renewed after their last use: a program that works with files, or waits for a large one, finds the next still valid.
	lingerFor = moment(time.Second)
	// leasesEvery is the least time between two questions for a lease. Over a slow connection several are on their way at once.
	leasesEvery = fs.KeepFor / 8
	// mostTaken is the longest that an answer may take for a lease to be of use when it is there.
	mostTaken = moment(fs.KeepFor - leasesEvery)
)

// renew gets leases while they are of use. It asks for each so early that it is there before the last one ends.
func (k *Cache) renew(ctx context.Context) {
	var asking sync.WaitGroup
	defer asking.Wait()
	for {
		select {
		case <-k.want:
		case <-ctx.Done():
			return
		}
		for used := true; used; {
			asking.Go(func() { k.askLease(ctx) })
			k.mu.Lock()
			pause := max(fs.KeepFor-time.Duration(k.takes)-2*leasesEvery, leasesEvery)
			if k.takes > mostTaken {
				pause = fs.KeepFor
			}
			k.mu.Unlock()
			if fs.Sleep(ctx, pause) != nil {
				return
			}
			k.mu.Lock()
			used = k.on.Load() && k.now() < k.used+lingerFor
			k.mu.Unlock()
		}
	}
}

func (k *Cache) askLease(ctx context.Context) {
	k.mu.Lock()
	asked, life := k.now(), k.life
	k.mu.Unlock()
	at, err := k.Meta.Lease(ctx)
	k.mu.Lock()
	defer k.mu.Unlock()
	defer func() {
		close(k.answered)
		k.answered = make(chan struct{})
	}()
	if err != nil || at == 0 || life != k.life {
		return
	}
	k.takes = k.now() - asked
	if lease := asked + moment(fs.KeepFor); lease > k.lease { // answers may overtake each other
		k.lease, k.leasedAt = lease, at
	}
}

// usableLocked tells whether an answer may still be used.
func (k *Cache) usableLocked(asked, now moment) bool {
	if now < asked+moment(fs.KeepFor) {
		return true
	}
	return now < k.lease && k.told >= k.leasedAt && now < asked+keepLong
}

// useLocked notes that a lease is of use.
func (k *Cache) useLocked(now moment) {
	k.used = now
	select {
	case k.want <- struct{}{}:
	default:
	}
}

// leaseLocked waits for a lease if something kept cannot be used without one: its answer is there before that to a question of now, and is good for all
// that is looked at next. mu is unlocked meanwhile.
func (k *Cache) leaseLocked(ctx context.Context, asked moment) {
	now := k.now()
	k.useLocked(now)
	if !k.slowLocked() || k.takes > mostTaken || k.usableLocked(asked, now) {
		return
	}
	answered, enough := k.answered, time.NewTimer(2*time.Duration(k.takes))
	defer enough.Stop()
	k.mu.Unlock()
	defer k.mu.Lock()
	select {
	case <-answered:
	case <-enough.C:
	case <-ctx.Done():
	}
}
