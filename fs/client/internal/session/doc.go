// Package session provides a metadata session that survives failures. Open returns an fs.Meta that
// handles three of them:
//
//   - Outage. A request is retried until the service responds or its context ends (retry.go).
//   - Expiry. If the service no longer knows the session, a new one is opened (reconnect.go).
//   - Failover. If the session runs on this node's own metadata and the node loses leadership, the
//     session moves to the new leader and replays its unconfirmed Txs there (replay.go).
//
// File locks are reasserted at a new leader, and after a suspension (locks.go). The client is told
// of those that are lost (lostlocks.go).
//
// Keep adds a fourth, the death of the process: the Txs and locks are recorded in kept memory
// (kept.go), from which the next process continues (resume.go).
//
// Invariants:
//
//   - A Tx is applied at most once. Replay keeps its session ID and Seq, and a Tx enters a new
//     session only if the old one definitely did not apply it.
//   - No request reaches the new leader before the replayed Txs.
//   - If an accepted Tx may have been lost, the next Sync reports that, once.
//
// Lock order: heldLocks.mu, reopenToken, failoverToken, reconnecting.mu. Only the last is never
// held during a request. journal.mu is a leaf.
package session
