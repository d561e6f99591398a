// Package placement maintains the placement groups of a cluster, on the leader.
//
// A Placer collects the status reports of chunk servers (health.go). When a server's health
// changes, and once a second, it computes which groups to create, close, repair or move, and
// commits the changes (placer.go). The computation is the pure function plan, over a survey of the
// servers (plan.go, scheme.go, share.go, weights.go, rebalance.go, spare.go, outage.go). Data that
// no change of its group can protect is left to the janitor, which rewrites it (stranded.go).
//
// Invariants:
//
//  1. Only groups whose members are all healthy are writable, except for mirrors whose other half
//     is on the unreachable one of the two hosts with room (fs.PG.Absent).
//  2. A lost member's shards are marked missing before another server takes its place.
//  3. A new leader changes nothing until every server has reported, or Config.ReportTTL has passed.
//  4. All waits are measured on the monotonic clock.
//  5. A group that meets the target (package protection) and has no lost or draining member moves
//     only to make room (room.go, repairs.go). Full disks alone never lower the tolerance of new
//     data (protection.ForWrites).
//  6. Replacements, moves and rewriting leave room for writers (protection.Budget).
//  7. A disk's class never lowers the protection, stops a write or starts the move of a group
//     (tiers.go).
//
// A Placer has one mutex. It is never held while the Host is called.
//
// # Schemes and moves
//
// conscience.Capacity treats all free space as one huge stripe. A disk, node or zone with more room
// than that stripe could give it is a bottleneck, and only groups that give each bottleneck all the
// shards that it may hold are writable. Every stripe then uses up only its own size of the
// capacity, so what df promises can be written. Among those groups, the scores decide.
//
// A writer reports a failed server with its next request, and the leader probes the server before
// it acts, since the writer's own link may be at fault. The writer waits for neither: for each
// host, some group avoids it, or a spare is created.
//
// In a move (fs.PG.Next), the new member's node copies or computes the shards, and takes the place
// once a full pass finds nothing left. Parity grows the same way, one member at a time, so 1+0
// becomes 1+1 without rewriting data. Width and balance never start a move while the cluster
// has room.
package placement
