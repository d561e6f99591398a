package fs

import (
	"context"
)

// MetaService is the metadata service of a partition, wherever it runs.
type MetaService interface {
	// OpenSession begins a session and returns the service as that session sees it.
	// SessionKind.Name makes the name. The leader closes a session that sends no KeepAlive for
	// SessionTTL. Errors: KindUnavailable (no quorum).
	OpenSession(ctx context.Context, name string) (Meta, error)
}

// Meta is the metadata service as one session sees it. All methods may be called concurrently. Each
// may return KindUnavailable (no quorum; a retry may succeed), KindStale (the session has expired)
// or the context's error.
//
// Reads are linearizable: they see every Tx that was acknowledged to any session before they began.
// A session sees its own accepted Txs at once, and waits for the commit of other sessions' accepted
// Txs.
//
// The caller may retain what a read returns, but must not modify it: it may be shared with a cache.
type Meta interface {
	Namespace
	ObjectReader
	Invocations
	Maintenance

	// Session is this session's ID.
	Session() SessionID

	// Propose applies the Tx and returns when it has reached the stage that wait names. It fills in
	// Session, and Seq if that is 0. The Txs of one session take effect in the order of the calls.
	// The caller must not modify the Tx until Propose returns.
	//
	// An error means that nothing was or will be applied, except for KindUnavailable, KindTimeout
	// and context errors. After those, the same Tx may be proposed again with the Seq that it was
	// given, and is applied at most once. Other errors are those of the operations,
	// KindConflict for a precondition, and KindLockLost.
	Propose(ctx context.Context, tx *Tx, wait Wait) (Result, error)

	// Sync returns when all accepted Txs of this session are committed, or with the error that lost
	// one of them.
	Sync(ctx context.Context) error

	// Alloc returns an unused inode number and stripe ID, from blocks that the session reserves. It
	// rarely blocks.
	Alloc(ctx context.Context) (Ino, StripeID, error)

	// KeepAlive renews the session. released lists the orphans, among those returned earlier, that
	// the session no longer holds open. It returns orphans to check, and repeats those that are
	// still held. If the session does not hold one, it should call again at once, so that the
	// orphan is deleted before the next heartbeat. Calls may be repeated and reordered.
	KeepAlive(ctx context.Context, released []Orphan) (asked []Orphan, err error)

	// Lock takes or releases a lock. With l.Wait it blocks until it is granted or ctx
	// ends (KindInterrupted). Errors: KindWouldBlock, KindDeadlock (POSIX locks), KindLockLost.
	//
	// Even without l.Wait, Lock and TestLock wait for a mount that may have held a conflicting lock
	// under the previous leader, until it has reclaimed its locks or its session is suspended.
	Lock(ctx context.Context, l Lock) error
	// TestLock returns a lock that would block l, or one with Type Unlock.
	TestLock(ctx context.Context, l Lock) (Lock, error)

	// Changes returns what other sessions' committed Txs have changed since position after, and the
	// position for the next call. It blocks until there is a change. A reader that has fallen too
	// far behind gets one Change with Ino 0, which means that anything may have changed. With after
	// 0 it returns the current position at once. A file that may have lost its last writer (see Use)
	// counts as changed.
	Changes(ctx context.Context, after uint64) (changes []Change, next uint64, err error)

	// Recalls polls for cache invalidations. From the first call on, the session may cache the
	// results of Lookup, GetAttr and ReadDir, and what Propose returns about the inodes and names
	// that a Tx created or changed. Another session's change is delivered here before it is
	// acknowledged.
	//
	// done is the position from the previous result, and confirms that those invalidations have
	// been applied. Recalls blocks until there are more. With done 0 it returns at once. The
	// session must drop its whole cache then, after an error, and when it gets a Change with Ino 0
	// and position 0.
	//
	// A cached result is valid for LeaseTTL after it was requested, and beyond that under a lease.
	Recalls(ctx context.Context, done uint64) (changes []Change, next uint64, err error)
	// Lease lets the session use its whole cache for LeaseTTL from the time of the request, once it
	// has applied the invalidations before the returned position. Position 0 means that there is no
	// lease, and the session must start over with an empty cache.
	Lease(ctx context.Context) (position uint64, err error)

	// Speculate starts an optimistic transaction; see Speculation.
	Speculate(o SpeculateOptions) Speculation

	// Close ends the session, and releases its locks and orphans.
	Close(ctx context.Context) error
}

