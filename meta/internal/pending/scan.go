package pending

import "github.com/RaduBerinde/btreemap"

// firstPart is how many pending writes the first part of a scan has.
const firstPart = 8

// Scan implements kv.Reader. It goes through the range in parts that double, so that a scan which
// stops early does not copy all pending writes in it. An undo of many calls makes such scans.
func (v *View) Scan(lo, hi []byte, reverse bool, fn func(k, val []byte) bool) error {
	for size := firstPart; ; size *= 2 {
		cut := v.p.keyAfter(size, lo, hi, reverse)
		if cut == nil {
			return v.scanPart(lo, hi, reverse, fn)
		}

		from, to := lo, hi
		if reverse {
			from, hi = cut, cut
		} else {
			to, lo = cut, cut
		}
		more := true
		err := v.scanPart(from, to, reverse, func(k, val []byte) bool {
			more = fn(k, val)
			return more
		})
		if err != nil || !more {
			return err
		}
	}
}

// keyAfter returns the key in [lo, hi) that follows the first n of p.keys, or nil.
func (p *Writes) keyAfter(n int, lo, hi []byte, reverse bool) (key []byte) {
	if p.keys.Len() <= n {
		return nil
	}
	from, to := btreemap.GE(lo), btreemap.Max[[]byte]()
	if hi != nil {
		to = btreemap.LT(hi)
	}
	visit := func(k []byte, _ value) bool {
		if n == 0 {
			key = k
		}
		n--
		return n >= 0
	}
	if reverse {
		p.keys.DescendFunc(to, from, visit)
	} else {
		p.keys.AscendFunc(from, to, visit)
	}
	return key
}
