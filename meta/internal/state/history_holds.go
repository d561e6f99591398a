package state

import (
	"encoding/binary"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

// HoldKind says what a hold is.
type HoldKind uint8

// The kinds of hold. All but the first two are undo records.
const (
	NamedSnapshot HoldKind = iota + 1
	AutomaticSnapshot
	CallRecord    // a call of a function changed something
	RemovalRecord // a program removed, replaced, emptied or took out something
	UndoRecord    // an undo
	StepRecord    // the first step of an undo that restores a large file in several
)

// Hold keeps the state just before its Tx readable: a snapshot all of it, and an undo record the
// files that its Tx changed or took a name from.
type Hold struct {
	Num  fs.TxNum
	Kind HoldKind
	Time int64 // ns
	UID  uint32
	// UndoneBy is the record of the undo that has taken this one back, or 0. It is 0 again once
	// that undo has been undone.
	UndoneBy fs.TxNum

	Name string // of a snapshot
	Root fs.Ino // a snapshot's root directory, in the past

	Trigger, Version string  // of a call
	Calls            []Call  // its invocation, or those of its batch
	Inputs           []Input // the first maxInputs files whose content it read
	Requeued         bool    // see fs.Undo.Again

	Undoes fs.TxNum // the record that an undo took back

	Steps []Step // what the Tx did to names, in order
	Files []File // the inodes that it created, changed or took a name from

	// These exist from format 5 on.
	Actor uint64  // the same in the records of one process; 0 if that is not known
	Woke  []Woken // by an undo
	times []folderTime

	// Letters is the first of the dead letters that stand for Calls, or 0; see fs.Undo.Replay.
	Letters fs.InvocationID

	// See undo_pieces.go.
	cursor cursor  // of the undo of this record
	piece  pieceOf // of an undo: what it took back of Undoes
}

// Woken is how many events a Tx queued for a trigger.
type Woken struct {
	Trigger string
	Events  uint64
}

// folderTime is the mtime of a directory before and after a Tx.
type folderTime struct {
	dir           fs.Ino
	before, after int64
}

// limits are those of a quota.
type limits struct {
	set          bool
	bytes, files int64
}

// Call is an invocation that an undo record's Tx completed.
type Call struct {
	ID    fs.InvocationID
	Event fs.Event // its Step only says whether another has followed; see continued
}

// continued reports whether the call has asked for a further step. The last step stands for them
// all: only it is found by its ID, and only its event is queued again.
func (c *Call) continued() bool { return c.Event.Step != 0 }

// Input is a file that a call read.
type Input struct {
	Ino         fs.Ino
	DataVersion fs.Version
}

// StepKind says what a Step did.
type StepKind uint8

// The kinds of step.
const (
	StepAdd     StepKind = iota // Path was created or linked
	StepRemove                  // Path was removed or replaced
	StepMove                    // OldPath was renamed to Path
	StepSwap                    // OldPath and Path were exchanged
	StepSwapped                 // follows StepSwap, and describes the other inode
)

// Step is a change to a name.
type Step struct {
	Kind          StepKind
	Ino           fs.Ino
	Type          uint32 // the inode's S_IFMT bits
	Path, OldPath string // at the time of the step

	dir, oldDir fs.Ino // of Path and OldPath
	quota       limits // of a directory that was removed; from format 5 on
	named       birth  // of the name that it took away; see undo_names.go
}

func (s *Step) at() nameIn   { return nameIn{s.dir, lastName(s.Path)} }
func (s *Step) from() nameIn { return nameIn{s.oldDir, lastName(s.OldPath)} }

func lastName(path string) string { return path[strings.LastIndexByte(path, '/')+1:] }

// File is an inode in an undo record.
type File struct {
	Ino     fs.Ino
	Type    uint32 // its S_IFMT bits
	Path    string // after the Tx or, if it has no name left, before; empty if it had none either
	Existed bool   // it had a name before the Tx
	Exists  bool   // it had one afterwards
	Edited  bool   // the Tx created it, or changed its content or attributes
	// Before is the inode in the past that shows the file as it was before the Tx, or 0. For a
	// directory, it is set only if that was removed or taken out, and is its folder in the trash.
	Before fs.Ino

	edited fs.TxNum // its inodeHistory.Edited after the Tx
	from   fs.TxNum // the StepRecord that holds it in this record's stead, noHold, or 0
}

func (f *File) pinned() bool { return f.Existed && f.from == 0 }

// IsSnapshot reports whether the hold is a snapshot, and not an undo record.
func (h *Hold) IsSnapshot() bool { return h.Kind == NamedSnapshot || h.Kind == AutomaticSnapshot }

// IsDeletion reports whether the hold is of a program that did nothing but remove names, or the
// object of a directory, or take files out of a domain.
func (h *Hold) IsDeletion() bool {
	return h.deletedOnlyObject() || h.onlyTookOut() || h.Kind == RemovalRecord && len(h.Steps) > 0 &&
		!slices.ContainsFunc(h.Steps, func(s Step) bool { return s.Kind != StepRemove })
}

// Paths returns every path that an undo record's Tx changed, sorted. What was only taken out counts
// as deleted at its former path.
func (h *Hold) Paths() []string {
	if h.onlyTookOut() {
		return []string{h.Steps[0].OldPath}
	}

	var list []string
	for i := range h.Steps {
		list = append(list, h.Steps[i].Path, h.Steps[i].OldPath)
	}
	for i := range h.Files {
		if h.Files[i].Edited {
			list = append(list, h.Files[i].Path)
		}
	}
	slices.Sort(list)
	return slices.DeleteFunc(slices.Compact(list), func(p string) bool { return p == "" })
}

func appendList[T any](b []byte, list []T, encode func([]byte, *T) []byte) []byte {
	b = fs.AppendUint(b, uint(len(list)))
	for i := range list {
		before := len(b)
		b = fs.AppendRecord(b, func(b []byte) []byte { return encode(b, &list[i]) })
		if size := len(b) - before; cap(b)-len(b) < 2*size { // guess the rest, instead of growing often
			b = slices.Grow(b, min((len(list)-i)*size*9/8, 8*len(b)))
		}
	}
	return b
}

func decodeList[T any](d *fs.Decoder, decode func(*fs.Decoder) T) (list []T) {
	n := d.Count()
	list = slices.Grow(list, n) // growing step by step would take five times the memory
	for range n {
		r := d.Record()
		list = append(list, decode(&r))
		join(d, &r)
	}
	return list
}

func (h *Hold) append(b []byte) []byte {
	return fs.AppendRecord(b, func(b []byte) []byte {
		b = fs.AppendUint(fs.AppendInt(fs.AppendUint(fs.AppendUint(b, h.Num), h.Kind), h.Time), h.UID)
		b = fs.AppendUint(fs.AppendBytes(fs.AppendUint(b, h.UndoneBy), h.Name), h.Root)
		b = fs.AppendUint(fs.AppendBytes(fs.AppendBytes(b, h.Trigger), h.Version), h.Undoes)
		b = appendList(b, h.Calls, func(b []byte, c *Call) []byte { return c.Event.Append(fs.AppendUint(b, c.ID)) })
		b = appendList(b, h.Inputs, func(b []byte, in *Input) []byte {
			return fs.AppendUint(fs.AppendUint(b, in.Ino), in.DataVersion)
		})
		b = appendList(b, h.Steps, func(b []byte, s *Step) []byte {
			b = fs.AppendUint(fs.AppendUint(fs.AppendUint(b, s.Kind), s.Ino), s.Type)
			b = fs.AppendUint(fs.AppendUint(fs.AppendBytes(fs.AppendBytes(b, s.Path), s.OldPath), s.dir), s.oldDir)
			if s.quota.set {
				b = fs.AppendInt(fs.AppendInt(fs.AppendBool(b, true), s.quota.bytes), s.quota.files)
			}
			return b
		})
		b = appendList(b, h.Files, func(b []byte, f *File) []byte {
			b = fs.AppendBytes(fs.AppendUint(fs.AppendUint(b, f.Ino), f.Type), f.Path)
			b = fs.AppendBool(fs.AppendBool(fs.AppendBool(b, f.Existed), f.Exists), f.Edited)
			return fs.AppendUint(fs.AppendUint(fs.AppendUint(b, f.Before), f.edited), f.from)
		})
		extended := h.Actor != 0 || len(h.Woke) > 0 || len(h.times) > 0 || h.Letters != 0
		if h.Requeued || extended {
			b = fs.AppendBool(b, h.Requeued)
		}
		if !extended {
			return b
		}
		b = appendList(fs.AppendUint(b, h.Actor), h.Woke, func(b []byte, w *Woken) []byte {
			return fs.AppendUint(fs.AppendBytes(b, w.Trigger), w.Events)
		})
		b = appendList(b, h.times, func(b []byte, x *folderTime) []byte {
			return fs.AppendInt(fs.AppendInt(fs.AppendUint(b, x.dir), x.before), x.after)
		})
		if h.Letters != 0 {
			b = fs.AppendUint(b, h.Letters)
		}
		return b
	})
}

func (h *Hold) decode(d *fs.Decoder) {
	r := d.Record()
	*h = Hold{
		Num: fs.TxNum(r.Uint()), Kind: HoldKind(r.Uint()), Time: r.Int(), UID: r.Uint32(),
		UndoneBy: fs.TxNum(r.Uint()), Name: r.String(), Root: fs.Ino(r.Uint()),
		Trigger: r.String(), Version: r.String(), Undoes: fs.TxNum(r.Uint()),
	}
	h.Calls = decodeList(&r, func(d *fs.Decoder) Call {
		c := Call{ID: fs.InvocationID(d.Uint())}
		c.Event.Decode(d)
		return c
	})
	h.Inputs = decodeList(&r, func(d *fs.Decoder) Input { return Input{fs.Ino(d.Uint()), fs.Version(d.Uint())} })
	h.Steps = decodeList(&r, func(d *fs.Decoder) Step {
		return Step{
			StepKind(d.Uint()), fs.Ino(d.Uint()), d.Uint32(), d.String(), d.String(), fs.Ino(d.Uint()), fs.Ino(d.Uint()),
			limits{d.Bool(), d.Int(), d.Int()}, birth{},
		}
	})
	h.Files = decodeList(&r, func(d *fs.Decoder) File {
		return File{
			fs.Ino(d.Uint()), d.Uint32(), d.String(), d.Bool(), d.Bool(), d.Bool(),
			fs.Ino(d.Uint()), fs.TxNum(d.Uint()), fs.TxNum(d.Uint()),
		}
	})
	h.Requeued, h.Actor = r.Bool(), r.Uint()
	h.Woke = decodeList(&r, func(d *fs.Decoder) Woken { return Woken{d.String(), d.Uint()} })
	h.times = decodeList(&r, func(d *fs.Decoder) folderTime { return folderTime{fs.Ino(d.Uint()), d.Int(), d.Int()} })
	h.Letters = fs.InvocationID(r.Uint())
	join(d, &r)
	h.decodeTrailer(d)
}

// pin says that a hold sees an inode. The pins are the index from inodes to holds.
type pin struct {
	ino  fs.Ino
	hold fs.TxNum
	time int64
	show fs.Ino // the inode in the past, or a snapshot's root; 0 for a directory that was not removed
}

// The inodes of the pins of snapshots, which see every inode.
const (
	allAutomatic fs.Ino = 0
	allNamed     fs.Ino = math.MaxUint64
)

func keyPin(ino fs.Ino, hold fs.TxNum) []byte {
	return binary.BigEndian.AppendUint64(key1(make([]byte, 0, 17), tagPin, ino), uint64(hold))
}

func (p *pin) decode(d *fs.Decoder) { p.time, p.show = d.Int(), fs.Ino(d.Uint()) }

func (h *Hold) pins() (list []pin) {
	switch h.Kind {
	case NamedSnapshot:
		return []pin{{allNamed, h.Num, h.Time, h.Root}}
	case AutomaticSnapshot:
		return []pin{{allAutomatic, h.Num, h.Time, h.Root}}
	}
	for i := range h.Files {
		if f := &h.Files[i]; f.pinned() {
			list = append(doubled(list), pin{f.Ino, h.Num, h.Time, f.Before})
		}
	}
	return list
}

// eachPin calls fn for an inode's pins in (after, upTo], newest first.
func eachPin(r kv.Reader, ino fs.Ino, after, upTo fs.TxNum, fn func(pin) (more bool)) error {
	return scan(r, keyPin(ino, after+1), append(keyPin(ino, upTo), 0), true, func(k, v []byte) (bool, error) {
		p := pin{ino: ino, hold: fs.TxNum(number(k[8:]))}
		err := parse(k, v, p.decode)
		return err == nil && fn(p), err
	})
}

// newestPin returns an inode's newest pin in (after, upTo], or one with hold 0.
func newestPin(r kv.Reader, ino fs.Ino, after, upTo fs.TxNum) (found pin, err error) {
	err = eachPin(r, ino, after, upTo, func(p pin) bool { found = p; return false })
	return found, err
}

func getPin(r kv.Reader, ino fs.Ino, hold fs.TxNum) (p pin, ok bool, err error) {
	p = pin{ino: ino, hold: hold}
	ok, err = load(r, keyPin(ino, hold), p.decode)
	return p, ok, err
}

// holder returns the ino and hold of a pin that sees a before-image, or hold 0. It prefers a named
// snapshot. No pin of the image's inode is newer than pinned. The counters and the inode know their
// newest holds, so it rarely needs a search.
func holder(r kv.Reader, h *History, m *image, pinned fs.TxNum) (pin, error) {
	if m.key[0] == tagEntry || m.key[0] == tagBack {
		pinned = 0 // undo records have their steps instead
	}
	ino := fs.Ino(number(m.key))
	for _, p := range [...]pin{{ino: allNamed, hold: h.Named}, {ino: ino, hold: pinned}, {ino: allAutomatic, hold: h.Automatic}} {
		if p.hold <= m.born || m.died <= m.born {
			continue
		}
		if p.hold <= m.died {
			if p.ino != ino {
				return p, nil
			}
			if ok, err := exists(r, keyPin(ino, pinned)); ok || err != nil {
				return p, err
			}
		}
		if p, err := newestPin(r, p.ino, m.born, m.died); p.hold != 0 || err != nil {
			return p, err
		}
	}
	return pin{}, nil
}

// inodeShowing returns an inode in the past that has the extents of ino which lived in (born,
// died], or 0 if they only wait for Trim or Purge.
func inodeShowing(r kv.Reader, ino fs.Ino, born, died fs.TxNum) (fs.Ino, error) {
	for _, of := range [...]fs.Ino{allNamed, allAutomatic, ino} {
		switch p, err := newestPin(r, of, born, died); {
		case err != nil:
			return 0, err
		case p.hold != 0 && of == ino:
			return p.show, nil
		case p.hold != 0:
			return p.show&^maxIno | ino, nil
		}
	}
	return 0, nil
}

func (t *txn) setHistory(op *fs.SetHistory) error {
	h := &t.c.History
	switch {
	case op.Mode == fs.HistoryNever || op.Mode > fs.HistoryPaused || op.MinAge < 0:
		return invalid("mode %d with a minimum age of %d ns", op.Mode, op.MinAge)
	case op != t.tx.Ops[len(t.tx.Ops)-1] || len(t.inodes.list) > 0:
		return invalid("the mode must be set last, in a Tx that changes no file")
	case op.From == fs.HistoryNever:
		h.MinAge = op.MinAge
	case op.From != h.Mode:
		return fs.Errorf("", fs.KindConflict, "", "the mode of history has changed")
	}
	if h.Mode == fs.HistoryNever {
		h.TxNum, h.Changed, h.items = 1, 1, uint64(fs.TrashIno&maxIno)
	}
	h.Mode, t.eff.History = op.Mode, true
	return nil
}

func (t *txn) needHistory() error {
	switch {
	case t.c.History.Mode == fs.HistoryNever:
		return fs.Errorf("", fs.KindUnsupported, "", "this file system keeps no history; start it with `wakefs history on`")
	case t.num == 0:
		return fs.KindReadOnly // a function
	}
	return nil
}

// SnapshotTime is the layout of an automatic snapshot's name, which is its time in UTC.
const SnapshotTime = "2006-01-02_15.04.05"

// A snapshot's slot is the partition of its inodes.
const (
	firstSlot = 0x4000
	slotCount = 0x3ff0
)

// slot is the record of a slot.
type slot struct {
	at   fs.TxNum
	name string
}

func (s *slot) decode(d *fs.Decoder) { s.at, s.name = fs.TxNum(d.Uint()), d.String() }

func keySlot(ino fs.Ino) []byte { return key1(nil, tagSlot, uint64(ino.Partition())) }

// snapshotRoot returns the root directory of the snapshot with a name, or KindNotFound.
func snapshotRoot(r kv.Reader, name string) (root fs.Ino, err error) {
	ok, err := load(r, keyString(nil, tagSnapshot, name), func(d *fs.Decoder) { root = fs.Ino(d.Uint())<<48 | fs.RootIno })
	if err == nil && !ok {
		err = fs.KindNotFound
	}
	return root, err
}

func (t *txn) snapshot(op *fs.Snapshot, r *fs.OpResult) (err error) {
	if err := t.needHistory(); err != nil {
		return err
	}
	if len(t.tx.Ops) != 1 {
		return invalid("a snapshot must be alone in its Tx")
	}
	h := Hold{Num: t.num, Kind: NamedSnapshot, Time: t.tx.Time, UID: t.tx.Cred.UID, Name: op.Name}
	if op.Name == "" {
		h.Kind, h.Name = AutomaticSnapshot, time.Unix(0, h.Time).UTC().Format(SnapshotTime)
	} else if err := checkName(op.Name); err != nil {
		return err
	}
	for base, i := h.Name, 2; ; i++ {
		_, err := snapshotRoot(t.v, h.Name)
		if err == fs.KindNotFound && h.Name != fs.TrashName {
			break
		} else if err != nil && err != fs.KindNotFound {
			return err
		} else if op.Name != "" {
			return fs.E("", fs.KindExists, op.Name, nil)
		}
		h.Name = fmt.Sprintf("%s.%d", base, i)
	}
	if h.Root, err = t.freeSlot(); err != nil {
		return err
	}
	t.v.Set(keySlot(h.Root), fs.AppendBytes(fs.AppendUint(nil, h.Num), h.Name))
	t.v.Set(keyString(nil, tagSnapshot, h.Name), fs.AppendUint(nil, h.Root.Partition()))
	t.addHold(&h)
	if h.Kind == NamedSnapshot {
		t.c.History.Named = h.Num
	} else {
		t.c.History.Automatic = h.Num
	}
	p, err := findPast(t.v, h.Root)
	r.ID, r.Attr = uint64(h.Num), p.attr
	return err
}

// freeSlot returns the root directory in the next free slot. Slots are given out in turn, so that
// an inode number that a kernel may remember is not reused for a long time.
func (t *txn) freeSlot() (fs.Ino, error) {
	for range slotCount {
		t.c.History.slots++
		root := fs.Ino(firstSlot+t.c.History.slots%slotCount)<<48 | fs.RootIno
		if taken, err := exists(t.v, keySlot(root)); !taken {
			return root, err
		}
	}
	return 0, fs.Errorf("", fs.KindNoSpace, "", "there are %d snapshots; delete some", slotCount)
}

// addHold stores the hold of this Tx.
func (t *txn) addHold(h *Hold) {
	t.c.History.TxNum = t.num
	t.putHold(h, 1)
	for _, p := range h.pins() {
		t.v.Set(keyPin(p.ino, p.hold), fs.AppendUint(fs.AppendInt(t.buf[:0], p.time), p.show))
	}
	for i := range h.Calls {
		if !h.Calls[i].continued() {
			t.v.Set(key1(nil, tagCall, h.Calls[i].ID), fs.AppendUint(t.buf[:0], h.Num))
		}
	}
}

// putHold writes a hold's own record and counts it in or, if sign is -1, deletes it and counts it
// out.
func (t *txn) putHold(h *Hold, sign int) {
	key := key1(nil, tagHold, h.Num)
	t.buf = h.append(t.buf[:0])
	counted := len(t.buf)
	if sign > 0 {
		t.buf = h.appendTrailer(t.buf)
		t.v.Set(key, t.buf)
	} else {
		t.v.Delete(key)
	}
	if !h.IsSnapshot() {
		t.c.History.Records += uint64(sign)
		t.c.History.RecordBytes += uint64(sign * counted)
	}
}

func (t *txn) releaseHold(num fs.TxNum) error {
	h, err := getHold(t.v, num)
	if err != nil {
		return err
	}
	if err := t.needHistory(); err != nil {
		return err
	}
	c, pins := &t.c.History, h.pins()
	c.TxNum, t.eff.History = t.num, true // the number is the version of fs.PastIno
	t.putHold(&h, -1)
	for i := range h.Calls {
		if !h.Calls[i].continued() {
			t.v.Delete(key1(nil, tagCall, h.Calls[i].ID))
		}
	}
	if len(pins) > 0 {
		t.v.Set(key1(nil, tagReleased, num), nil)
	}
	for _, p := range pins {
		t.v.Delete(keyPin(p.ino, num))
		if !h.IsSnapshot() && p.show != 0 {
			if err := t.removeFromTrash(p.show, num); err != nil {
				return err
			}
		}
	}
	if !h.IsSnapshot() {
		return nil
	}
	t.v.Delete(keySlot(h.Root))
	t.v.Delete(keyString(nil, tagSnapshot, h.Name))
	newest, err := newestPin(t.v, pins[0].ino, 0, math.MaxUint64)
	if h.Kind == NamedSnapshot {
		c.Named = newest.hold
	} else {
		c.Automatic = newest.hold
	}
	return err
}

// mkdirPast takes a snapshot.
func (t *txn) mkdirPast(op *fs.Create, r *fs.OpResult) error {
	if op.Mode&fs.ModeType != fs.ModeDir || op.Name == "" {
		return fs.KindReadOnly
	}
	if err := t.mayAdmin(); err != nil {
		return err
	}
	return t.snapshot(&fs.Snapshot{Name: op.Name}, r)
}

// rmdirPast deletes a snapshot.
func (t *txn) rmdirPast(op *fs.Unlink, r *fs.OpResult) error {
	if op.Name == fs.TrashName {
		return fs.KindReadOnly
	}
	root, err := snapshotRoot(t.v, op.Name)
	if err = orElse(err, t.mayAdmin()); err != nil {
		return err
	}
	if !op.Dir {
		return fs.KindIsDir
	}
	p, err := findPast(t.v, root)
	if err != nil {
		return err
	}
	r.Attr, r.Attr.Nlink = p.attr, 0
	return t.releaseHold(p.at)
}

func getHold(r kv.Reader, num fs.TxNum) (h Hold, err error) {
	ok, err := load(r, key1(nil, tagHold, num), h.decode)
	if err == nil && !ok {
		err = fs.KindNotFound
	}
	return h, err
}

// GetHold returns a snapshot or an undo record, or KindNotFound.
func GetHold(r kv.Reader, num fs.TxNum) (Hold, error) {
	h, err := getHold(r, num)
	return h, wrapErr("history", "", err)
}

// EachHold calls fn for the holds with numbers in [from, to], until fn returns false. fn may retain
// the hold.
func EachHold(r kv.Reader, from, to fs.TxNum, newestFirst bool, fn func(*Hold) (more bool)) error {
	lo, hi := key1(nil, tagHold, from), append(key1(nil, tagHold, to), 0)
	return wrapErr("history", "", scan(r, lo, hi, newestFirst, func(k, v []byte) (bool, error) {
		h := new(Hold)
		err := parse(k, v, h.decode)
		return err == nil && fn(h), err
	}))
}

// Snapshots returns all snapshots, oldest first.
func Snapshots(r kv.Reader) ([]Hold, error) { return snapshots(r, allNamed, allAutomatic) }

// AutomaticSnapshots returns the snapshots without a name of their own, oldest first.
func AutomaticSnapshots(r kv.Reader) ([]Hold, error) { return snapshots(r, allAutomatic) }

func snapshots(r kv.Reader, kinds ...fs.Ino) (_ []Hold, err error) {
	var nums []fs.TxNum
	for _, kind := range kinds {
		err = orElse(err, eachPin(r, kind, 0, math.MaxUint64, func(p pin) bool { nums = append(nums, p.hold); return true }))
	}
	slices.Sort(nums)
	list := make([]Hold, len(nums))
	for i := 0; i < len(nums) && err == nil; i++ {
		list[i], err = getHold(r, nums[i])
	}
	return list, wrapErr("snapshots", "", err)
}

// RecordOfCall returns the undo record of an invocation. KindNotFound if it changed nothing, or its
// record has been released.
func RecordOfCall(r kv.Reader, id fs.InvocationID) (Hold, error) {
	var num fs.TxNum
	if _, err := load(r, key1(nil, tagCall, id), func(d *fs.Decoder) { num = fs.TxNum(d.Uint()) }); err != nil {
		return Hold{}, wrapErr("history", "", err)
	}
	return GetHold(r, num)
}

// Kept is a former state of a file that an undo record holds.
type Kept struct {
	Record fs.TxNum // of the Tx that ended this state
	Ino    fs.Ino   // the inode in the past that shows it
}

// KeptOf returns the newest limit former states of an inode, newest first.
func KeptOf(r kv.Reader, ino fs.Ino, limit int) (list []Kept, err error) {
	err = eachPin(r, ino, 0, math.MaxUint64, func(p pin) bool {
		if p.show != 0 && len(list) < limit {
			list = append(list, Kept{p.hold, p.show})
		}
		return len(list) < limit
	})
	return list, wrapErr("history", "", err)
}

// Released returns up to limit holds with numbers greater than after that wait for Trim.
func Released(r kv.Reader, after fs.TxNum, limit int) (list []fs.TxNum, err error) {
	err = eachNumber(r, tagReleased, uint64(after), limit, func(k, _ []byte) error {
		list = append(list, fs.TxNum(number(k)))
		return nil
	})
	return list, wrapErr("history", "", err)
}
