package fs

import "fmt"

// Tx is a transaction: a list of operations that the metadata service applies once, entirely or not
// at all. It is the only way to change anything.
type Tx struct {
	Session SessionID
	Seq     Seq   // of this Tx in the session; 0: no dedup (the service's own)
	Time    int64 // ns; becomes the mtime, ctime, … of what changes
	Cred    Cred
	// Check makes every operation subject to Cred's permissions, as a kernel would
	// check them. Without it the caller has checked (a mount's kernel has).
	Check bool
	Pre   []Pre
	Ops   []Op
	// Chain is the causal chain: the triggers whose functions led to this Tx, oldest first. It is
	// empty for a program's own changes.
	Chain []string
	// Use records how the session has the file of the last operation open from now on.
	Use Use
	// Locked names other files on which the Tx's process has write locks. The leader refuses the Tx
	// if the session has lost one of those.
	Locked []Ino
	// ReadIn, if not 0, is the Tenure in which its author has read. In any other, the Tx fails
	// with KindConflict unless it is applied already: a session sees its own uncommitted Txs, so a
	// Version in Pre may stand for a lost change. Release 0.10.0 ignores the field.
	ReadIn Tenure
	// NoWait lets the leader fail the Tx with KindWouldBlock instead of holding it until the files
	// of a moved folder have their events. It is not part of the encoding.
	NoWait bool
	// Within, if not 0, is the folder of the Scope of the Tx's sender. The leader sets it, along
	// with Check and Cred. It is not part of the encoding.
	Within Ino
}

// Revised returns a Tx that can be proposed after t has failed. It has other preconditions and
// operations, and is otherwise like t.
func (t *Tx) Revised(pre []Pre, ops []Op) *Tx {
	next := *t
	next.Session, next.Seq = 0, 0
	next.Pre, next.Ops = pre, ops
	return &next
}

// Use says how a mount has a file open. The leader keeps a file in use that has lost its last name,
// even while the mount's session is suspended. A mount with a Scope may go on using a file that it
// has open when that leaves its folder.
type Use uint8

// The uses.
const (
	UseUnchanged Use = iota
	UseNone          // the file is closed
	UseRead
	// UseWrite also makes the file's arrivals wait. It raises the file's Version, so that a
	// function that has found the file closed does not commit.
	UseWrite
	// UseClosing follows UseWrite when a writer has closed a descriptor, which may have been the
	// last. The arrivals then wait only until the session is suspended.
	UseClosing
)

// UseOp returns an operation that changes nothing, for a Tx that only records a Use.
func UseOp(ino Ino) Op { return &Commit{Ino: ino, KeepTimes: true} }

// OnlyRecordsUse reports whether the Tx does nothing but record a Use.
func (t *Tx) OnlyRecordsUse() bool {
	if t.Use == UseUnchanged || len(t.Ops) != 1 {
		return false
	}
	op, ok := t.Ops[0].(*Commit)
	return ok && op.KeepTimes && !op.Close && !op.Held && !op.KillPriv && len(t.ChangesContent()) == 0
}

// OnlyRecordsReading reports whether the Tx does nothing but record UseRead or UseNone.
func (t *Tx) OnlyRecordsReading() bool {
	return t.OnlyRecordsUse() && (t.Use == UseRead || t.Use == UseNone)
}

// ChangesContent returns the files whose bytes or size the Tx may change.
func (t *Tx) ChangesContent() (files []Ino) {
	for _, op := range t.Ops {
		switch op := op.(type) {
		case *Commit:
			if len(op.Extents) > 0 || op.MinSize > 0 {
				files = append(files, op.Ino)
			}
		case *SetAttr:
			if op.Set&SetSize != 0 {
				files = append(files, op.Ino)
			}
		case *Punch:
			files = append(files, op.Ino)
		case *Clone:
			files = append(files, op.Dst)
		}
	}
	return files
}

// PreKind says what a precondition is about.
type PreKind uint8

// The kinds of precondition.
const (
	PreVersion PreKind = 1 // inode Ino exists with Version
	PreData    PreKind = 2 // inode Ino exists with DataVersion Version
	PreEntry   PreKind = 3 // directory Ino has Name → Child; Child 0: has no such name
)

// Pre is a precondition: something that the proposer has read. If it no longer holds, the whole Tx
// fails with KindConflict.
type Pre struct {
	Kind    PreKind
	Ino     Ino
	Name    string
	Child   Ino
	Version Version
}

// Unsatisfiable is a precondition that never holds, because there is no inode 0.
var Unsatisfiable = Pre{Kind: PreVersion, Version: 1}

// Result is the result of a Tx: one OpResult for each operation. A Tx of over 1,024 operations that
// ends with an Ack has none.
type Result struct {
	Ops []OpResult
	// Committed says that the Tx is committed, although the caller has asked only for Accepted.
	Committed bool
}

