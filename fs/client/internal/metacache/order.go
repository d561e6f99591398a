package metacache

import (
	"cmp"
	"slices"

	"github.com/wakefs/wakefs/fs"
)

// order is an order in which programs go through a directory.
type order uint8

const (
	byInode order = iota // as readdir returns the entries
	byName               // as shells and ls sort them
)

func (o order) other() order { return byName - o }

// maxSkip is the largest step through a directory that still counts as going in order.
const maxSkip = 8

// sequence holds a listing's entries of one type in both orders. It is immutable.
type sequence struct {
	inos     [2][]fs.Ino // by order
	nameRank []int32     // for each of inos[byInode], its position in inos[byName]
}

// sequences holds those of a listing. Each is built on first use.
type sequences struct{ files, dirs *sequence }

func newSequence(names []listEntry, mode uint32) *sequence {
	s := new(sequence)
	var named []fs.Ino
	for _, e := range names {
		if e.mode == mode {
			s.nameRank = append(s.nameRank, int32(len(named)))
			named = append(named, e.ino)
		}
	}
	slices.SortFunc(s.nameRank, func(a, b int32) int { return cmp.Compare(named[a], named[b]) })
	s.inos[byName] = named
	s.inos[byInode] = slices.Sorted(slices.Values(named))
	return s
}

// filesLocked returns the regular files of a directory, or nil if it has not been listed. They may
// be out of date, which is good enough for a guess.
func (c *Cache) filesLocked(dir fs.Ino) *sequence {
	l := c.listings[dir]
	if l.sorted == nil {
		return nil
	}
	if l.sorted.files == nil {
		l.sorted.files = newSequence(l.names, fs.ModeRegular)
	}
	return l.sorted.files
}

// subdirsLocked is like filesLocked, for the subdirectories.
func (c *Cache) subdirsLocked(dir fs.Ino) *sequence {
	l := c.listings[dir]
	if l.sorted == nil {
		return nil
	}
	if l.sorted.dirs == nil {
		l.sorted.dirs = newSequence(l.names, fs.ModeDir)
	}
	return l.sorted.dirs
}

// position returns the position of an inode in an order.
func (s *sequence) position(ino fs.Ino, o order) (at int, ok bool) {
	if s == nil {
		return 0, false
	}
	at, ok = slices.BinarySearch(s.inos[byInode], ino)
	if ok && o == byName {
		at = int(s.nameRank[at])
	}
	return at, ok
}

// distance returns how many positions to comes after from.
func (s *sequence) distance(from, to fs.Ino, o order) (steps int, ok bool) {
	first, hasFrom := s.position(from, o)
	second, hasTo := s.position(to, o)
	return second - first, hasFrom && hasTo
}

// detect returns an order in which to closely follows from. It tries the likely one first.
func (s *sequence) detect(from, to fs.Ino, likely order) (o order, ok bool) {
	for _, o := range [...]order{likely, likely.other()} {
		if steps, ok := s.distance(from, to, o); ok && 0 < steps && steps <= maxSkip {
			return o, true
		}
	}
	return likely, false
}
