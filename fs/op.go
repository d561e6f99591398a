package fs

// OpCode names an operation in the encoding. Codes are append-only.
type OpCode uint8

// Op is one operation of a Tx: one of the pointer types below.
type Op interface {
	Code() OpCode
	append([]byte) []byte
	decode(*Decoder)
}

// The codes of the operations.
const (
	opCreate OpCode = iota + 1
	opLink
	opUnlink
	opRename
	opSetAttr
	opSetXattr
	opCommit
	opPunch
	opClone
	opRelocate
	opReap
	opForget
	opMissing
	opAlloc
	opOpenSession
	opCloseSession
	opPutServer
	opPutPG
	opPutTrigger
	opSetTrigger
	opDropTrigger
	opAck
	opFail
	opRequeue
	opEnqueue
	opBegin
	opUnfold
	opPutMember
	opDropMember
	opPutNote
	opSetHistory
	opSnapshot
	opRelease
	opTrim
	opUndo
	opPurge
	opSetQuota
	opAddUsage
	opPublish
	opImply
	opPrune
	opUpgrade
	opMove
	opLocate
	opRevoke
)

func newOp(c OpCode) Op {
	switch c {
	case opCreate:
		return new(Create)
	case opLink:
		return new(Link)
	case opUnlink:
		return new(Unlink)
	case opRename:
		return new(Rename)
	case opSetAttr:
		return new(SetAttr)
	case opSetXattr:
		return new(SetXattr)
	case opCommit:
		return new(Commit)
	case opPunch:
		return new(Punch)
	case opClone:
		return new(Clone)
	case opRelocate:
		return new(Relocate)
	case opReap:
		return new(Reap)
	case opForget:
		return new(Forget)
	case opMissing:
		return new(Missing)
	case opAlloc:
		return new(Alloc)
	case opOpenSession:
		return new(OpenSession)
	case opCloseSession:
		return new(CloseSession)
	case opPutServer:
		return new(PutServer)
	case opPutPG:
		return new(PutPG)
	case opPutTrigger:
		return new(PutTrigger)
	case opSetTrigger:
		return new(SetTrigger)
	case opDropTrigger:
		return new(DropTrigger)
	case opAck:
		return new(Ack)
	case opFail:
		return new(Fail)
	case opRequeue:
		return new(Requeue)
	case opEnqueue:
		return new(Enqueue)
	case opBegin:
		return new(Begin)
	case opUnfold:
		return new(Unfold)
	case opPutMember:
		return new(PutMember)
	case opDropMember:
		return new(DropMember)
	case opPutNote:
		return new(PutNote)
	case opSetHistory:
		return new(SetHistory)
	case opSnapshot:
		return new(Snapshot)
	case opRelease:
		return new(Release)
	case opTrim:
		return new(Trim)
	case opUndo:
		return new(Undo)
	case opPurge:
		return new(Purge)
	case opSetQuota:
		return new(SetQuota)
	case opAddUsage:
		return new(AddUsage)
	case opPublish:
		return new(Publish)
	case opImply:
		return new(Imply)
	case opPrune:
		return new(Prune)
	case opUpgrade:
		return new(Upgrade)
	case opMove:
		return new(Move)
	case opLocate:
		return new(Locate)
	case opRevoke:
		return new(Revoke)
	}
	return nil
}

// Create makes an inode of any type and names it Name in Parent; with an empty Name
// it makes an unnamed regular file (O_TMPFILE), an orphan until a Link names it. Owner
// is Cred; a setgid Parent gives its group, and to directories the bit. Without a default ACL on
// Parent the mode is Mode &^ Umask; with one, the ACL is inherited as in acl(5) and Umask ignored.
//
// Errors: KindNotFound (Parent is gone), KindNotDir, KindExists (Name is taken),
// KindNameTooLong, KindInvalid (".", "..", a slash or NUL; a taken Ino).
// Event: create; for a symbolic link, device, fifo or socket nothing more will arrive.
type Create struct {
	Parent Ino
	Name   string
	Ino    Ino // allocated before by Alloc or OpenSession
	Mode   uint32
	Umask  uint32
	Rdev   uint32
	Target string // of a symbolic link
}

// Link names the inode once more. It also names an orphan (linkat of an O_TMPFILE). Errors:
// KindNotFound, KindExists, KindPermission (a directory), KindLinks. Event: create and arrive.
type Link struct {
	Ino    Ino
	Parent Ino
	Name   string
}

