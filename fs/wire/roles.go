package wire

import (
	"errors"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// Role determines which calls the peer of a connection is authorized to make.
type Role uint8

// The roles.
const (
	Owner    Role = iota // everything: a node, or a process that can open the node's socket
	Mount                // file operations, but nothing about nodes, functions or other mounts
	Stranger             // not admitted yet: only the Admission call
	Revoked              // admission was revoked: nothing
	Unsure               // the node cannot look up the peer at the moment: nothing for now

	ReadOnlyMount // a Mount that may not change or watch files
	QuotaMount    // a Mount that may also make the Quotas call

	FolderMount         // a Mount with an fs.Scope, and without shards or administration calls
	ReadOnlyFolderMount // a FolderMount that may not change files

	Suspended // the user of its token is suspended: nothing for now
	Held      // its token is held since a restore or recovery: nothing for now
)

// admitted reports whether the peer is known to be a member.
func (role Role) admitted() bool {
	return role == Owner || role == Mount || role == ReadOnlyMount || role == QuotaMount || role.confined()
}

func (role Role) confined() bool { return role == FolderMount || role == ReadOnlyFolderMount }

// Peer is an optional interface of a connection that knows its peer. The peer of any other
// connection is an Owner.
type Peer interface {
	// Role may change, so the server checks it for every call.
	Role() Role
	// NodeAddr returns the address that is listed for the peer, or "" if it is not a node, or has
	// none yet. Role has been called before.
	NodeAddr() string
}

// Admission is the name of the administration call that admits a new machine.
const Admission = "admit"

// Watching is the name of the administration call that reports file events. A mount can see all
// files anyway, so it may make this call.
const Watching = "watch"

// isAboutWatch reports whether a call is Watching, or concerns the holder or the dead letters of
// one watch.
func isAboutWatch(name string) bool {
	switch name {
	case Watching, "watch.hold", "watch.release", "watch.dead", "watch.requeue":
		return true
	}
	return false
}

// Quotas is the name of the administration call that lists and sets quotas.
const Quotas = "quota"

// Fetching is the name of the administration call that reads a stripe from the off-site copy. Every
// mount may make it, just as it may read shards.
const Fetching = "offsite.fetch"

// The administration calls about history that a mount may make. They show and change only what it
// could through .past.
const (
	Undoing          = "undo"
	ListingVersions  = "undo.versions"
	ListingSnapshots = "snapshot.list"
)

// MayCall reports whether the role may make the named administration call.
func (role Role) MayCall(name string) bool {
	switch role {
	case Owner:
		return true
	case QuotaMount:
		return Mount.MayCall(name) || name == Quotas
	case Mount:
		return ReadOnlyMount.MayCall(name) || isAboutWatch(name) || name == Undoing
	case ReadOnlyMount: // not Watching, which also stores and ends named watches
		return name == Fetching || name == ListingVersions || name == ListingSnapshots
	case Stranger:
		return name == Admission
	}
	return false
}

// readMethods are the methods that every mount may call.
var readMethods = [methodEnd]bool{
	mOpenSession: true, mCloseSession: true, mSync: true, mKeepAlive: true,
	mChanges: true, mRecalls: true, mLease: true, mRecalledDelegations: true,
	mLookup: true, mGetAttr: true, mReadDir: true, mNames: true, mReadlink: true, mGetXattr: true, mListXattr: true,
	mExtents: true, mPath: true, mStatFS: true,
	mLock: true, mTestLock: true, mUpdateDelegations: true,
	mClusterMap: true, mMetaStatus: true,
	mShardGet: true, mShardStatus: true, mStripeHash: true,
}

// writeMethods are the other methods that a Mount may call. mayPropose further restricts its Txs.
// It deletes no shards: the sweep collects those that are unreferenced.
var writeMethods = [methodEnd]bool{
	mPropose: true, mShardPut: true, mStripePut: true,
}

// folderMethods are the methods that a FolderMount may call, besides mStripeStore.
// Each needs a rule in package meta/internal/confine, or in scope.go.
var folderMethods = [methodEnd]bool{
	mOpenSession: true, mCloseSession: true, mSync: true, mKeepAlive: true,
	mChanges: true, mRecalls: true, mLease: true, mRecalledDelegations: true,
	mLookup: true, mGetAttr: true, mReadDir: true, mNames: true, mReadlink: true, mGetXattr: true, mListXattr: true,
	mExtents: true, mPath: true, mStatFS: true,
	mLock: true, mTestLock: true, mUpdateDelegations: true,
	mClusterMap: true, mMetaStatus: true,
	mStripeRead: true, mPropose: true,
}

// may reports whether the role may make the request. Nothing must have been decoded from r yet.
func (role Role) may(r *request) bool {
	switch m := r.head.method; {
	case role == Owner:
		return true
	case m == mAdminCall || m == mAdminStream:
		d := r.d // a copy: the handler decodes the name again
		return role.MayCall(d.String())
	case role.confined():
		return folderMethods[m] || role == FolderMount && m == mStripeStore
	case role == Mount || role == QuotaMount:
		return readMethods[m] || writeMethods[m]
	default:
		return role == ReadOnlyMount && readMethods[m]
	}
}

// mayPropose reports whether the role may propose tx.
func (role Role) mayPropose(tx *fs.Tx) bool {
	if role == Owner {
		return true
	}
	if role == ReadOnlyFolderMount {
		return tx.OnlyRecordsReading()
	}
	for _, op := range tx.Ops {
		switch op.(type) {
		case *fs.Create, *fs.Link, *fs.Unlink, *fs.Rename, *fs.SetAttr, *fs.SetXattr, *fs.Commit, *fs.Punch,
			*fs.Clone, *fs.Alloc:
		default:
			return false
		}
	}
	return true
}

func (c *serverConn) role() Role {
	if c.peer == nil {
		return Owner
	}
	return c.peer.Role()
}

// opHeld is the operation of the errors that a Held peer gets.
const opHeld = "admit machine"

// IsHeld reports whether a node has responded with KindUnavailable, because this machine is Held.
func IsHeld(err error) bool {
	e, ok := errors.AsType[*fs.Error](err)
	return ok && (e.Op == opHeld || IsHeld(e.Err))
}

// refuse returns the error for a call that the role may not make.
func (role Role) refuse(op string) error {
	switch role {
	case Stranger:
		return fs.Errorf(op, fs.KindPermission, "", "this machine has not been admitted; it needs a token")
	case Revoked:
		return fs.Errorf(op, fs.KindPermission, "", "this machine no longer has access: its token was revoked")
	case Suspended:
		return fs.Errorf(op, fs.KindPermission, "",
			"this machine has no access while its token's user is suspended; an administrator can run `wakefs user resume`")
	case Held: // for a running mount the outage goes on, so that it keeps its buffered writes
		return fs.Errorf(opHeld, fs.KindUnavailable, "", "this machine's access is held since the file system was "+
			"restored or recovered; an administrator can run `wakefs resume`")
	case FolderMount:
		return fs.Errorf(op, fs.KindPermission, "", "this machine's token is for one folder, and does not allow that")
	case ReadOnlyMount, ReadOnlyFolderMount:
		return fs.Errorf(op, fs.KindReadOnly, "",
			"this machine was admitted with a read-only token; use another token, with another --state")
	}
	if role == Unsure {
		return fs.Errorf(op, fs.KindUnavailable, "",
			"the node cannot read the list of admitted machines at the moment; try again")
	}
	return fs.Errorf(op, fs.KindPermission, "", "a mount is not authorized to make this request")
}

// Limits for the connection of a peer that is not admitted.
const (
	unadmittedTimeout  = 10 * time.Second
	unadmittedMaxFrame = 16 << 10 // bytes
)
