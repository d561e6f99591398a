package protection

import "github.com/wakefs/wakefs/fs"

// Count takes a census from a list of stripes, for callers that cannot get the leader's. It calls
// page for the stripes after an ID, in order, until there are none. It counts only Stripes and
// Bytes, and their off-site parts.
func Count(page func(after fs.StripeID) ([]fs.Stripe, error)) ([]fs.CensusRow, error) {
	var rows []fs.CensusRow
	index := map[fs.CensusRow]int{} // by a row without its counts
	for after := fs.StripeID(0); ; {
		stripes, err := page(after)
		if err != nil || len(stripes) == 0 {
			return rows, err
		}
		after = stripes[len(stripes)-1].ID
		for _, s := range stripes {
			if s.Live == 0 {
				continue
			}
			key := fs.CensusRow{PG: s.PG, Missing: s.Missing}
			if _, known := index[key]; !known {
				index[key], rows = len(rows), append(rows, key)
			}
			row := &rows[index[key]]
			row.Stripes++
			row.Bytes += uint64(s.Len)
			if s.Offsite.Usable() {
				row.OffsiteStripes++
				row.OffsiteBytes += uint64(s.Len)
			}
		}
	}
}