// Unlink removes a name. With Dir it is rmdir, without it refuses directories. An inode
// that loses its last name becomes an orphan, which the reaper deletes when no live
// session holds it open. Errors: KindNotFound, KindNotDir, KindIsDir, KindNotEmpty. Event: remove.
type Unlink struct {
	Parent Ino
	Name   string
	Dir    bool
}

// Rename moves a name and replaces the target, as rename(2) does. With Whiteout, a character device
// 0:0 with that inode number takes the old name, which is how overlayfs marks a deletion. If both
// names refer to the same inode, nothing happens. OpResult.Attr is the replaced inode after the
// rename, or zero.
//
// Errors: KindNotFound, KindExists (NoReplace), KindNotEmpty, KindIsDir, KindNotDir, KindInvalid
// (into its own subtree). Events: rename, and arrive for a regular file; remove for a replaced
// name; with Exchange, a rename of both.
type Rename struct {
	Parent    Ino
	Name      string
	NewParent Ino
	NewName   string
	NoReplace bool
	Exchange  bool
	Whiteout  Ino // allocated before; 0: none
}

// SetMask says which fields a SetAttr sets.
type SetMask uint16

// The fields of a SetAttr.
const (
	SetMode SetMask = 1 << iota
	// with SetGID, clears setuid and setgid of non-directories as chown(2) does
	SetUID
	SetGID //
	// truncates or grows, the data version with it; sets mtime also if the size stays; drops
	// security.capability
	SetSize
	SetAtime    //
	SetMtime    //
	SetAtimeNow // Tx.Time
	SetMtimeNow // Tx.Time
	SetKillPriv // clear setuid, and setgid if group-executable, and security.capability
	// with SetSize: the file is complete after this, as if it had been written and closed
	SetClose
	SetKillGroup // with SetKillPriv: always clear setgid, for a writer outside the group
	SetFlags     // needs permission; the only change that an immutable inode allows
	// with SetSize: a truncation that is alone in its Tx may stop early, to keep the Tx small. It
	// then sets only a smaller size, OpResult.ID is 1, and the caller repeats it with SetResume.
	SetStep
	SetResume // with SetStep: for history, this is the same change as the previous step
)

// SetAttr changes attributes. A mode set on an inode with an ACL changes the ACL's mask too. ctime
// becomes Tx.Time. Errors: KindNotFound, KindIsDir or KindInvalid (size of no regular file),
// KindTooBig. Event: attrib, if more than size or times were set; close and arrive with SetClose.
type SetAttr struct {
	Ino          Ino
	Set          SetMask
	Mode         uint32 // permission bits, the type bits are ignored
	UID, GID     uint32
	Size         int64
	Atime, Mtime int64
	Flags        Flags
}

// XattrFlags are those of setxattr(2).
type XattrFlags uint8

// The flags of a SetXattr.
const (
	XattrCreate  XattrFlags = 1 // fail with KindExists if it exists
	XattrReplace XattrFlags = 2 // fail with KindNoAttr if it does not
	XattrRemove  XattrFlags = 4 // remove it; KindNoAttr if it does not exist
	XattrKillGID XattrFlags = 8 // with an access ACL: clear setgid, for an owner outside the group
)

// SetXattr sets or removes an extended attribute. system.posix_acl_access and
// system.posix_acl_default are POSIX ACLs in their Linux form: checked, kept in step with the mode.
// Errors: KindNotFound, KindExists, KindNoAttr, KindRange, KindInvalid (an ACL that is none).
// Event: attrib.
type SetXattr struct {
	Ino   Ino
	Name  string
	Value []byte
	Flags XattrFlags
}

// Commit atomically replaces ranges of a file with Extents. Stripes lists the stripes that Extents
// refer to for the first time, with their ID, PG, Len and Missing; the state machine counts Live.
//
// Errors: KindNotFound, KindInvalid (overlapping or unsorted extents, an unknown stripe). Events,
// if Close is set and the content has changed since the last such event: close and arrive.
type Commit struct {
	Ino      Ino
	Extents  []Extent
	Stripes  []Stripe
	MinSize  int64 // the file is at least this long afterwards; beyond extents there is a hole
	Mtime    int64 // ns; 0: Tx.Time
	Close    bool  // the writer is done: the file is complete
	KillPriv bool  // clear setuid, and setgid if group-executable
	// KeepTimes leaves mtime and ctime as they are (no data was written since a utimens set them).
	KeepTimes bool
	// Held says that a writer closed the file without writing to it, but may still have it open
	// through another descriptor. If the session ends first, the file is announced as with Close.
	// Held together with Close ends that state. Directly before a Rename or Link of the file, Held
	// defers that operation's arrive event until then.
	Held bool
	// Append says that Extents begin at Base, the end of the file as their writer saw it. If the
	// file has grown since, they are shifted to its current end.
	Append bool
	Base   int64
}