// OpResult is the result of one operation.
type OpResult struct {
	// Attr is the attributes, after the operation, of the inode it made, named or
	// changed; of an Unlink's or Rename's target as it is left (Nlink 0: an orphan).
	Attr Attr
	// ID is what the operation allocated: the first of Alloc's inodes, a session,
	// a server, a placement group.
	ID uint64
	// ID2 is the first of Alloc's stripes. For Undo, it is UndoContinues or 0. For Create, SetAttr
	// and Commit, it is HasQuotas if the file system has a quota.
	ID2 uint64
}

// Append encodes the Tx as a framed record.
func (t *Tx) Append(b []byte) []byte {
	return AppendRecord(b, func(b []byte) []byte {
		b = AppendUint(b, t.Session)
		b = AppendUint(b, t.Seq)
		b = AppendInt(b, t.Time)
		b = t.Cred.Append(b)
		b = AppendBool(b, t.Check)
		b = AppendUint(b, uint(len(t.Pre)))
		for i := range t.Pre {
			b = t.Pre[i].append(b)
		}
		b = AppendUint(b, uint(len(t.Ops)))
		for _, op := range t.Ops {
			b = AppendUint(b, op.Code())
			b = AppendRecord(b, op.append)
		}
		b = AppendUint(b, uint(len(t.Chain)))
		for _, c := range t.Chain {
			b = AppendBytes(b, c)
		}
		hasTail := len(t.Locked) > 0 || t.ReadIn != 0
		if t.Use != UseUnchanged || hasTail {
			b = AppendUint(b, t.Use)
		}
		if hasTail {
			b = AppendUint(b, uint(len(t.Locked)))
		}
		for _, ino := range t.Locked {
			b = AppendUint(b, ino)
		}
		if t.ReadIn != 0 {
			b = AppendUint(b, t.ReadIn)
		}
		return b
	})
}

// Decode reads what Append wrote. Byte strings alias the decoder's bytes.
func (t *Tx) Decode(d *Decoder) {
	r := d.Record()
	*t = Tx{Session: SessionID(r.Uint()), Seq: Seq(r.Uint()), Time: r.Int()}
	t.Cred.Decode(&r)
	t.Check = r.Bool()
	if n := r.Count(); n > 0 {
		t.Pre = make([]Pre, n)
		for i := range t.Pre {
			t.Pre[i].decode(&r)
		}
	}
	if n := r.Count(); n > 0 {
		t.Ops = make([]Op, 0, n)
		for range n {
			code := OpCode(r.Uint())
			body := r.Record()
			if r.Err != nil {
				break
			}
			op := newOp(code)
			if op == nil {
				r.fail(fmt.Errorf("unknown operation %d: made by a newer version", code))
				break
			}
			op.decode(&body)
			r.join(&body)
			t.Ops = append(t.Ops, op)
		}
	}
	if n := r.Count(); n > 0 {
		t.Chain = make([]string, n)
		for i := range t.Chain {
			t.Chain[i] = r.String()
		}
	}
	t.Use = Use(r.Uint())
	for range r.Count() {
		t.Locked = append(t.Locked, Ino(r.Uint()))
	}
	t.ReadIn = Tenure(r.Uint())
	d.join(&r)
}

func (p *Pre) append(b []byte) []byte {
	return AppendRecord(b, func(b []byte) []byte {
		b = AppendUint(b, p.Kind)
		b = AppendUint(b, p.Ino)
		b = AppendBytes(b, p.Name)
		b = AppendUint(b, p.Child)
		return AppendUint(b, p.Version)
	})
}

func (p *Pre) decode(d *Decoder) {
	r := d.Record()
	*p = Pre{Kind: PreKind(r.Uint()), Ino: Ino(r.Uint()), Name: r.String(), Child: Ino(r.Uint()), Version: Version(r.Uint())}
	d.join(&r)
}

// Append encodes the result as a framed record.
func (x *Result) Append(b []byte) []byte {
	return AppendRecord(b, func(b []byte) []byte {
		b = AppendUint(b, uint(len(x.Ops)))
		for i := range x.Ops {
			o := &x.Ops[i]
			b = o.Attr.Append(b)
			b = AppendUint(b, o.ID)
			b = AppendUint(b, o.ID2)
		}
		if x.Committed {
			b = AppendBool(b, true)
		}
		return b
	})
}

// Decode reads what Append wrote.
func (x *Result) Decode(d *Decoder) {
	r := d.Record()
	*x = Result{}
	if n := r.Count(); n > 0 {
		x.Ops = make([]OpResult, n)
		for i := range x.Ops {
			x.Ops[i].Attr.Decode(&r)
			x.Ops[i].ID, x.Ops[i].ID2 = r.Uint(), r.Uint()
		}
	}
	x.Committed = r.Bool()
	d.join(&r)
}
