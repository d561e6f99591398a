package state

import (
	"cmp"
	"maps"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/kv"
)

// CountStripes takes the census by reading every stripe. The rows are ordered by group and mask.
func CountStripes(r kv.Reader) ([]fs.CensusRow, error) {
	type key struct {
		pg      fs.PGID
		missing uint32
	}
	rows := map[key]fs.CensusRow{}
	err := scan(r, []byte{tagStripe}, tagEnd(tagStripe), false, func(k, v []byte) (bool, error) {
		var s fs.Stripe
		if err := parse(k, v, s.Decode); err != nil || s.Live == 0 {
			return true, err
		}
		row := rows[key{s.PG, s.Missing}]
		row.PG, row.Missing = s.PG, s.Missing
		row.Stripes++
		row.Bytes += uint64(s.Len)
		row.Garbage += uint64(s.Garbage())
		rows[key{s.PG, s.Missing}] = row
		return true, nil
	})
	return slices.SortedFunc(maps.Values(rows), func(a, b fs.CensusRow) int {
		return cmp.Or(cmp.Compare(a.PG, b.PG), cmp.Compare(a.Missing, b.Missing))
	}), wrapErr("count stripes", "", err)
}
