package state

import (
	"github.com/wakefs/wakefs/fs"
)

// inode is the stored record of an inode. Its entries, extents and xattrs are separate records.
type inode struct {
	fs.Attr
	Name    string // its name in Parent; with several hard links, the newest remaining one
	Target  string // of a symbolic link
	Extents uint64 // number of extents
	ExtEnd  int64  // no extent ends after this offset
	Entries uint64 // of a directory
	Xattrs  uint64 // number of xattrs, including ACLs
	// Closed and Arrived are the DataVersions of the last close and arrive events.
	Closed, Arrived fs.Version
	inodeHistory

	born fs.TxNum // of this record
	was  stored
	// What this Tx did, as far as history needs to know.
	edited    bool     // changed its content or attributes
	dropped   bool     // removed one of its names
	emptied   bool     // truncated it to 0 bytes
	reimplied bool     // deleted or made the object that stands for the directory
	relocated bool     // moved its data
	rewritten bool     // truncated it while it was empty, which is how an empty file is written
	reverted  bool     // gave it the content of an earlier time
	purged    bool     // hid it from the existing holds
	heldBy    fs.TxNum // the StepRecord of an undo that it completed, or noHold
	savedAt   nameIn   // removed it as a backup file; this was its name before the save
	awaited   bool     // destroyed it while it was a part of a unit that waits
	takenFrom fs.Ino   // took it out of the domain of this directory
	youngest  fs.TxNum // the latest birth among the records that it replaced

	anchor *fs.Anchor // that it has lost with its last name in this Tx

	made     bool // created by this Tx
	dirty    bool // must be written
	changed  bool // changed by this Tx in a way that clients can see
	data     bool // its data changed too
	remarked bool // this Tx has set or removed its fs.UnfinishedXattr
	carried  bool // a directory above it has moved to other quotas
	gone     bool // deleted by this Tx
	orphaned bool // created or left without links by this Tx
}

// inodeHistory is the part of an inode's record that is zero until history is started.
type inodeHistory struct {
	// Edited is the last change of content or attributes. Moving the data or the name leaves it,
	// and an undo brings the earlier value back.
	Edited   fs.TxNum
	Pinned   fs.TxNum // no undo record that holds the inode is newer
	Purged   fs.TxNum // no hold up to this number sees the inode
	HasQuota bool
	Partial  bool // an orphan that lacks some of its extents
	restore  progress
	Origin   fs.Origin

	// These exist from format 5 on.
	Creator uint64 // the actor that created a file, or 0
	// Former has a file's last paths before it was renamed, each followed by a NUL. One more NUL says
	// that Name is another hard link than the one that was renamed last.
	Former string
	// Series is the first of the files that this one has replaced in turn, or 0. ReplacedAs is the
	// name at which the next one has replaced it. See history_replace.go.
	Series     fs.Ino
	ReplacedAs string

	// Overwritten is the first version after an arrival that destroyed bytes of the file, or 0. It
	// needs no history, and release 0.10.0 did not store it. See outcome_lost.go.
	Overwritten fs.Version

	// Replaces is the file whose name this one has taken last, or 0. Nothing else leads from a renamed
	// file to its earlier versions. Release 0.10.0 did not store it.
	Replaces fs.Ino

	// Gift needs no history, and release 0.10.0 did not store it. See tree_domains.go.
	Gift gift
}

// progress is how far an undo in several steps has restored a file.
type progress struct {
	record fs.TxNum // the record that is being undone
	began  fs.TxNum // the record of the first step, or 0 for an orphan
	off    int64    // the data before this offset is restored
}

// stored is what an inode's record said before the Tx.
type stored struct {
	version fs.Version
	extents uint64
	used    int64
	mtime   int64
	at      nameIn
	named   bool
	linked  bool // it is a file with several names
}

func (h *inodeHistory) append(b []byte) []byte {
	start := len(b)
	b = fs.AppendUint(fs.AppendUint(fs.AppendUint(b, h.Edited), h.Pinned), h.Purged)
	b = fs.AppendBool(fs.AppendBool(b, h.HasQuota), h.Partial)
	b = fs.AppendInt(fs.AppendUint(fs.AppendUint(b, h.restore.record), h.restore.began), h.restore.off)
	if h.Origin.Trigger != "" {
		b = h.Origin.Append(b)
		start = len(b)
	} else {
		b = append(b, 0) // an empty record
	}
	b = fs.AppendUint(b, h.Creator)
	hasGift := h.Gift != gift{}
	if h.Series != 0 || h.ReplacedAs != "" || h.Overwritten != 0 || h.Replaces != 0 || hasGift {
		b = fs.AppendBytes(fs.AppendUint(fs.AppendBytes(b, h.Former), h.Series), h.ReplacedAs)
		if h.Overwritten != 0 || h.Replaces != 0 || hasGift {
			b = fs.AppendUint(b, h.Overwritten)
		}
		if h.Replaces != 0 || hasGift {
			b = fs.AppendUint(b, h.Replaces)
		}
		if !hasGift {
			return b
		}
		return fs.AppendUint(fs.AppendUint(b, h.Gift.by), h.Gift.to)
	}
	if h.Former != "" {
		return fs.AppendBytes(b, h.Former)
	}
	for len(b) > start && b[len(b)-1] == 0 { // missing fields read as zero
		b = b[:len(b)-1]
	}
	return b
}

