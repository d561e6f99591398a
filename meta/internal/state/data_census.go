package state

import (
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

// census holds rows, or differences of rows, ordered by group and mask. Differences wrap around.
type census []fs.CensusRow

// totals returns the fields of a row that are sums, in the order in which they are stored.
func totals(r *fs.CensusRow) [9]*uint64 {
	return [...]*uint64{
		&r.Stripes, &r.Bytes, &r.Garbage, &r.History, &r.Snapshots, &r.Sparse, &r.Shared,
		&r.OffsiteStripes, &r.OffsiteBytes,
	}
}

func isEmptyRow(r *fs.CensusRow) bool { return *r == fs.CensusRow{PG: r.PG, Missing: r.Missing} }

// rowOf returns the census of one live stripe.
func rowOf(s *fs.Stripe) fs.CensusRow {
	unused := func(used int64) uint64 { return uint64(max(int64(s.Len)-used, 0)) }
	row := fs.CensusRow{PG: s.PG, Missing: s.Missing, Stripes: 1, Bytes: uint64(s.Len), Garbage: unused(s.Live)}
	row.History = unused(s.Live-s.Reclaimable) - row.Garbage
	row.Snapshots = unused(s.Live-s.Past) - row.History - row.Garbage
	if s.MostlyDead() {
		row.Sparse = row.Garbage
	}
	if s.MayOverlap() {
		row.Shared = 1
	}
	if s.Offsite.Usable() {
		row.OffsiteStripes, row.OffsiteBytes = 1, row.Bytes
	}
	return row
}

// count counts a stripe in or, if sign is -1, out. A dead one counts for nothing.
func (c *census) count(s *fs.Stripe, sign int64) {
	if s.Live > 0 {
		c.add(rowOf(s), sign)
	}
}

func (c *census) add(row fs.CensusRow, sign int64) {
	i, found := slices.BinarySearchFunc(*c, row, func(a, b fs.CensusRow) int {
		return cmp.Or(cmp.Compare(a.PG, b.PG), cmp.Compare(a.Missing, b.Missing))
	})
	if !found {
		*c = slices.Insert(*c, i, fs.CensusRow{PG: row.PG, Missing: row.Missing})
	}
	addRow(&(*c)[i], &row, sign)
}

func addRow(sum, row *fs.CensusRow, sign int64) {
	terms := totals(row)
	for i, n := range totals(sum) {
		*n += uint64(sign) * *terms[i]
	}
}

func keyCensus(b []byte, r *fs.CensusRow) []byte {
	return binary.BigEndian.AppendUint64(key1(b, tagCensus, r.PG), uint64(r.Missing))
}

// totalsOf returns the decoder of a row's stored value.
func totalsOf(r *fs.CensusRow) func(*fs.Decoder) {
	return func(d *fs.Decoder) {
		for _, n := range totals(r) {
			*n = d.Uint()
		}
	}
}

// addToCensus adds differences to the stored rows.
func (t *txn) addToCensus(changes census) error {
	for i := range changes {
		change := &changes[i]
		if isEmptyRow(change) {
			continue
		}
		row := fs.CensusRow{PG: change.PG, Missing: change.Missing}
		t.key = keyCensus(t.key[:0], &row)
		if _, err := load(t.v, t.key, totalsOf(&row)); err != nil {
			return err
		}
		addRow(&row, change, 1)
		if isEmptyRow(&row) {
			t.v.Delete(t.key)
			continue
		}
		t.buf = t.buf[:0]
		for _, n := range totals(&row) {
			t.buf = fs.AppendUint(t.buf, *n)
		}
		if row.OffsiteStripes|row.OffsiteBytes == 0 {
			t.buf = t.buf[:len(t.buf)-2] // missing fields read as zero
		}
		t.v.Set(t.key, t.buf)
	}
	return nil
}

// rowAt returns the empty row that is stored under a key.
func rowAt(k []byte) fs.CensusRow {
	return fs.CensusRow{PG: fs.PGID(number(k)), Missing: uint32(number(k[min(len(k), 8):]))}
}

// Census returns the stored census, ordered by group and mask. Errors: KindUnavailable if the
// state has stripes and has not been raised, as on the follower of an earlier release.
func Census(r kv.Reader) (rows []fs.CensusRow, err error) {
	c, err := GetCounters(r)
	if err != nil {
		return nil, err
	}
	if !c.Indexed() && c.Stripes > 0 {
		return nil, fs.Errorf("census", fs.KindUnavailable, "",
			"the metadata has an earlier format; upgrade the node that leads, and try again")
	}
	err = scan(r, []byte{tagCensus}, tagEnd(tagCensus), false, func(k, v []byte) (bool, error) {
		row := rowAt(k)
		err := parse(k, v, totalsOf(&row))
		rows = append(rows, row)
		return true, err
	})
	return rows, wrapErr("census", "", err)
}

// SumCensus returns the totals of all rows.
func SumCensus(rows []fs.CensusRow) (sum fs.CensusRow) {
	for i := range rows {
		addRow(&sum, &rows[i], 1)
	}
	return sum
}
