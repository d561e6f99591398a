// Package leases keeps the metadata caches of mounts coherent.
//
// A mount caches dentries and attributes under a lease of fs.LeaseExpiry. The leader's Table tracks
// what each lease holder may have cached. Before a change is acknowledged, the Table sends
// invalidations to the other holders, and waits until each has confirmed them or its lease has
// expired.
//
// A holder long-polls for invalidations (Table.Poll), renews its lease (Table.Renew) and reads
// through Read. A writer calls Table.Invalidate once its change is visible, and then Pending.Wait.
//
// Invariants:
//
//  1. Whatever a response lets a holder cache is tracked before the response is sent.
//  2. An invalidation stays queued until the holder confirms it, so a lost response loses nothing.
//  3. The Table lives in the leader's memory. A new leader therefore acknowledges no change until
//     every caching session has registered with it, or the previous leader's leases have expired.
//
// A Table has one mutex, under which no other lock is taken.
package leases
