package usage

import (
	"cmp"
	"context"
	"fmt"
	"hash/fnv"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/wake"
)

// An hour's totals are divided among notes by their folder, so that one busy folder rewrites few
// rows. A note that has maxNote bytes takes no further folder: that use counts as without one.
const (
	notesPerHour = 8
	maxNote      = 64 << 10
)

// keptHours is how long totals are kept.
const keptHours = 31 * 24

const (
	foldersNote = "usage/folders" // that functions ask about, each ending in a zero byte
	oldestNote  = "usage/oldest"  // the first hour that may have totals
)

// A slot names one note of totals. Hours are counted from 1970.
type slot struct {
	hour int64
	part uint32
}

func hourOf(ns int64) int64 { return ns / int64(time.Hour) }

func slotOf(hour int64, folder string) slot {
	h := fnv.New32a()
	h.Write([]byte(folder))
	return slot{hour, h.Sum32() % notesPerHour}
}

func (s slot) note() string { return fmt.Sprintf("usage/%d/%d", s.hour, s.part) }

// An account is what one row of totals is for.
type account struct {
	owner           uint32
	folder, service string
}

func accountOf(u *wake.Usage) account { return account{u.Owner, u.Folder, u.Service} }

// A tally holds usage by account.
type tally map[account]wake.Usage

func (t tally) add(u wake.Usage) {
	sum := t[accountOf(&u)]
	u.Requests += sum.Requests
	u.Received += sum.Received
	u.Sent += sum.Sent
	u.Written += sum.Written
	u.CPU += sum.CPU
	u.Files += sum.Files
	u.Stored += sum.Stored
	t[accountOf(&u)] = u
}

func (t tally) sorted() []wake.Usage {
	list := make([]wake.Usage, 0, len(t))
	for _, u := range t {
		list = append(list, u)
	}
	slices.SortFunc(list, func(a, b wake.Usage) int {
		return cmp.Or(cmp.Compare(a.Owner, b.Owner), cmp.Compare(a.Folder, b.Folder), cmp.Compare(a.Service, b.Service))
	})
	return list
}

// totals is the content of a note.
type totals struct {
	// added has the last batch of each Meter, by which it finds out whether a Tx has committed.
	added map[uint64]uint64
	rows  tally
}

func (t *totals) encode() []byte {
	b := fs.AppendUint(nil, uint(len(t.added)))
	for meter, batch := range t.added {
		b = fs.AppendUint(fs.AppendUint(b, meter), batch)
	}

	b = fs.AppendUint(b, uint(len(t.rows)))
	for _, u := range t.rows.sorted() {
		b = fs.AppendRecord(b, func(b []byte) []byte {
			b = fs.AppendBytes(fs.AppendBytes(fs.AppendUint(b, u.Owner), u.Folder), u.Service)
			for _, n := range []int64{u.Requests, u.Received, u.Sent, u.Written, int64(u.CPU)} {
				b = fs.AppendInt(b, n)
			}
			return b
		})
	}
	return b
}

func decodeTotals(note []byte) (totals, error) {
	t := totals{added: make(map[uint64]uint64), rows: make(tally)}
	if len(note) == 0 {
		return t, nil
	}

	d := fs.Decoder{B: note}
	for range d.Count() {
		meter := d.Uint()
		t.added[meter] = d.Uint()
	}
	for range d.Count() {
		r := d.Record()
		t.rows.add(wake.Usage{
			Owner: r.Uint32(), Folder: r.String(), Service: r.String(),
			Requests: r.Int(), Received: r.Int(), Sent: r.Int(), Written: r.Int(), CPU: time.Duration(r.Int()),
		})
		d.Err = cmp.Or(d.Err, r.Err)
	}
	return t, d.Err
}

// topFolder returns the folder directly below root that is dir or contains it, or else root. dir
// must be within root.
func topFolder(root, dir string) string {
	if dir == root {
		return root
	}
	start := len(strings.TrimSuffix(root, "/")) + 1
	name, _, _ := strings.Cut(dir[start:], "/")
	return dir[:start+len(name)]
}

// OfHour returns what was used below root in the hour that contains at. What has no folder counts
// for root.
func OfHour(ctx context.Context, m fs.Meta, root string, at time.Time) ([]wake.Usage, error) {
	all := make(tally)
	for part := range uint32(notesPerHour) {
		note, err := m.Note(ctx, slot{hourOf(at.UnixNano()), part}.note())
		if err != nil {
			return nil, err
		}
		t, err := decodeTotals(note)
		if err != nil {
			return nil, err
		}

		for _, u := range t.rows {
			u.Folder = cmp.Or(u.Folder, root)
			if script.Within(u.Folder, root) {
				u.Folder = topFolder(root, u.Folder)
				all.add(u)
			}
		}
	}
	return all.sorted(), nil
}

// expire deletes the totals of up to two days that are older than keptHours.
func expire(ctx context.Context, m fs.Meta, now int64) error {
	stored, err := m.Note(ctx, oldestNote)
	if err != nil {
		return err
	}
	oldest, invalid := strconv.ParseInt(string(stored), 10, 64)
	if invalid != nil { // there are no totals yet
		oldest = hourOf(now)
	}

	tx := &fs.Tx{Time: now}
	for end := min(oldest+48, hourOf(now)-keptHours); oldest < end; oldest++ {
		for part := range uint32(notesPerHour) {
			name := slot{oldest, part}.note()
			note, err := m.Note(ctx, name)
			if err != nil {
				return err
			}
			tx.Ops = append(tx.Ops, &fs.PutNote{Name: name, Old: note})
		}
	}

	tx.Ops = append(tx.Ops, &fs.PutNote{Name: oldestNote, Value: strconv.AppendInt(nil, oldest, 10), Old: stored})
	_, err = m.Propose(ctx, tx, fs.Committed)
	if fs.KindOf(err) == fs.KindConflict { // another node was first
		return nil
	}
	return err
}