// Punch makes a hole of the range; the size stays. Errors: KindNotFound, KindInvalid.
type Punch struct {
	Ino      Ino
	Off, Len int64
	Step     bool // as for Clone
}

// Clone makes Dst's range share Src's extents (a reflink): holes are copied as holes, the
// destination grows as needed. Inline bytes are copied. Src's range must lie within its size.
// Src may be in the past.
//
// Errors: KindNotFound, KindInvalid (overlap within one file; not regular files).
type Clone struct {
	Src    Ino
	SrcOff int64
	Dst    Ino
	DstOff int64
	Len    int64
	// Step lets an operation that is alone in its Tx stop early, to keep the Tx small. OpResult.ID
	// is the number of bytes left at the end of the range.
	Step bool
}

// Relocate moves data without changing it, for compaction and packing: Extents cover the same
// ranges with the same bytes. Versions and times do not change. If DataVersion differs from IfData,
// or an open Speculation has overwritten the file, it fails with KindConflict and the caller
// deletes its new stripes. For an inode in the past, it moves those extents that one of Extents
// covers entirely.
type Relocate struct {
	Ino     Ino
	IfData  Version
	Extents []Extent
	Stripes []Stripe
}

// Reap deletes up to Max extents of an orphan, then the orphan. A file that has names or is
// gone is left alone. OpResult.ID is the number of extents still left.
type Reap struct {
	Ino Ino
	Max int
}

// Forget removes the records of dead stripes (Live 0) whose shards are deleted.
type Forget struct{ Stripes []StripeID }

// Missing sets which shards of a stripe are missing; with none, the stripe is healthy. It fails
// with KindConflict unless the current value is From. A stripe that is gone is not an error.
type Missing struct {
	Stripe    StripeID
	From, Set uint32
}

// Alloc reserves consecutive numbers for this session: OpResult.ID is the first of
// Inos inodes, ID2 the first of Stripes stripes. Numbers not used are never used.
type Alloc struct{ Inos, Stripes uint32 }

// OpenSession begins a session; OpResult.ID is its SessionID.
type OpenSession struct {
	Name string
	// Resume, if not 0, is a suspended session to continue instead. If that has been closed, the
	// error is KindStale.
	Resume SessionID
}

// CloseSession ends a session, its orphans and dedup window, and announces the files that it held.
// An unknown one is no error.
type CloseSession struct {
	ID SessionID
	// Suspend keeps the dedup window, so that OpenSession can resume the session.
	Suspend bool
}

// PutServer registers a chunk server or changes its record. A server with Info.ID 0 is found by
// its UUID or given a new ID, which OpResult.ID is.
type PutServer struct{ Info ServerInfo }

// PutPG makes (ID 0) or changes a placement group; OpResult.ID is its PGID. A changed one has Epoch
// one more than before, else KindConflict.
type PutPG struct{ PG PG }

// PutMember creates or changes a member. Epoch must be 1 for a new member and one more than before
// for a change, or it fails with KindConflict. This is what makes a token single-use.
type PutMember struct{ Member Member }

// DropMember revokes a machine. KindNotFound.
type DropMember struct{ ID string }

// PutNote stores a cluster-wide value under a name, or deletes it if Value is empty. It fails with
// KindConflict unless the current value is Old.
type PutNote struct {
	Name  string
	Value []byte
	Old   []byte
}

// PutTrigger makes a version of a trigger live: new, changed, or once more (a rollback). Source is
// the whole script, kept under Version; empty if that version is kept already (KindNotFound if it
// is not). Matching begins with the next Tx.
type PutTrigger struct {
	Trigger Trigger
	Source  []byte
}

// SetTrigger changes a trigger's state and nothing else: Disabled, and Refused, the reason why the
// newest save of the script is not live. KindNotFound if there is none, unless Refused is set: then
// a trigger without a live version is made that only shows the reason.
type SetTrigger struct {
	Name     string
	Source   Ino
	Disabled bool
	Refused  string
	Dismiss  bool // instead of all that, reset TriggerStats.RejectedInARow and Lost
	// File makes Dismiss end the alarm of the file at this path instead. Only the metadata has the
	// outcomes of files.
	File string
}