// Wait selects the stage that a Tx has reached when Propose returns.
type Wait uint8

// The stages.
const (
	// Accepted means validated and queued for the log. A crash of the leader may still lose the Tx
	// and all that were accepted after it, as a local disk loses unsynced writes.
	//
	// A mount's Tx is committed instead, unless the mount is that of the only voter. The programs
	// on any other outlive the leader, and a function or another mount could contradict what they
	// have been told before the Tx is replayed.
	Accepted Wait = iota
	// Committed means synced to the disks of a quorum.
	Committed
	// Queued is like Accepted, without the exception for mounts.
	Queued
)

// Namespace has the reads that file system calls need.
type Namespace interface {
	// Lookup finds a name. "." and ".." are not names. Errors: KindNotFound, KindNotDir,
	// KindNameTooLong.
	Lookup(ctx context.Context, dir Ino, name string) (Attr, error)
	// GetAttr returns an inode's attributes, even for an orphan. KindNotFound if it is gone.
	GetAttr(ctx context.Context, ino Ino) (Attr, error)
	// ReadDir returns up to limit entries with names greater than after, in byte order, with
	// complete attributes. Fewer than limit means that there are no more. KindNotFound, KindNotDir.
	ReadDir(ctx context.Context, dir Ino, after string, limit int) ([]Dirent, error)
	// Names is like ReadDir, but each entry has only its inode number and type.
	Names(ctx context.Context, dir Ino, after string, limit int) ([]Dirent, error)
	// Readlink returns a symbolic link's target. KindNotFound, KindInvalid (no symbolic link).
	Readlink(ctx context.Context, ino Ino) (string, error)
	// GetXattr returns an extended attribute. KindNotFound, KindNoAttr.
	GetXattr(ctx context.Context, ino Ino, name string) ([]byte, error)
	// ListXattr returns the names in order. KindNotFound.
	ListXattr(ctx context.Context, ino Ino) ([]string, error)
	// Extents atomically returns the attributes and the extents that overlap [off, off+length), in
	// order and unclipped: the first may begin before off. KindNotFound, KindInvalid (not a regular
	// file).
	Extents(ctx context.Context, ino Ino, off, length int64) (Attr, []Extent, error)
	// Path returns a path of the inode, "/" for the root. KindNotFound for an orphan.
	Path(ctx context.Context, ino Ino) (string, error)
	// StatFS returns the size and usage of the file system.
	StatFS(ctx context.Context) (StatFS, error)
}

// Invocations reads the triggers and their queue. Both are changed by Txs.
type Invocations interface {
	// Triggers lists all triggers by name, with their counters.
	Triggers(ctx context.Context) ([]Trigger, error)
	// TriggerVersions lists the versions kept, the newest deployment first. KindNotFound.
	TriggerVersions(ctx context.Context, name string) ([]TriggerVersion, error)
	// TriggerSource returns a kept version's script. KindNotFound.
	TriggerSource(ctx context.Context, name, version string) ([]byte, error)
	// Waiting returns up to limit live invocations with IDs greater than after, in order, of one
	// trigger or, if trigger is empty, of all. With wait it blocks until there is one, and may
	// leave the newest for the next call. Without, it shows every Tx that was accepted before it.
	Waiting(ctx context.Context, trigger string, after InvocationID, limit int, wait bool) ([]Invocation, error)
	// DeadLetters returns up to limit dead letters with IDs greater than after, of one trigger or,
	// if trigger is empty, of all.
	DeadLetters(ctx context.Context, trigger string, after InvocationID, limit int) ([]Invocation, error)
	// Invocation returns one, waiting or dead. KindNotFound if it is done or unknown.
	Invocation(ctx context.Context, id InvocationID) (Invocation, error)
	// Repetition judges a trigger's waiting invocation by the records of its files. The result is
	// zero for one that is not waiting. addsUp says that its call has run, and has effects that
	// add up; an earlier call then counts too, if it wrote files and lacked Ack.Certain.
	Repetition(ctx context.Context, trigger string, id InvocationID, addsUp bool) (Repetition, error)
	// Awaited returns an open event that a call must wait for, or zero; see stage.go. It sees every
	// Tx that was accepted before it.
	Awaited(ctx context.Context, q *StageQuery) (OpenEvent, error)
}

