package state

import (
	"errors"
	"math"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/acl"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

// The read functions have the same meaning and errors as the fs.Meta methods of the same names. The
// caller owns what they return. In addition, an error that wraps kv.ErrIO is a storage failure, and
// KindCorrupt means a corrupt record. Results are consistent only if the reader is a snapshot.

func getInode(r kv.Reader, ino fs.Ino) (*inode, error) {
	n := new(inode)
	ok, err := load(r, key1(nil, tagInode, ino), n.decode)
	if err == nil && !ok {
		err = fs.KindNotFound
	}
	return n, err
}

// getDir returns a directory. It may have been removed, in which case it is empty.
func getDir(r kv.Reader, ino fs.Ino) (*inode, error) {
	n, err := getInode(r, ino)
	if err == nil && !n.IsDir() {
		err = fs.KindNotDir
	}
	return n, err
}

// Lookup finds a name in a directory. It does not resolve "." or "..".
func Lookup(r kv.Reader, dir fs.Ino, name string) (fs.Attr, error) {
	find := lookup
	if dir.IsPast() {
		find = lookupPast
	}
	a, err := find(r, dir, name)
	return a, wrapErr("lookup", name, err)
}

func lookup(r kv.Reader, dir fs.Ino, name string) (fs.Attr, error) {
	if len(name) > fs.MaxName {
		return fs.Attr{}, fs.KindNameTooLong
	}
	var e entry
	ok, err := load(r, keyName(nil, tagEntry, dir, name), e.decode)
	if err != nil {
		return fs.Attr{}, err
	}
	if !ok {
		if _, err := getDir(r, dir); err != nil {
			return fs.Attr{}, err
		}
		return fs.Attr{}, fs.KindNotFound
	}
	n, err := getInode(r, e.Ino)
	if err != nil {
		return fs.Attr{}, dangling(err, e.Ino)
	}
	return n.Attr, nil
}

// dangling turns KindNotFound into KindCorrupt, for an inode that a directory entry refers to.
func dangling(err error, ino fs.Ino) error {
	if err == fs.KindNotFound {
		return fs.Errorf("", fs.KindCorrupt, "", "inode %d has a directory entry but does not exist", ino)
	}
	return err
}

// GetAttr returns the attributes of an inode, which may be an orphan.
func GetAttr(r kv.Reader, ino fs.Ino) (fs.Attr, error) {
	if ino.IsPast() {
		p, err := findPast(r, ino)
		return p.attr, wrapErr("getattr", "", err)
	}
	n, err := getInode(r, ino)
	if err != nil {
		return fs.Attr{}, wrapErr("getattr", "", err)
	}
	return n.Attr, nil
}

// ReadDir returns up to limit entries with names greater than after, with complete attributes.
func ReadDir(r kv.Reader, dir fs.Ino, after string, limit int) ([]fs.Dirent, error) {
	if dir.IsPast() {
		list, err := readDirPast(r, dir, after, limit)
		return list, wrapErr("readdir", "", err)
	}
	list, err := names(r, dir, after, limit)
	for i := range list {
		if err != nil {
			break
		}
		var n *inode
		n, err = getInode(r, list[i].Attr.Ino)
		err = dangling(err, list[i].Attr.Ino)
		list[i].Attr = n.Attr
	}
	if err != nil {
		return nil, wrapErr("readdir", "", err)
	}
	return list, nil
}

// Names is like ReadDir, but fills in only the inode number and type of each entry.
func Names(r kv.Reader, dir fs.Ino, after string, limit int) ([]fs.Dirent, error) {
	if dir.IsPast() {
		list, err := readDirPast(r, dir, after, limit)
		return list, wrapErr("names", "", err)
	}
	list, err := names(r, dir, after, limit)
	return list, wrapErr("names", "", err)
}

func names(r kv.Reader, dir fs.Ino, after string, limit int) ([]fs.Dirent, error) {
	n, err := getDir(r, dir)
	if err != nil || limit <= 0 {
		return nil, err
	}
	list := make([]fs.Dirent, 0, min(uint64(limit), n.Entries))
	lo := append(keyName(nil, tagEntry, dir, after), 0) // the first key greater than that of after
	if after == "" {
		lo = lo[:len(lo)-1]
	}
	err = scan(r, lo, key1(nil, tagEntry, dir+1), false, func(k, v []byte) (bool, error) {
		var e entry
		if err := parse(k, v, e.decode); err != nil {
			return false, err
		}
		list = append(list, fs.Dirent{Name: string(k[9:]), Attr: fs.Attr{Ino: e.Ino, Mode: e.Type}})
		return len(list) < limit, nil
	})
	return list, err
}

// Readlink returns a symbolic link's target.
func Readlink(r kv.Reader, ino fs.Ino) (string, error) {
	if ino.IsPast() {
		p, err := findPast(r, ino)
		if err != nil {
			return "", wrapErr("readlink", "", err)
		}
		return Readlink(p.view, p.n.Ino)
	}
	n, err := getInode(r, ino)
	if err == nil && n.Mode&fs.ModeType != fs.ModeSymlink {
		err = invalid("inode %d is not a symbolic link", ino)
	}
	if err != nil {
		return "", wrapErr("readlink", "", err)
	}
	return n.Target, nil
}

// GetXattr returns an extended attribute.
func GetXattr(r kv.Reader, ino fs.Ino, name string) ([]byte, error) {
	if name == fs.QuotaXattr {
		return quotaXattr(r, ino)
	}
	if name == fs.DomainXattr && !ino.IsPast() {
		value, err := domainXattr(r, ino)
		return value, wrapErr("getxattr", "", err)
	}
	if name == fs.GivenToXattr && !ino.IsPast() {
		value, err := givenToXattr(r, ino)
		return value, wrapErr("getxattr", "", err)
	}
	cred, mask, asks := fs.ParseAccessXattr(name)
	if asks && ino.IsPast() {
		return []byte{}, wrapErr("access", "", accessPast(r, ino, &cred, mask))
	}
	if name == fs.MovedXattr && inTrash(ino) {
		value, err := movedXattr(r, ino)
		return value, wrapErr("getxattr", "", err)
	}
	if name == fs.DeletionXattr && inTrash(ino) {
		value, err := deletionXattr(r, ino)
		return value, wrapErr("getxattr", "", err)
	}
	if name == fs.NewestXattr && inTrash(ino) {
		value, err := newestXattr(r, ino)
		return value, wrapErr("getxattr", "", err)
	}
	if name == fs.EndingXattr && ino.IsPast() {
		e, err := endingOf(r, ino)
		return e.Append(nil), wrapErr("getxattr", "", err)
	}
	if name == fs.TokenFolderXattr && ino.IsPast() {
		value, err := tokenFolderXattr(r, ino)
		return value, wrapErr("getxattr", "", err)
	}
	if name == acl.BarriersXattr && ino.IsPast() {
		all, err := barriersSince(r, ino)
		return acl.AppendBarriers(nil, all), wrapErr("access", "", err)
	}
	if ino.IsPast() {
		p, err := findPast(r, ino)
		if err != nil {
			return nil, wrapErr("getxattr", "", err)
		}
		return GetXattr(p.view, p.n.Ino, name)
	}
	v, ok, err := r.Get(keyName(nil, tagXattr, ino, name))
	if err != nil {
		return nil, wrapErr("getxattr", name, storage(err))
	}
	if !ok {
		_, err := getInode(r, ino)
		if err == nil {
			err = fs.KindNoAttr
		}
		return nil, wrapErr("getxattr", name, err)
	}
	return append([]byte{}, v...), nil
}

// XattrBytes returns the size of a present inode's extended attributes, or 0 if it does not exist.
func XattrBytes(r kv.Reader, ino fs.Ino) (bytes int, err error) {
	n, err := getInode(r, ino)
	if err == fs.KindNotFound {
		return 0, nil
	}
	if err != nil || n.Xattrs == 0 {
		return 0, wrapErr("listxattr", "", err)
	}
	lo, hi := key1(nil, tagXattr, ino), key1(nil, tagXattr, ino+1)
	err = scan(r, lo, hi, false, func(k, v []byte) (bool, error) {
		bytes += len(k) + len(v)
		return true, nil
	})
	return bytes, wrapErr("listxattr", "", err)
}

// ListXattr returns the names of the extended attributes in order. It omits fs.UnfinishedXattr,
// which programs would copy.
func ListXattr(r kv.Reader, ino fs.Ino) ([]string, error) {
	if ino.IsPast() {
		p, err := findPast(r, ino)
		if err != nil {
			return nil, wrapErr("listxattr", "", err)
		}
		return ListXattr(p.view, p.n.Ino)
	}
	n, err := getInode(r, ino)
	if err != nil || n.Xattrs == 0 {
		return nil, wrapErr("listxattr", "", err)
	}
	var names []string
	err = scan(r, key1(nil, tagXattr, ino), key1(nil, tagXattr, ino+1), false, func(k, _ []byte) (bool, error) {
		if name := string(k[9:]); name != fs.UnfinishedXattr {
			names = append(names, name)
		}
		return true, nil
	})
	return names, wrapErr("listxattr", "", err)
}

// Extents returns a file's attributes and the extents that overlap [off, off+length), untrimmed and
// in order.
func Extents(r kv.Reader, ino fs.Ino, off, length int64) (fs.Attr, []fs.Extent, error) {
	if ino.IsPast() {
		p, err := findPast(r, ino)
		if err != nil {
			return fs.Attr{}, nil, wrapErr("extents", "", err)
		}
		list, err := extentsIn(p.view, p.n, off, length)
		return p.attr, list, wrapErr("extents", "", err)
	}
	n, err := getInode(r, ino)
	if err != nil {
		return fs.Attr{}, nil, wrapErr("extents", "", err)
	}
	list, err := extentsIn(r, n, off, length)
	return n.Attr, list, wrapErr("extents", "", err)
}

// extentsIn returns copies of the extents that overlap a range of a file.
func extentsIn(r kv.Reader, n *inode, off, length int64) (list []fs.Extent, err error) {
	if !n.IsRegular() || off < 0 || length < 0 {
		return nil, invalid("range of %d bytes at %d of inode %d", length, off, n.Ino)
	}
	end := off + length
	if end < off {
		end = math.MaxInt64
	}
	if n.Extents > 0 && off < n.ExtEnd {
		err = walkExtents(r, n.Ino, off, min(end, n.ExtEnd), func(e fs.Extent) bool {
			if e.Inline != nil {
				e.Inline = append([]byte{}, e.Inline...)
			}
			list = append(list, e)
			return true
		})
	}
	return list, err
}

// extentOf returns a decoder for the extent under key k. It rejects an extent that is inconsistent
// with itself or its key, because cut relies on the lengths.
func extentOf(k []byte, e *fs.Extent) func(*fs.Decoder) {
	return func(d *fs.Decoder) {
		e.Decode(d)
		matchesKey := len(k) >= 17 && number(k[8:]) == uint64(e.Off)
		inRange := e.Off >= 0 && e.Len > 0 && e.Off <= fs.MaxSize-e.Len
		matchesData := e.Inline == nil || int64(len(e.Inline)) == e.Len
		valid := matchesKey && inRange && matchesData
		if d.Err == nil && !valid {
			d.Err = errors.New("the extent has an invalid offset or length")
		}
	}
}

// walkExtents calls fn for the extents that overlap [off, end), in order. Inline data is valid only
// during the call.
func walkExtents(r kv.Reader, ino fs.Ino, off, end int64, fn func(fs.Extent) (more bool)) error {
	if off >= end {
		return nil
	}
	lo, at, hi := keyExtent(nil, ino, 0), keyExtent(nil, ino, off), keyExtent(nil, ino, end)
	more := true
	visit := func(k, v []byte) (bool, error) {
		var e fs.Extent
		if err := parse(k, v, extentOf(k, &e)); err != nil {
			return false, err
		}
		if e.End() > off {
			more = fn(e)
		}
		return more, nil
	}
	// Most overwrites overlap exactly one extent, which starts at the same offset. A Get is much
	// cheaper than a scan.
	var first fs.Extent
	if ok, err := load(r, at, extentOf(at, &first)); err != nil {
		return err
	} else if ok && first.End() >= end {
		fn(first)
		return nil
	} else if off > 0 && !ok { // an extent that starts before off may reach into the range
		err := scan(r, lo, at, true, func(k, v []byte) (bool, error) {
			_, err := visit(k, v)
			return false, err
		})
		if err != nil || !more {
			return err
		}
	}
	return scan(r, at, hi, false, visit)
}

// Path returns one of an inode's paths, "/" for the root, or KindNotFound for an orphan.
func Path(r kv.Reader, ino fs.Ino) (string, error) {
	if ino.IsPast() {
		p, err := pathPast(r, ino)
		return p, wrapErr("path", "", err)
	}
	n, err := getInode(r, ino)
	if err != nil {
		return "", wrapErr("path", "", err)
	}
	p, err := path(n, func(i fs.Ino) (*inode, error) {
		n, err := getInode(r, i)
		return n, dangling(err, i)
	})
	if err == nil && p == "" {
		err = fs.KindNotFound
	}
	return p, wrapErr("path", "", err)
}

// GetCounters returns the counters.
func GetCounters(r kv.Reader) (Counters, error) {
	var c Counters
	ok, err := load(r, []byte{tagCounters}, c.decode)
	if err == nil && !ok {
		err = fs.Errorf("", fs.KindNotFound, "", "the view is not formatted")
	}
	return c, wrapErr("counters", "", err)
}

// Inodes returns up to limit inodes with numbers greater than after, including orphans.
func Inodes(r kv.Reader, after fs.Ino, limit int) ([]fs.Attr, error) {
	var list []fs.Attr
	err := eachNumber(r, tagInode, uint64(after), limit, func(k, v []byte) error {
		var n inode
		err := parse(k, v, n.decode)
		list = append(list, n.Attr)
		return err
	})
	return list, wrapErr("inodes", "", err)
}

// Misplaced implements fs.Maintenance.Misplaced, scanning about limit extents.
func Misplaced(r kv.Reader, what fs.Misplacement, from fs.Spot, limit int) (out fs.Misplaced, err error) {
	stripes := map[fs.StripeID]fs.Stripe{}
	out, err = findFiles(r, from, limit, func(e *fs.Extent) (bool, error) {
		switch {
		case len(what.Groups) > 0:
			return e.Inline == nil && slices.Contains(what.Groups, e.PG), nil
		case e.Inline != nil:
			return !what.Dangling, nil
		}
		s, known := stripes[e.Stripe]
		if !known {
			var err error
			if s, err = getStripe(r, e.Stripe); err != nil && err != fs.KindNotFound {
				return false, err
			}
			stripes[e.Stripe] = s
		}
		if what.Dangling {
			return int64(e.StripeOff)+e.Len > int64(s.Len), nil
		}
		return s.MostlyDead(), nil
	})
	return out, wrapErr("misplaced", "", err)
}

// findFiles scans about limit extents, first those of the present and then the before-images, and
// returns the files that have one for which match is true. For a before-image that is an inode in
// the past that shows it. match sees no inline bytes, only whether Inline is nil.
func findFiles(r kv.Reader, from fs.Spot, limit int, match func(*fs.Extent) (bool, error)) (fs.Misplaced, error) {
	list, next, err := scanExtents(r, from, limit)
	out := fs.Misplaced{Looked: len(list), Next: next}
	found := map[fs.Ino]bool{0: true}
	for i := 0; i < len(list) && err == nil; i++ {
		x, ok := &list[i], false
		if ok, err = match(&x.Extent); !ok {
			continue
		}
		if x.died != 0 {
			x.ino, err = inodeShowing(r, x.ino, x.born, x.died)
		}
		if !found[x.ino] {
			found[x.ino], out.Files = true, append(out.Files, x.ino)
		}
	}
	return out, err
}

// scannedExtent is an extent of a file, or the before-image of one if died is not 0.
type scannedExtent struct {
	fs.Extent
	ino        fs.Ino
	born, died fs.TxNum
}

// amongImages is set in the inode number of a Spot that lies among the before-images.
const amongImages fs.Ino = 0x7ffd << 48

// scanExtents returns about limit extents, and where to continue. The before-images of one offset
// come together.
func scanExtents(r kv.Reader, from fs.Spot, limit int) (list []scannedExtent, next fs.Spot, err error) {
	visit := func(k, v []byte, x scannedExtent, mark fs.Ino) (bool, error) {
		x.ino = fs.Ino(number(k))
		if err := parse(k, v, extentOf(k, &x.Extent)); err != nil {
			return false, err
		}
		if n := len(list); n >= limit && (n == 0 || list[n-1].ino != x.ino || list[n-1].Off != x.Off || list[n-1].died == 0) {
			next = fs.Spot{Ino: mark | x.ino, Off: x.Off}
			return false, nil
		}
		if x.Inline != nil {
			x.Inline = []byte{}
		}
		list = append(list, x)
		return true, nil
	}
	if from.Ino < amongImages {
		err = scan(r, keyExtent(nil, from.Ino, from.Off), tagEnd(tagExtent), false, func(k, v []byte) (bool, error) {
			return visit(k, v, scannedExtent{}, 0)
		})
		from = (fs.Spot{})
		if err != nil || next != from {
			return list, next, err
		}
	}
	lo := keyExtent([]byte{tagImage}, from.Ino&maxIno, from.Off)
	err = scan(r, lo, []byte{tagImage, tagExtent + 1}, false, func(ik, v []byte) (bool, error) {
		m, err := parseImage(ik, v)
		if err != nil {
			return false, err
		}
		return visit(m.key, m.val, scannedExtent{born: m.born, died: m.died}, amongImages)
	})
	return list, next, err
}

// Orphans returns up to limit orphans with inode numbers greater than after.
func Orphans(r kv.Reader, after fs.Ino, limit int) ([]fs.Ino, error) {
	var list []fs.Ino
	err := eachNumber(r, tagOrphan, uint64(after), limit, func(k, _ []byte) error {
		list = append(list, fs.Ino(number(k)))
		return nil
	})
	return list, wrapErr("orphans", "", err)
}

// eachNumber calls fn for up to limit keys with the tag whose numbers are greater than after.
func eachNumber(r kv.Reader, tag byte, after uint64, limit int, fn func(k, v []byte) error) error {
	if limit <= 0 || after == math.MaxUint64 {
		return nil
	}
	return scan(r, key1(nil, tag, after+1), tagEnd(tag), false, func(k, v []byte) (bool, error) {
		limit--
		return limit > 0, fn(k, v)
	})
}

// FilesOn scans about limit extents, starting at from, and returns the files that have data in the
// stripes selected by on. next is where to resume, or the zero Spot at the end.
func FilesOn(r kv.Reader, on func(fs.StripeID) bool, from fs.Spot, limit int) (files []fs.Ino, next fs.Spot, err error) {
	out, err := findFiles(r, from, limit, func(e *fs.Extent) (bool, error) { return e.Inline == nil && on(e.Stripe), nil })
	return out.Files, out.Next, wrapErr("files on stripes", "", err)
}

// Stripes returns up to limit stripes that match want and have IDs greater than after.
func Stripes(r kv.Reader, want fs.StripeFilter, after fs.StripeID, limit int) ([]fs.Stripe, error) {
	list, err := stripes(r, want, after, limit)
	return list, wrapErr("stripes", "", err)
}

func stripes(r kv.Reader, want fs.StripeFilter, after fs.StripeID, limit int) ([]fs.Stripe, error) {
	var list []fs.Stripe
	if want == fs.AllStripes {
		err := eachNumber(r, tagStripe, uint64(after), limit, func(k, v []byte) error {
			var s fs.Stripe
			err := parse(k, v, s.Decode)
			list = append(list, s)
			return err
		})
		return list, err
	}
	tag := byte(tagDead)
	if want == fs.MissingStripes {
		tag = tagMissing
	}
	err := eachNumber(r, tag, uint64(after), limit, func(k, _ []byte) error {
		list = append(list, fs.Stripe{ID: fs.StripeID(number(k))})
		return nil
	})
	for i := range list {
		if err == nil {
			list[i], err = getStripe(r, list[i].ID)
		}
	}
	return list, err
}

// GetStripe returns one stripe record.
func GetStripe(r kv.Reader, id fs.StripeID) (fs.Stripe, error) {
	s, err := getStripe(r, id)
	return s, wrapErr("stripe", "", err)
}

func getStripe(r kv.Reader, id fs.StripeID) (fs.Stripe, error) {
	var s fs.Stripe
	ok, err := load(r, key1(nil, tagStripe, id), s.Decode)
	if err == nil && !ok {
		err = fs.KindNotFound
	}
	return s, err
}

// Servers returns the chunk servers, ordered by ID.
func Servers(r kv.Reader) ([]fs.ServerInfo, error) {
	var list []fs.ServerInfo
	err := eachNumber(r, tagServer, 0, math.MaxInt, func(k, v []byte) error {
		var s fs.ServerInfo
		err := parse(k, v, s.Decode)
		list = append(list, s)
		return err
	})
	return list, wrapErr("servers", "", err)
}

// PGs returns the placement groups, ordered by ID.
func PGs(r kv.Reader) ([]fs.PG, error) {
	var list []fs.PG
	err := eachNumber(r, tagPG, 0, math.MaxInt, func(k, v []byte) error {
		var p fs.PG
		err := parse(k, v, p.Decode)
		list = append(list, p)
		return err
	})
	return list, wrapErr("placement groups", "", err)
}

// Sessions returns the sessions that are not suspended, ordered by ID. Seen is the time at which
// each was opened.
func Sessions(r kv.Reader) ([]fs.SessionInfo, error) {
	var list []fs.SessionInfo
	err := eachNumber(r, tagSession, 0, math.MaxInt, func(k, v []byte) error {
		var s session
		err := parse(k, v, s.decode)
		if s.Suspended == 0 {
			list = append(list, fs.SessionInfo{ID: fs.SessionID(number(k)), Name: s.Name, Seen: s.Opened})
		}
		return err
	})
	return list, wrapErr("sessions", "", err)
}

// SuspendedSessions returns the time at which each suspended session was suspended.
func SuspendedSessions(r kv.Reader) (map[fs.SessionID]int64, error) {
	since := make(map[fs.SessionID]int64)
	err := eachNumber(r, tagSession, 0, math.MaxInt, func(k, v []byte) error {
		var s session
		err := parse(k, v, s.decode)
		if s.Suspended != 0 {
			since[fs.SessionID(number(k))] = s.Suspended
		}
		return err
	})
	return since, wrapErr("sessions", "", err)
}

// GetSession returns a session, which may be suspended, or KindNotFound.
func GetSession(r kv.Reader, id fs.SessionID) (fs.SessionInfo, error) {
	var s session
	ok, err := load(r, key1(nil, tagSession, id), s.decode)
	if err == nil && !ok {
		err = fs.KindNotFound
	}
	return fs.SessionInfo{ID: id, Name: s.Name, Seen: s.Opened}, wrapErr("session", "", err)
}

// LastSeq returns the highest sequence number in a session's deduplication window.
func LastSeq(r kv.Reader, id fs.SessionID) (fs.Seq, error) {
	lo, last := key1(nil, tagDone, id), fs.Seq(0)
	err := scan(r, lo, kv.PrefixEnd(lo), false, func(_, v []byte) (bool, error) {
		d := fs.Decoder{B: v}
		last = max(last, fs.Seq(d.Uint()))
		return true, d.Err
	})
	return last, wrapErr("session", "", err)
}
