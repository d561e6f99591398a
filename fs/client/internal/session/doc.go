// Package session provides a metadata session that survives failures. Open returns an fs.Meta that
// handles three of them:
//
//   - Outage. A request is retried until the service responds or its context ends (retry.go).
//   - Expiry. If the service no longer knows the session, a new one is opened (reconnect.go).
//   - Failover. If the session runs on this node's own metadata and the node loses leadership, the
//     session moves to the new leader and replays its unconfirmed Txs there (replay.go).
//
// File locks are reasserted at a new leader, and after a suspension (locks.go). The client is told
// of those that are lost (lostlocks.go), and of the processes that relied on them (holders.go).
//
// Keep adds a fourth, the death of the process: the Txs, the locks and their losses are recorded in
// kept memory (kept.go), from which the next process continues (resume.go).
//
// Invariants:
//
//   - A Tx is applied at most once. Replay keeps its session ID and Seq, and a Tx enters a new
//     session only if the old one definitely did not apply it.
//   - No request reaches the new leader before the replayed Txs.
//   - If an accepted Tx may have been lost, the next Sync reports that, once.
//
// # Kept locks
//
// A database takes and releases the same few locks in each transaction. With a delegation for the
// file (fs.Delegator, delegations.go), the session only delays its unlocks: the leader goes on
// holding the lock for its owner, so the session can give it to that owner again without a request.
// Exclusion remains the leader's work, also among the owners of one session.
//
//  1. The leader holds all that programs hold. The session grants only what the leader has granted
//     to the same owner, under a mark, and each update lists all held locks of its file.
//  2. That list is complete, because a file never has both a delegation and an ordinary request in
//     flight. A delegation is adopted only from a request that was alone and met no recall. It is
//     ended, and the leader has confirmed that, before the next ordinary request is sent.
//  3. Updates do not overtake each other: one is in flight at a time, under heldLocks.mu. After one
//     has failed, the delegation can only be ended. The leader ignores an update that is older than
//     the last, or whose delegation has ended.
//  4. A recall waits for no program. The leader refuses an update that would have to wait for
//     another owner, and requests that do wait do not hold heldLocks.mu.
//  5. The session decides a request by itself, even an unlock, only within fs.DelegationTTL of a
//     request that the leader has confirmed. No leader takes a lock away in that time. So a loss is
//     reported as it is without delegations, and no lock is granted after it.
//  6. Only held locks are reasserted, and all delegations end first. A new leader thus stops
//     waiting for the session only when that grants nothing more from the old leader's table.
//  7. The kept memory has each lock before its program is told, and no kept lock. The next process
//     ends all delegations with that list, before it makes any other request for a lock.
//  8. A kept lock costs no program its locks. After an outage, the session ends the delegation
//     before it believes a fence, and the leader lifts the fence if all held locks are still there.
//
// A lock is kept for one to two seconds after its last use, and never beyond a close.
//
// # Lock order
//
// heldLocks.mu, reopenToken, failoverToken, reconnecting.mu. Only the last is never held during a
// request. journal.mu, flights.mu and holders.mu are leaves.
package session
