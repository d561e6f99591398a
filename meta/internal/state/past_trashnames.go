package state

import (
	"cmp"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

// A folder of the trash shows each of its items once. A subfolder, or else the newest deleted file,
// has the plain name, and every other file is NAME~RECORD. If that is another item's name too, it
// is NAME~RECORD.ID. The numbered name of a file is also valid while it has the plain one.

// wholeName is how many bytes of a name no suffix displaces.
const wholeName = fs.MaxName - len("~18446744073709551615.281474976710655")

func withSuffix(name, suffix string) string {
	return name[:min(len(name), fs.MaxName-len(suffix))] + suffix
}

// numbered returns NAME~N, with the name shortened to fit.
func numbered(name string, n uint64) string { return withSuffix(name, fs.TrashSuffix(n)) }

func (e *trashEntry) numbered() string { return numbered(e.name, uint64(e.record)) }

func (e *trashEntry) unique() string {
	return withSuffix(e.name, fs.UniqueTrashSuffix(uint64(e.record), uint64(e.id&maxIno)))
}

// versionName returns the numbered name of a file in a folder.
func versionName(r kv.Reader, dir fs.Ino, e *trashEntry) (string, error) {
	name := e.numbered()
	p, err := lookupTrash(r, dir, name)
	if err == nil && p.attr.Ino != e.id {
		return e.unique(), nil
	}
	if err == fs.KindNotFound { // it was purged
		err = nil
	}
	return name, err
}

func lookupTrash(r kv.Reader, dir fs.Ino, name string) (pastInode, error) {
	lo, hi := keyTrashList(dir, listed, name+"\x00"), keyTrashList(dir, listed, name+"\x01")
	p, err := firstInTrash(r, lo, hi, func(*trashEntry) bool { return true })
	plain, record, isNumbered := fs.CutTrashSuffix(name)
	if err != fs.KindNotFound || !isNumbered {
		return p, err
	}
	// Only the exact name counts, or a folder that may not be listed would give its files away.
	matches := func(e *trashEntry) bool {
		return e.record == fs.TxNum(record) && (e.numbered() == name || e.unique() == name)
	}
	for _, list := range []trashList{listed, overwritten} {
		lo = keyTrash(dir, list, plain, fs.TxNum(record))
		if len(name) == fs.MaxName { // the name may have been shortened
			lo = keyTrashList(dir, list, plain)
		}
		p, err = firstInTrash(r, lo, kv.PrefixEnd(lo), matches)
		if err != fs.KindNotFound {
			break
		}
	}
	return p, err
}

// firstInTrash returns the first matching entry in [lo, hi) that has not been purged, or
// KindNotFound.
func firstInTrash(r kv.Reader, lo, hi []byte, matches func(*trashEntry) bool) (p pastInode, err error) {
	found := false
	err = eachTrashEntry(r, lo, hi, func(e trashEntry) (_ bool, err error) {
		if !matches(&e) {
			return true, nil
		}
		p, err = findInTrash(r, e.id)
		if err == fs.KindNotFound {
			return true, nil
		}
		found = true
		return false, err
	})
	if err == nil && !found {
		err = fs.KindNotFound
	}
	return p, err
}

// trashName is a name under which a folder may show an entry.
type trashName struct {
	shown string
	plain bool
	entry trashEntry
}

func readTrash(r kv.Reader, dir fs.Ino, after string, limit int) (list []fs.Dirent, err error) {
	for from := after + "\x00"; from != "" && len(list) < limit; {
		var names []trashName
		names, from, err = trashNames(r, dir, from, limit-len(list))
		if err != nil {
			return nil, err
		}
		for i := 0; i < len(names) && len(list) < limit; i++ {
			p, err := findShown(r, dir, &names[i])
			if err != nil && err != fs.KindNotFound {
				return nil, err
			}
			repeated := len(list) > 0 && list[len(list)-1].Name == names[i].shown
			if err == nil && !repeated {
				list = append(list, fs.Dirent{Name: names[i].shown, Attr: p.attr})
			}
		}
	}
	return list, nil
}

// findShown returns the item that a folder lists under a name, or KindNotFound.
func findShown(r kv.Reader, dir fs.Ino, n *trashName) (pastInode, error) {
	if n.plain {
		return lookupTrash(r, dir, n.shown)
	}
	name, err := versionName(r, dir, &n.entry)
	if err != nil || name != n.shown {
		return pastInode{}, orElse(err, fs.KindNotFound)
	}
	return lookupTrash(r, dir, name)
}

// trashNames returns, in order, all names in [from, end) that a folder may show. It chooses end so
// that it reads about want entries; "" stands for no end.
func trashNames(r kv.Reader, dir fs.Ino, from string, want int) (names []trashName, end string, err error) {
	start := strings.TrimSuffix(from[:min(len(from), wholeName)], "\x00")
	for _, list := range []trashList{listed, overwritten} {
		last, read := "", 0
		add := func(e trashEntry) (bool, error) {
			stem := e.name[:min(len(e.name), wholeName)] // none of its names sorts before this
			if read >= want && stem > from && !strings.HasPrefix(last, stem) {
				end = min(stem, cmp.Or(end, stem))
				return false, nil
			}
			if list == listed && e.name != last {
				names = append(names, trashName{e.name, true, e})
			} else {
				names = append(names, trashName{e.numbered(), false, e}, trashName{e.unique(), false, e})
			}
			last = e.name
			read++
			return true, nil
		}
		// A suffix can take a name that is a prefix of from beyond it.
		for i := 1; i < len(start) && err == nil; i++ {
			err = eachTrashEntry(r, keyTrashList(dir, list, start[:i]+"\x00"), keyTrashList(dir, list, start[:i]+"\x01"), add)
		}
		read = 0
		err = orElse(err, eachTrashEntry(r, keyTrashList(dir, list, start), keyTrashList(dir, list+1, ""), add))
	}
	names = slices.DeleteFunc(names, func(n trashName) bool { return n.shown < from || end != "" && n.shown >= end })
	slices.SortFunc(names, func(a, b trashName) int { return cmp.Compare(a.shown, b.shown) })
	return names, end, err
}
