package fs

import "strings"

// History is one mechanism: a record that is replaced or deleted is kept, as a before-image, for as
// long as a hold can see it. A hold is a snapshot, which sees the whole tree, or an undo record,
// which sees the files that one Tx changed. docs/HISTORY.md describes what users get from it.

// TxNum is a transaction number. It counts the Txs that change files, from the one that started
// history; 0 is before all of them. A hold is named by the number of its Tx, and sees the state
// just before that Tx.
type TxNum uint64

// The past is a read-only tree whose inodes have partitions of their own. Namespace reads accept
// them like any other, and Clone accepts one as its source.
const (
	// PastName is the name of PastIno in the root directory. No listing has it, and
	// Namespace.Lookup does not resolve it: a client does, if it enforces Attr.Now and no real
	// entry has the name.
	PastName = ".past"
	// PastIno is the directory of the snapshots. It exists once history has been started. Creating
	// a directory in it takes a snapshot, and removing one deletes the snapshot.
	PastIno Ino = 0x7fff<<48 | RootIno
	// TrashName is the name of TrashIno in PastIno.
	TrashName = "deleted"
	// TrashIno is the directory that shows deleted files at their former paths.
	TrashIno Ino = 0x7ffe<<48 | RootIno
)

// IsPast reports whether the inode is PastIno or lies below it. The highest bit is never set,
// because programs store inode numbers as signed integers.
func (i Ino) IsPast() bool { return i.Partition() >= 0x4000 }

// accessPrefix has a NUL, so that no program can name it.
const accessPrefix = "wakefs.access\x00"

// AccessXattr returns a name for Namespace.GetXattr that asks whether cred may use an inode in the
// past, with a mask as for access(2). The error is KindAccess if not.
func AccessXattr(cred *Cred, mask uint32) string {
	return string(cred.Append(AppendUint([]byte(accessPrefix), mask)))
}

// ParseAccessXattr is the inverse of AccessXattr.
func ParseAccessXattr(name string) (cred Cred, mask uint32, ok bool) {
	rest, ok := strings.CutPrefix(name, accessPrefix)
	if !ok {
		return Cred{}, 0, false
	}
	d := Decoder{B: []byte(rest)}
	mask = d.Uint32()
	cred.Decode(&d)
	return cred, mask, d.Err == nil
}

// HistoryMode says what history a file system keeps.
type HistoryMode uint8

// The modes. There is no way back to HistoryNever.
const (
	HistoryNever  HistoryMode = iota // Txs are not numbered
	HistoryOff                       // named snapshots only
	HistoryOn                        // also automatic snapshots and undo records
	HistoryPaused                    // like HistoryOff, until the disks have space again
)

// Origin says which call of a function last wrote the content of a file.
type Origin struct {
	Trigger    string // empty if no function did
	Version    string // the first 16 bytes of the function's version
	Invocation InvocationID
	// The source that the call named for the file, or else the file of its event. In a batch, these
	// are empty without a named source.
	Path         string
	Ino          Ino
	InputVersion Version
}

// Append encodes the origin as a framed record.
func (o *Origin) Append(b []byte) []byte {
	return AppendRecord(b, func(b []byte) []byte {
		b = AppendUint(AppendBytes(AppendBytes(b, o.Trigger), o.Version), o.Invocation)
		return AppendUint(AppendUint(AppendBytes(b, o.Path), o.Ino), o.InputVersion)
	})
}

// Decode reads what Append wrote.
func (o *Origin) Decode(d *Decoder) {
	r := d.Record()
	*o = Origin{
		Trigger: r.String(), Version: r.String(), Invocation: InvocationID(r.Uint()),
		Path: r.String(), Ino: Ino(r.Uint()), InputVersion: Version(r.Uint()),
	}
	d.join(&r)
}

