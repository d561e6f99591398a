// Package offsite keeps a copy of the file system in an S3 bucket, and reads it back. Package repo
// has the format of the objects.
//
// Stripes are the unit. They never change, and clones and history refer to them, so a copy of every
// live stripe covers both, and a rename sends no data. A stripe's record has its location in the
// bucket. That is all the progress there is: it survives a change of leader, and rolls back with
// older metadata.
//
// Each node has a Service. On the leader, one goroutine does all the writing (writer.go): it lists
// the bucket and reads a sample (survey.go), makes points (round.go), and deletes what is no longer
// kept (prune.go). Another brings back what the disks have lost (refill.go). On any node, a read
// that finds too few shards is served from the bucket (fetch.go). Both also find the data that was
// moved into new stripes after it was sent (salvage.go).
//
// A Reader needs only the recovery file. It restores a point as a new file system that has lost all
// of its disks, so the same fetch and refill do the rest.
//
// Invariants:
//
//  1. A point is written after everything that it names, and needs no other point.
//  2. A location is committed only after its pack is stored. It is replaced, never cleared.
//  3. Nothing that a kept point or the live metadata names is deleted. The newest point stays.
//  4. Only the owner writes. It checks that before each round, each point and each deletion. Of
//     its clones, only the one that has made the newest point writes (rival.go).
//  5. No write waits for the bucket.
//  6. A stripe that is lost does not block points. They record what could not be salvaged.
//  7. A restored file system knows no address, key or disk of the old one.
//
// No lock is held during I/O, except Service.setting.
package offsite
