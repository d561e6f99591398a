package undo

import (
	"cmp"
	"encoding/binary"
	"slices"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
	"github.com/wakefs/wakefs/meta/internal/state"
)

// An owedFile is one that the undone version has left without results. The index has each under
// owedKey until it is queued.
type owedFile struct {
	arrival fs.Event
	content fs.Version // its DataVersion
	call    fs.InvocationID

	isOutside    bool // of the rules
	isSuperseded bool
	isQueued     bool // under this or another name
}

const owedPrefix = 'o'

// owedKey is the same for the names of a file that one call has handled together.
func owedKey(ino fs.Ino, call fs.InvocationID) []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64([]byte{owedPrefix}, uint64(call)), uint64(ino))
}

func (f *owedFile) append(b []byte) []byte {
	b = fs.AppendUint(fs.AppendUint(f.arrival.Append(b), f.content), f.call)
	return fs.AppendBool(fs.AppendBool(fs.AppendBool(b, f.isOutside), f.isSuperseded), f.isQueued)
}

func decodeOwed(value []byte) (f owedFile) {
	d := fs.Decoder{B: value}
	f.arrival.Decode(&d)
	f.content, f.call = fs.Version(d.Uint()), fs.InvocationID(d.Uint())
	f.isOutside, f.isSuperseded, f.isQueued = d.Bool(), d.Bool(), d.Bool()
	return f
}

// findOwed enters the owed files in the index.
func (x *repeater) findOwed() error {
	if !x.q.Again {
		return nil
	}
	versions := x.callers.IDsOf(x.q.Trigger, cmp.Or(x.Version, x.q.Version))

	return x.inputs.Each(func(o *fs.Outcome) error {
		isOfVersion := func(id string) bool {
			n := min(len(id), len(o.Version))
			return n > 0 && id[:n] == o.Version[:n]
		}
		wasIdle := o.WroteNothing && (o.State == fs.FileDone || o.State == fs.FileRejected)
		isQueued := o.State == fs.FileWaiting && o.Event != nil
		isRecent := o.Time+int64(time.Second) > x.q.Since // Time is in whole seconds
		if !(o.Cause == fs.CauseUndone || wasIdle || isQueued) || !isRecent || !slices.ContainsFunc(versions, isOfVersion) {
			return x.ctx.Err()
		}

		key := owedKey(o.Attr.Ino, o.Call)
		other, found, err := x.index.Get(key)
		if found && !isQueued && (o.Outside || !decodeOwed(other).isOutside) {
			return err
		}

		a := &o.Attr
		f := owedFile{content: a.DataVersion, call: o.Call, isOutside: o.Outside, isSuperseded: o.Superseded, isQueued: isQueued}
		f.arrival = fs.Event{
			Type: fs.EventArrive, Path: o.Path, Ino: a.Ino, Mode: a.Mode, Version: a.Version, Size: a.Size, UID: a.UID, GID: a.GID,
			Pass: fs.PassOfOne, Selector: fs.ByRule,
		}
		x.index.Set(key, f.append(nil))
		return err
	})
}

// queueFileOf queues the file of an invocation, if it is owed for that. The event is the former
// one as far as that is still true.
func (x *repeater) queueFileOf(c *state.Call) error {
	key := owedKey(c.Event.Ino, c.ID)
	value, found, err := x.index.Get(key)
	if !found {
		return err
	}
	f := decodeOwed(value)
	x.index.Delete(key)

	e, former := &f.arrival, &c.Event
	e.Pass, e.Selector = former.Pass, former.Selector
	if a, err := state.Resolve(x.now, former.Path); unlessMissing(err) != nil {
		return err
	} else if a.Ino == e.Ino && !x.undone[causeOf(former)] && selectsAt(x.q.Rules, x.q.Trigger, *former, former.Path) {
		e.Path, e.OldPath, e.Chain = former.Path, former.OldPath, former.Chain
	}
	f.isOutside = f.isOutside && !e.IsNamed()
	return x.queueFile(&f)
}

// queueRemaining queues the owed files that no record has named, in the order of their calls.
func (x *repeater) queueRemaining() (failed error) {
	err := x.index.Scan([]byte{owedPrefix}, kv.PrefixEnd([]byte{owedPrefix}), false, func(_, value []byte) bool {
		f := decodeOwed(value)
		failed = cmp.Or(x.queueFile(&f), x.ctx.Err(), x.report(*x.p, nil))
		return failed == nil
	})
	return cmp.Or(err, failed)
}

// queueFile queues a file, unless it has got another content or call since it was found.
func (x *repeater) queueFile(f *owedFile) error {
	switch {
	case f.isQueued, f.isOutside:
		return nil
	case f.isSuperseded:
		x.noteRerun(f.arrival.Path, SkippedSuperseded)
		return nil
	}

	op := fs.Enqueue{Trigger: x.q.Trigger, Event: state.Repeated(f.arrival, x.asJobs()), UnlessFrom: f.call + 1}
	op.Event.Time = x.target.Stage().Now
	var unchanged []fs.Pre
	if !op.Event.IsFolderArrival() {
		unchanged = append(unchanged, fs.Pre{Kind: fs.PreData, Ino: op.Event.Ino, Version: f.content})
	}

	res, err := x.target.Propose(&op, unchanged...)
	if fs.KindOf(err) == fs.KindConflict {
		return nil
	}
	if res.ID != 0 {
		x.noteQueued(1, fs.InvocationID(res.ID))
		x.noteRerun(op.Event.Path, "")
	}
	return err
}