// Maintenance has the methods for repair, placement and inspection.
type Maintenance interface {
	// ReportStatus reports the health of chunk servers and returns the current cluster map. A
	// caller that knows only a server's latency, or that it failed, leaves the other fields zero.
	// Of other servers, the scores and the measurements of load may be old, and the free space is
	// right to one percent.
	ReportStatus(ctx context.Context, status []ServerStatus) (ClusterMap, error)
	// ClusterMap returns the chunk servers and placement groups.
	ClusterMap(ctx context.Context) (ClusterMap, error)
	// Stripes returns up to limit stripe records that match want and have IDs greater than after,
	// in order.
	Stripes(ctx context.Context, want StripeFilter, after StripeID, limit int) ([]Stripe, error)
	// Stripe returns one record. KindNotFound.
	Stripe(ctx context.Context, id StripeID) (Stripe, error)
	// Inodes returns up to limit inodes with numbers greater than after, in order; orphans too.
	Inodes(ctx context.Context, after Ino, limit int) ([]Attr, error)
	// Misplaced scans a bounded number of extents in inode order, starting at from, and returns the
	// files that have data which should be moved.
	Misplaced(ctx context.Context, what Misplacement, from Spot) (Misplaced, error)
	// Members returns the admitted machines and the unused tokens, ordered by ID.
	Members(ctx context.Context) ([]Member, error)
	// Note returns the value stored by PutNote, or nil.
	Note(ctx context.Context, name string) ([]byte, error)
	// Status returns the state of the metadata service itself.
	Status(ctx context.Context) (MetaStatus, error)
}

// Misplacement selects the data that Misplaced looks for: data in one of Groups or, if Groups is
// empty, data that is inline or in a mostly dead stripe.
type Misplacement struct {
	Groups   []PGID
	Dangling bool // instead: extents whose stripe is unknown or too short
}

// Misplaced is what Meta.Misplaced found.
type Misplaced struct {
	Files  []Ino
	Looked int  // extents scanned
	Next   Spot // where to continue; zero at the end
}

// Spot is a position in a file.
type Spot struct {
	Ino Ino
	Off int64
}

// StripeFilter selects stripe records.
type StripeFilter uint8

// The filters.
const (
	AllStripes     StripeFilter = iota
	DeadStripes                 // Live is 0: shards to be deleted
	MissingStripes              // Missing is not 0: shards to be rebuilt
)

// ClusterMap is a consistent view of the chunk servers and placement groups.
type ClusterMap struct {
	Index   uint64 // grows with every change of the map
	Servers []ServerInfo
	Scores  []float64 // 0..100, of Servers in their order
	PGs     []PG
	Status  []ServerStatus // last reports, in the order of Servers; Failed if silent
	// Reclaiming says that history has space to give up, or has just done so. A writer that finds
	// the disks full should wait.
	Reclaiming bool
	// Protection is the operator's setting. A change of it does not raise Index.
	Protection Protection
}