func (h *inodeHistory) decode(d *fs.Decoder) {
	h.Edited, h.Pinned, h.Purged = fs.TxNum(d.Uint()), fs.TxNum(d.Uint()), fs.TxNum(d.Uint())
	h.HasQuota, h.Partial = d.Bool(), d.Bool()
	h.restore = progress{fs.TxNum(d.Uint()), fs.TxNum(d.Uint()), d.Int()}
	if len(d.B) > 0 {
		h.Origin.Decode(d)
	}
	h.Creator, h.Former = d.Uint(), d.String()
	h.Series, h.ReplacedAs = fs.Ino(d.Uint()), d.String()
	h.Overwritten = fs.Version(d.Uint())
	h.Replaces = fs.Ino(d.Uint())
	h.Gift = gift{d.Uint32(), d.Uint32()}
}

func (n *inode) append(b []byte) []byte {
	return fs.AppendRecord(b, func(b []byte) []byte {
		b = n.Attr.Append(b)
		b = fs.AppendBytes(b, n.Name)
		b = fs.AppendBytes(b, n.Target)
		b = fs.AppendUint(b, n.Extents)
		b = fs.AppendInt(b, n.ExtEnd)
		b = fs.AppendUint(b, n.Entries)
		b = fs.AppendUint(b, n.Xattrs)
		b = fs.AppendUint(b, n.Closed)
		return n.inodeHistory.append(fs.AppendUint(b, n.Arrived))
	})
}

func (n *inode) decode(d *fs.Decoder) {
	r := d.Record()
	*n = inode{}
	n.Attr.Decode(&r)
	n.Name, n.Target = r.String(), r.String()
	n.Extents, n.ExtEnd, n.Entries, n.Xattrs = r.Uint(), r.Int(), r.Uint(), r.Uint()
	n.Closed, n.Arrived = fs.Version(r.Uint()), fs.Version(r.Uint())
	n.inodeHistory.decode(&r)
	join(d, &r)
	n.born = fs.TxNum(d.Uint())
	n.was = stored{n.Version, n.Extents, n.Used, n.Mtime, nameIn{n.Parent, n.Name}, n.Nlink > 0, n.linked()}
}

func (n *inode) linked() bool { return n.Nlink > 1 && !n.IsDir() }

// entry is the stored value of a directory entry.
type entry struct {
	Ino  fs.Ino
	Type uint32 // the inode's S_IFMT bits
}

func (e *entry) append(b []byte) []byte {
	return fs.AppendUint(fs.AppendUint(b, e.Ino), e.Type)
}

func (e *entry) decode(d *fs.Decoder) { e.Ino, e.Type = fs.Ino(d.Uint()), d.Uint32() }

// Counters holds a view's ID allocators and totals. Every Tx keeps them up to date.
type Counters struct {
	NextIno        fs.Ino
	NextStripe     fs.StripeID
	NextSession    fs.SessionID
	NextServer     fs.ServerID
	NextPG         fs.PGID
	NextInvocation fs.InvocationID

	Inodes   uint64 // including orphans
	Used     uint64 // bytes covered by extents
	Stripes  uint64 // including dead ones
	Orphans  uint64
	Dead     uint64 // stripes with Live 0
	Degraded uint64 // live stripes with missing shards
	MapIndex uint64 // increases with every change to servers or placement groups
	// Epoch identifies the set of triggers. It is a hash of the changes that produced the set.
	Epoch uint64

	History History

	// Format is FormatIndexed once an Upgrade has begun, and 0 for all earlier formats.
	Format uint64
	// Unindexed is the first stripe that an unfinished Upgrade has not reached, or 0.
	Unindexed fs.StripeID
}

// History holds the settings and totals of history. It is zero until history is started.
type History struct {
	Mode    fs.HistoryMode
	MinAge  int64    // see fs.SetHistory
	TxNum   fs.TxNum // the last number that was used
	Changed fs.TxNum // the last Tx that changed what a snapshot would show
	// The newest snapshot of each kind, or 0.
	Named, Automatic fs.TxNum

	Images      uint64 // before-images
	ImageBytes  uint64 // their keys and values
	Records     uint64 // undo records
	RecordBytes uint64 // their values
	Retained    uint64 // bytes of the stripes that only before-images refer to
	Reclaimable uint64 // the part of Retained that no named snapshot needs
	Quotas      uint64

	slots, items uint64 // the last slot and the last ID in the trash that were given out
}