// DropTrigger removes a trigger; its waiting invocations are dropped, its dead letters stay.
type DropTrigger struct {
	Name string
	// Heir is its new name, or empty. If that has the same owner, it takes over the counters, the
	// outcomes of files and the notes about units, and the dates of the versions in its FormerNote.
	Heir string
}

// Ack completes an invocation, in the same Tx as the function's effects. It fails with KindConflict
// unless the invocation is waiting at this Attempt: it may have ended, or another run may have
// failed in the meantime. So it does if its Version is revoked, or if the call is a Repetition.
type Ack struct {
	ID      InvocationID
	Attempt uint32
	Report  Report // an Error is the reason for which the function has rejected the file
	// Version is that of the function that ran, for provenance. If it is empty, the live version is
	// assumed.
	Version string
	NoUndo  bool // make no undo record for this Tx
	// Sources may be nil, and counts only in the first Ack of a Tx.
	Sources *Sources
	// Step must be that of the invocation's event. With Again, the invocation stays in the queue,
	// at its next step and with no failed attempt.
	Step  uint64
	Again bool
	// HalfWritten says that the file, or a part of its unit, was known to be unfinished.
	HalfWritten bool
	// AddsUp says that the call has used the network, appended to a file, or read and rewritten one.
	// Its file then gets no second call for the same content; see Repetition.
	AddsUp bool
	// Certain says that a false AddsUp can be trusted. A program hides that it looked for the table
	// which it then created.
	Certain bool
	// Remakes says that only appends beside the file's results add up, and that the function cannot
	// use the network; see Repetition.Remakes.
	Remakes bool
	// Resumes says that the call had a Repetition.Overlap, and has made its results from only the new
	// bytes.
	Resumes bool
}

// Sources is a list that is sorted by Result. An Ack points to it in order to stay comparable.
type Sources []Source

// Source says from which file a call has made another, for the Origin of that result.
type Source struct{ Result, From Ino }

// Fail ends an attempt of an invocation: it waits until RetryAt, or is Dead. KindConflict as for
// Ack.
type Fail struct {
	ID      InvocationID
	Attempt uint32
	RetryAt int64 // ns
	Dead    bool
	Report  Report
}

// Requeue makes dead letters wait again, with their attempts reset to 0. It leaves out those with
// StageLost, whose versions no call could read.
//
// With Drop, it discards dead letters and waiting invocations instead. A run in progress then has
// no effect, because its Ack conflicts. With To, it moves both kinds unchanged to that trigger;
// waiting ones get new IDs, so runs in progress conflict too.
//
// Unknown IDs are not an error, and an unknown trigger is KindNotFound. OpResult.ID is the number
// of invocations affected.
type Requeue struct {
	IDs  []InvocationID
	Drop bool
	To   string
	Skip Skip // with Drop: the files of arrivals count as skipped

	// The rest is for Drop by the dispatcher. Only the metadata can tell whether a version is lost,
	// and can store its dead letter in the Tx that drops its event; see StageLost.

	// Overtaken says that the file has changed, or has left its path, before a call succeeded.
	Overtaken bool
	// Successor is a later arrival at the same path, or 0.
	Successor InvocationID
	// MayConsume says that the function declares that it books, sends or moves its files. That
	// counts until a call of its version has shown what it does.
	MayConsume bool
	// MaySend says that the function may use the network. A call that was cut off leaves no trace in
	// the metadata, but may have sent the version.
	MaySend bool
}

// Enqueue creates an invocation with the given Event, without a change to a file. With Due it is
// for that time of the trigger's schedule, which is queued only once: a time that is not later than
// the previous one is KindConflict. KindNotFound if the trigger has no live version. OpResult.ID is
// the InvocationID.
type Enqueue struct {
	Trigger string
	Due     int64 // ns; 0: not by the schedule
	Event   Event
	// If UnlessFrom is not 0, no arrival is queued whose content has been handled by the call for
	// that invocation, or for a later one. Only the metadata has the outcomes of files.
	UnlessFrom InvocationID
}

// Unfold expands a waiting invocation of type EventFolder by the folder's next Entries entries. For
// its trigger, it queues a rename and an arrival for each file, and another EventFolder for each
// subfolder and for the remaining entries. KindConflict if the invocation is no longer waiting.
type Unfold struct {
	ID      InvocationID
	Entries uint32 // more than 0
}

// Begin starts a leader's term. System becomes the file system's ID if it has none. Stripe IDs
// allocated from now on are at least Stripe.
type Begin struct {
	System SystemID
	Stripe StripeID
}