// MetaStatus is the state of the metadata service.
type MetaStatus struct {
	Node     string // this node's name
	Leader   string // the leader's name; empty: none is known
	Peers    []string
	Term     uint64
	Commit   uint64 // raft index
	Applied  uint64 // raft index
	Inodes   uint64
	Stripes  uint64
	Orphans  uint64
	Dead     uint64 // stripes to be deleted
	Degraded uint64 // stripes with missing shards
	Sessions []SessionInfo
	System   SystemID // the file system
	// Generation changes when the metadata is restored or recovered. It is empty if unknown.
	Generation string `json:"-"`
}

// Orphan is an inode that has lost its last name. Mark distinguishes this loss from earlier ones of
// the same inode.
type Orphan struct {
	Ino  Ino
	Mark uint64
}

// Change reports that an inode, or the entry Name in directory Parent, has changed.
type Change struct {
	Ino    Ino    // changed attributes or content; 0 with Parent 0: anything
	Data   bool   // the content changed
	Parent Ino    // a directory one of whose entries changed; 0: none
	Name   string // the entry
}

// LockType is the type of a lock.
type LockType uint8

// The types of lock.
const (
	Unlock LockType = iota
	LockRead
	LockWrite
	// LockClosing changes no lock. It announces that the owner has closed a descriptor, and will
	// release its locks in a moment if that was the last.
	LockClosing
	// LockAcknowledge ends KindLockLost for a file: the session has dropped what its programs wrote
	// under the lost locks.
	LockAcknowledge
)

// Lock is a POSIX record lock, or with Flock one of flock(2).
type Lock struct {
	Ino        Ino
	Flock      bool
	Owner      uint64 // unique among the owners of one session
	Type       LockType
	Start, End int64 // bytes, both inclusive; End MaxSize: to the end
	PID        uint32
	Wait       bool
	// Again reclaims a lock that the session holds, for example at a new leader. It never waits.
	Again bool
	// Keep lets a mount's session keep the lock when its owner releases it; see Delegator. A
	// request without it first gives back all kept locks on the file.
	Keep bool
}

// SpeculateOptions sets the identity with which a Speculation reads and writes.
type SpeculateOptions struct {
	Cred  Cred     // checked for reads as well as writes
	Chain []string // of the resulting Tx
	Time  int64    // ns, of the Tx
	// Call is the first invocation of the call that it is for, or 0. The leader refuses a large
	// call whose runs have repeatedly been cut off by the end of a node.
	Call InvocationID
}

// Speculation is an optimistic transaction: a private view of the committed state, overlaid with
// its own changes. Propose validates a Tx and applies it to the view only, with the same rules and
// errors as the real service. Reads are recorded as preconditions.
//
// Tx returns all of it as one Tx for the caller to propose. That fails with KindConflict if
// something that was read has changed, and after a change of leader (Tx.ReadIn). It fails with an
// operation's error if the operation no longer applies.
//
// A Speculation is not safe for concurrent use. Locks, KeepAlive, Changes, Speculate, Walk and Keys
// return KindUnsupported.
type Speculation interface {
	Meta
	// Tx returns the preconditions and operations so far. The caller may append operations (an
	// Ack).
	Tx() *Tx
	// TxErr returns why the last result of Tx cannot commit, or nil. KindWouldBlock means that
	// other transactions have taken the memory. Starting over does not help after KindTooBig, nor
	// after KindBudget, which takes its place if a call is too large for the leader itself.
	TxErr() error
	// Seal frees the private view, which the commit does not need. Only Tx, TxErr and Close may
	// follow.
	Seal(ctx context.Context) error
}

// RemoteSpeculation is an optional interface of a Speculation whose requests are round trips.
type RemoteSpeculation interface {
	// LookupPath is a GetAttr of dir and a Lookup of each name in turn, in one request. It returns
	// their results, up to the first that fails or is no directory; missing says that the next name
	// does not exist. It returns KindUnsupported if it would save nothing.
	LookupPath(ctx context.Context, dir Ino, names []string) (found []Attr, missing bool, err error)
}