// SetHistory sets the mode. The first one starts numbering Txs. It must be the last operation of a
// Tx that changes no file.
type SetHistory struct {
	Mode HistoryMode
	// From, unless it is HistoryNever, is the mode that must be in effect, or the error is
	// KindConflict. MinAge is then left as it is.
	From HistoryMode
	// MinAge is the age, in ns, from which removing, replacing or emptying a file always makes an
	// undo record. A younger file is a scratch file if the process that created it does that, and
	// before format 5 in any case.
	MinAge int64
}

// Snapshot holds the whole tree as it is, in constant time. One without a Name is automatic: it is
// named after its time, and its data counts as reclaimable. It must be alone in its Tx.
// OpResult.ID is its TxNum, and OpResult.Attr its root directory.
//
// Errors: KindUnsupported (history was never started), KindExists, KindInvalid, KindNameTooLong,
// KindNoSpace (too many snapshots).
type Snapshot struct{ Name string }

// Release deletes a hold at once. Trim then deletes what it alone has kept. KindNotFound.
type Release struct{ Hold TxNum }

// Trim processes up to Max before-images of a released hold: each goes to another hold that sees
// it, or is deleted. OpResult.ID is 0 if none is left.
type Trim struct {
	Hold TxNum
	Max  int
}

// UndoContinues is the OpResult.ID2 of an Undo that must be repeated.
const UndoContinues = 1

// Undo takes back the Tx of an undo record, and makes an undo record itself, whose number is
// OpResult.ID. A record that is already undone is left alone, and ID is 0. Undo must be alone in
// its Tx.
//
// If a file has too many extents for one Tx, Undo restores some of them and sets OpResult.ID2 to
// UndoContinues. The caller repeats it until ID2 is 0. A deleted file gets its name back only with
// the last step.
//
// Errors: KindNotFound (no such record), KindConflict (a file or name has changed since; nothing
// was done), KindQuota. Events: those of the opposite operations, but none for the function that is
// undone. The files of a call's arrivals become missing, and its unfinished invocations are
// dropped.
type Undo struct {
	Record TxNum
	Force  bool // also take back the files whose content or attributes have changed since
	// Leave lists inodes that stay as they are, with their names. The record counts as undone.
	Leave []Ino
	// Again takes nothing back. It queues the events of an undone call once more, unless it has
	// done so before or their files are gone. OpResult.ID is their number.
	Again bool

	// Replay takes back a call in order to run it again. The same Tx makes dead letters of its events,
	// so that no crash can lose them. Again then replaces those that are still there, and
	// OpResult.ID2 is the last invocation that it has queued.
	//
	// With Again, Replay says that the events must keep their order among those of such calls.
	// Otherwise they are jobs, and yield to new files.
	Replay bool
	// Skip lists invocations whose events Again does not queue. It drops their dead letters.
	Skip []InvocationID

	// Piece, if not 0, takes back only about that many of the record's files and names, with an undo
	// record of their own. OpResult.ID2 is UndoContinues until the last piece, and only then does
	// the record count as undone. Each piece finds only its own conflicts.
	Piece int
}

// Purge removes a file from all existing snapshots and undo records, and deletes some of its
// before-images. A directory stays in them, and loses its former extended attributes other than
// ACLs. The present file is not changed. The caller repeats it until OpResult.ID is 0. KindConflict
// while the usage of a quota is being counted.
type Purge struct{ Ino Ino }

// SetQuota limits the bytes and inodes below a directory; a limit of 0 is none. It must be alone in
// its Tx.
//
// A new quota counts changes from now on. If the directory has entries, SetQuota also takes an
// automatic snapshot, whose number is OpResult.ID, and AddUsage must add what that has below the
// directory. Repeating SetQuota returns the same snapshot, or starts over if it was released. ID is
// 0 once the usage is exact.
//
// Errors: KindUnsupported (history was never started), KindNotFound, KindNotDir.
type SetQuota struct {
	Dir                Ino
	MaxBytes, MaxFiles int64
	Remove             bool // remove the quota instead
}

