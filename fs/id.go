package fs

import "fmt"

// Ino names an inode. The top 16 bits name the metadata partition, the rest are
// local to it. Zero is no inode. An Ino is never used twice.
type Ino uint64

// RootIno is the root directory of partition 0.
const RootIno Ino = 1

// Partition is the metadata partition that owns the inode.
func (i Ino) Partition() uint16 { return uint16(i >> 48) }

// SessionID names a client's session with a partition. Zero is no session: the
// metadata service's own changes.
type SessionID uint64

// Seq numbers the Txs of one session, from 1, without gaps in proposing order.
type Seq uint64

// Version counts the changes of one inode. If a leader loses a change that it has accepted, the
// next leader gives the same Version to another change.
type Version uint64

// Tenure identifies one unbroken period in which a node accepts Txs. It is random, because a node
// can lose accepted Txs within one term of raft. Zero means none.
type Tenure uint64

// SystemID identifies a file system by 32 random hex digits. It is stored in the metadata, in each
// node's data directory and on each disk, so that parts of another file system are detected. Empty
// means none.
type SystemID string

// Valid reports whether s has the form of an ID.
func (s SystemID) Valid() bool {
	for _, c := range s {
		if (c < '0' || c > '9') && (c < 'a' || c > 'f') {
			return false
		}
	}
	return len(s) == 32
}

// ServerID names a chunk server: one disk of one node. Zero is none.
type ServerID uint32

// PGID names a placement group. Zero is none.
type PGID uint32

// Epoch counts the changes of a placement group's members.
type Epoch uint32

// StripeID names a stripe within the cluster. Zero is none. IDs are never reused, even after older
// metadata is restored, because each leader's term continues from the time of day; see Begin.
type StripeID uint64

// InvocationID names one run of one trigger for one event. IDs grow with time.
type InvocationID uint64

// ShardAddr is where a shard is kept: piece Index of stripe Stripe, in group PG.
type ShardAddr struct {
	PG     PGID
	Stripe StripeID
	Index  uint8
}

func (a ShardAddr) String() string { return fmt.Sprintf("pg%d/%x.%d", a.PG, uint64(a.Stripe), a.Index) }

// Compare orders addresses by (PG, Stripe, Index): -1, 0 or +1.
func (a ShardAddr) Compare(b ShardAddr) int {
	switch {
	case a.PG != b.PG:
		return cmp(a.PG, b.PG)
	case a.Stripe != b.Stripe:
		return cmp(a.Stripe, b.Stripe)
	default:
		return cmp(a.Index, b.Index)
	}
}

func cmp[T ~uint8 | ~uint32 | ~uint64](a, b T) int {
	switch {
	case a < b:
		return -1
	case a > b:
		return 1
	}
	return 0
}