func (h *History) numbers() [13]*uint64 {
	return [...]*uint64{
		(*uint64)(&h.TxNum), (*uint64)(&h.Changed), (*uint64)(&h.Named), (*uint64)(&h.Automatic),
		&h.Images, &h.ImageBytes, &h.Records, &h.RecordBytes, &h.Retained, &h.Reclaimable, &h.Quotas,
		&h.slots, &h.items,
	}
}

func (h *History) append(b []byte) []byte {
	b = fs.AppendUint(b, h.Mode)
	if h.Mode == fs.HistoryNever {
		return b
	}
	b = fs.AppendInt(b, h.MinAge)
	for _, n := range h.numbers() {
		b = fs.AppendUint(b, *n)
	}
	return b
}

func (h *History) decode(d *fs.Decoder) {
	h.Mode = fs.HistoryMode(d.Uint())
	if h.Mode == fs.HistoryNever {
		return
	}
	h.MinAge = d.Int()
	for _, n := range h.numbers() {
		*n = d.Uint()
	}
}

func (c *Counters) append(b []byte) []byte {
	return fs.AppendRecord(b, func(b []byte) []byte {
		for _, v := range [...]uint64{
			uint64(c.NextIno), uint64(c.NextStripe), uint64(c.NextSession), uint64(c.NextServer), uint64(c.NextPG),
			uint64(c.NextInvocation), c.Inodes, c.Used, c.Stripes, c.Orphans, c.Dead, c.Degraded, c.MapIndex, c.Epoch,
		} {
			b = fs.AppendUint(b, v)
		}
		if c.Format == 0 && c.History.Mode == fs.HistoryNever {
			return b
		}
		b = c.History.append(b)
		if c.Format == 0 {
			return b
		}
		return fs.AppendUint(fs.AppendUint(b, c.Format), c.Unindexed)
	})
}

func (c *Counters) decode(d *fs.Decoder) {
	r := d.Record()
	*c = Counters{
		NextIno: fs.Ino(r.Uint()), NextStripe: fs.StripeID(r.Uint()), NextSession: fs.SessionID(r.Uint()),
		NextServer: fs.ServerID(r.Uint32()), NextPG: fs.PGID(r.Uint32()), NextInvocation: fs.InvocationID(r.Uint()),
		Inodes: r.Uint(), Used: r.Uint(), Stripes: r.Uint(), Orphans: r.Uint(), Dead: r.Uint(), Degraded: r.Uint(),
		MapIndex: r.Uint(), Epoch: r.Uint(),
	}
	c.History.decode(&r)
	c.Format, c.Unindexed = r.Uint(), fs.StripeID(r.Uint())
	join(d, &r)
}

// session is the stored record of a session.
type session struct {
	Name   string
	Opened int64 // nanoseconds
	// Suspended is when the session was suspended, in nanoseconds, or 0.
	Suspended int64
	// Unused has the inode numbers that a confined session may still use.
	Unused []inoRange
}

func (s *session) append(b []byte) []byte {
	return fs.AppendRecord(b, func(b []byte) []byte {
		b = fs.AppendInt(fs.AppendBytes(b, s.Name), s.Opened)
		if s.Suspended != 0 || len(s.Unused) > 0 {
			b = fs.AppendInt(b, s.Suspended)
		}
		for _, r := range s.Unused {
			b = fs.AppendUint(fs.AppendUint(fs.AppendUint(b, r.first), r.end-r.first), r.age)
		}
		return b
	})
}

func (s *session) decode(d *fs.Decoder) {
	r := d.Record()
	s.Name, s.Opened, s.Suspended = r.String(), r.Int(), r.Int()
	for len(r.B) > 0 {
		first := fs.Ino(r.Uint())
		s.Unused = append(s.Unused, inoRange{first, first + fs.Ino(r.Uint()), r.Uint32()})
	}
	join(d, &r)
}

// done is a slot in a session's deduplication window.
type done struct {
	Seq    fs.Seq
	Result fs.Result
}

func (x *done) append(b []byte) []byte {
	return x.Result.Append(fs.AppendUint(b, x.Seq))
}

func (x *done) decode(d *fs.Decoder) {
	x.Seq = fs.Seq(d.Uint())
	x.Result.Decode(d)
}

func join(d, r *fs.Decoder) {
	if r.Err != nil && d.Err == nil {
		d.Err = r.Err
	}
}