// AddUsage completes a quota's usage with the sums from its snapshot. KindConflict unless the quota
// is waiting for that snapshot.
type AddUsage struct {
	Dir          Ino
	Snapshot     TxNum
	Bytes, Files int64
}

// Code implements Op.
func (o *SetHistory) Code() OpCode { return opSetHistory }

func (o *SetHistory) append(b []byte) []byte {
	return AppendInt(AppendUint(AppendUint(b, o.Mode), o.From), o.MinAge)
}

func (o *SetHistory) decode(d *Decoder) {
	o.Mode, o.From, o.MinAge = HistoryMode(d.Uint()), HistoryMode(d.Uint()), d.Int()
}

// Code implements Op.
func (o *Snapshot) Code() OpCode { return opSnapshot }

func (o *Snapshot) append(b []byte) []byte { return AppendBytes(b, o.Name) }

func (o *Snapshot) decode(d *Decoder) { o.Name = d.String() }

// Code implements Op.
func (o *Release) Code() OpCode { return opRelease }

func (o *Release) append(b []byte) []byte { return AppendUint(b, o.Hold) }

func (o *Release) decode(d *Decoder) { o.Hold = TxNum(d.Uint()) }

// Code implements Op.
func (o *Trim) Code() OpCode { return opTrim }

func (o *Trim) append(b []byte) []byte { return AppendInt(AppendUint(b, o.Hold), int64(o.Max)) }

func (o *Trim) decode(d *Decoder) { o.Hold, o.Max = TxNum(d.Uint()), int(d.Int()) }

// Code implements Op.
func (o *Undo) Code() OpCode { return opUndo }

func (o *Undo) append(b []byte) []byte {
	b = AppendUint(AppendBool(AppendBool(AppendUint(b, o.Record), o.Force), o.Again), uint(len(o.Leave)))
	for _, ino := range o.Leave {
		b = AppendUint(b, ino)
	}
	if !o.Replay && len(o.Skip) == 0 && o.Piece == 0 {
		return b
	}

	b = AppendUint(AppendBool(b, o.Replay), uint(len(o.Skip)))
	for _, id := range o.Skip {
		b = AppendUint(b, id)
	}
	if o.Piece != 0 {
		b = AppendInt(b, int64(o.Piece))
	}
	return b
}

func (o *Undo) decode(d *Decoder) {
	*o = Undo{Record: TxNum(d.Uint()), Force: d.Bool(), Again: d.Bool()}
	for range d.Count() {
		o.Leave = append(o.Leave, Ino(d.Uint()))
	}

	o.Replay = d.Bool()
	for range d.Count() {
		o.Skip = append(o.Skip, InvocationID(d.Uint()))
	}
	o.Piece = int(d.Int())
}

// Code implements Op.
func (o *Purge) Code() OpCode { return opPurge }

func (o *Purge) append(b []byte) []byte { return AppendUint(b, o.Ino) }

func (o *Purge) decode(d *Decoder) { o.Ino = Ino(d.Uint()) }

// Code implements Op.
func (o *SetQuota) Code() OpCode { return opSetQuota }

func (o *SetQuota) append(b []byte) []byte {
	return AppendBool(AppendInt(AppendInt(AppendUint(b, o.Dir), o.MaxBytes), o.MaxFiles), o.Remove)
}

func (o *SetQuota) decode(d *Decoder) {
	o.Dir, o.MaxBytes, o.MaxFiles, o.Remove = Ino(d.Uint()), d.Int(), d.Int(), d.Bool()
}

// Code implements Op.
func (o *AddUsage) Code() OpCode { return opAddUsage }

func (o *AddUsage) append(b []byte) []byte {
	return AppendInt(AppendInt(AppendUint(AppendUint(b, o.Dir), o.Snapshot), o.Bytes), o.Files)
}

func (o *AddUsage) decode(d *Decoder) {
	o.Dir, o.Snapshot, o.Bytes, o.Files = Ino(d.Uint()), TxNum(d.Uint()), d.Int(), d.Int()
}
