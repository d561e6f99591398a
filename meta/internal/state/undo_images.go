package state

import (
	"bytes"
	"math"
)

// imagesBeforeSeek is how many before-images of one key are read before the rest is skipped.
const imagesBeforeSeek = 4

// eachImage calls fn for before-images of the keys in [lo, hi), in order, and among them for all
// that the view sees. A record that every call rewrites has a before-image for each call, so it
// seeks past long runs of one key.
func (p view) eachImage(lo, hi []byte, reverse bool, fn func(image) (more bool)) error {
	from, to := append([]byte{tagImage}, lo...), append([]byte{tagImage}, hi...)
	for bytes.Compare(from, to) < 0 {
		key, seen, err := p.imagesUntilRun(from, to, reverse, fn)
		if err != nil || key == nil {
			return err
		}

		more := true
		if !seen { // only the first one that died at p.at or later can be seen
			err = scan(p.r, keyImage(key, p.at), keyImage(key, math.MaxUint64), false, func(ik, v []byte) (bool, error) {
				m, err := parseImage(ik, v)
				more = err == nil && fn(m)
				return false, err
			})
		}
		if err != nil || !more {
			return err
		}

		if reverse {
			to = keyImage(key, 0)
		} else {
			from = keyImage(key, math.MaxUint64)
		}
	}
	return nil
}

// imagesUntilRun calls fn for the before-images in [from, to). If it stops at a long run, it
// returns the key of that run, and whether fn has had the before-image of it that the view sees.
func (p view) imagesUntilRun(from, to []byte, reverse bool, fn func(image) bool) (key []byte, seen bool, err error) {
	run := 0
	err = scan(p.r, from, to, reverse, func(ik, v []byte) (bool, error) {
		m, err := parseImage(ik, v)
		if err != nil {
			return false, err
		}
		if !bytes.Equal(m.key, key) {
			key = append(key[:0], m.key...)
			run = 0
			seen = false
		}

		run++
		if run > imagesBeforeSeek {
			return false, nil
		}
		seen = seen || m.seenAt(p.at)
		return fn(m), nil
	})
	if run <= imagesBeforeSeek {
		return nil, false, err
	}
	return key, seen, err
}
