package state

import (
	"bytes"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

// checkHistory checks the holds, the before-images, the trash and the quotas.
func (c *checker) checkHistory() error {
	steps := []func() error{c.checkHolds, c.checkHoldIndexes, c.checkImages, c.checkRights, c.checkTrash, c.checkQuotas}
	for _, step := range steps {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}

func (c *checker) checkHolds() error {
	var h Hold
	var named, automatic fs.TxNum
	err := c.each(tagHold, h.decode, func(k []byte) {
		if uint64(h.Num) != number(k) || h.Num > c.counted.History.TxNum {
			c.reportf("hold %d is stored as %d, or its number was not used yet", h.Num, number(k))
		}
		var keys [][]byte
		switch h.Kind {
		case NamedSnapshot:
			named = h.Num
		case AutomaticSnapshot:
			automatic = h.Num
		default:
			c.found.History.Records++
			c.found.History.RecordBytes += uint64(len(h.append(nil)))
		}
		if h.IsSnapshot() {
			keys = append(keys, keySlot(h.Root), keyString(nil, tagSnapshot, h.Name))
		}
		for _, p := range h.pins() {
			keys = append(keys, keyPin(p.ino, p.hold))
			if inTrash(p.show) {
				keys = append(keys, keyItem(p.show))
			}
		}
		for i := range h.Calls {
			if !h.Calls[i].continued() {
				keys = append(keys, key1(nil, tagCall, h.Calls[i].ID))
			}
		}
		for _, key := range keys {
			if !c.has(key) {
				c.reportf("hold %d lacks its record %q", h.Num, key)
			}
		}
	})
	if is := &c.counted.History; is.Named != named || is.Automatic != automatic {
		c.reportf("the newest snapshots are %d and %d, but the counters record %d and %d",
			named, automatic, is.Named, is.Automatic)
	}
	return err
}

// checkHoldIndexes checks that pins, slots, names and calls refer to holds.
func (c *checker) checkHoldIndexes() error {
	var n uint64
	first := func(d *fs.Decoder) { n = d.Uint() }

	// A call's hold grows with its pins, so reading it for each of them would take quadratic time.
	const maxFound = 1 << 16
	found := map[string]bool{}
	refers := func(k, to []byte) {
		if !found[string(to)] && !c.has(to) {
			c.reportf("record %q refers to a hold that does not exist", k)
			note(&c.strays, bytes.Clone(k))
			return
		}

		if len(found) == maxFound {
			clear(found)
		}
		found[string(to)] = true
	}

	toHold := func(k []byte) { refers(k, key1(nil, tagHold, n)) }
	err := c.each(tagPin, new(spannedPin).decode, func(k []byte) { refers(k, key1(nil, tagHold, number(k[min(len(k), 8):]))) })
	err = orElse(err, c.each(tagSlot, func(d *fs.Decoder) { first(d); d.Bytes() }, toHold))
	err = orElse(err, c.each(tagCall, first, toHold))
	return orElse(err, c.each(tagSnapshot, first, func(k []byte) { refers(k, key1(nil, tagSlot, n)) }))
}

func (c *checker) checkImages() error {
	filed := uint64(0)
	err := c.each(tagFiled, nil, func(k []byte) {
		m, ok, err := getImage(c.r, imageOfFiled(k))
		if !c.ok(err) || !ok { // corrupt, which is reported below, or purged
			return
		}
		filed++
		hold, ino := fs.TxNum(number(k)), fs.Ino(number(m.key))
		pinned := func(ino fs.Ino) bool { return c.has(keyPin(ino, hold)) }
		held := !m.reclaimable && pinned(allNamed) || m.reclaimable && (pinned(ino) || pinned(allAutomatic))
		if !m.seenAt(hold) || !held && !c.has(key1(nil, tagReleased, hold)) {
			c.reportf("a before-image of inode %d is filed under hold %d, which does not see it", ino, hold)
		}
	})
	if err != nil {
		return err
	}
	h := &c.found.History
	err = scan(c.r, []byte{tagImage}, tagEnd(tagImage), false, func(ik, v []byte) (bool, error) {
		m, err := parseImage(ik, v)
		var e fs.Extent
		if err == nil && m.key[0] == tagExtent {
			err = parse(ik, m.val, extentOf(m.key, &e))
		}
		if err != nil {
			c.reportf("%v", err)
			return true, nil
		}
		h.Images++
		h.ImageBytes += uint64(m.size())
		if e.Stripe != 0 {
			c.sums.add(m.references(&e), weight(e.Stripe))
			c.checkWithin(fs.Ino(number(m.key)), &e)
		}
		return true, c.failed
	})
	if err == nil && filed != h.Images {
		c.reportf("there are %d before-images, but %d are filed under holds", h.Images, filed)
	}
	return err
}

func (c *checker) checkRights() error {
	return c.each(tagRights, new(rights).decode, func(k []byte) {
		needed, err := hasImages(c.r, fs.Ino(number(k)))
		if c.ok(err) && !needed {
			c.reportf("the last rights of inode %d are kept, but nothing else of it", number(k))
			note(&c.strays, bytes.Clone(k))
		}
	})
}

func (c *checker) checkTrash() error {
	var it item
	return c.each(tagItem, it.decode, func(k []byte) {
		id := trashIno(number(k))
		if entry, err := getTrashEntry(c.r, it.entryKey(id)); c.ok(err) && entry != id {
			c.reportf("item %d of the trash has no entry %q", number(k), it.name)
		}
		if it.parent != fs.TrashIno && !c.has(keyItem(it.parent)) {
			c.reportf("item %d of the trash has no folder", number(k))
		}
		if it.record != folderRecord {
			if !c.has(keyPin(it.ino, it.record)) {
				c.reportf("item %d of the trash has no undo record", number(k))
			}
			return
		}
		entries, lo := uint64(0), key1(nil, tagTrash, number(k))
		err := scan(c.r, lo, kv.PrefixEnd(lo), false, func(_, _ []byte) (bool, error) { entries++; return true, nil })
		if c.ok(err) && entries != it.entries {
			c.reportf("folder %d of the trash has %d entries, its record says %d", number(k), entries, it.entries)
		}
	})
}

func (c *checker) checkQuotas() error {
	var q Quota
	return c.each(tagQuota, q.decode, func(k []byte) {
		if n, err := getInode(c.r, fs.Ino(number(k))); !c.ok(err) || !n.HasQuota || n.Ino != q.Dir {
			c.reportf("a quota belongs to directory %d, which does not have one", number(k))
			note(&c.strays, bytes.Clone(k))
			return
		}
		c.found.History.Quotas++
		if q.Counting != 0 {
			return
		}
		// A damaged tree, which fails the count, has been reported already.
		if bytes, files, err := CountUsage(c.r, q.Dir); c.ok(err) && (bytes != q.Bytes || files != q.Files) {
			c.reportf("directory %d has %d bytes in %d files, its quota says %d in %d", q.Dir, bytes, files, q.Bytes, q.Files)
			note(&c.quotas, Quota{Dir: q.Dir, Bytes: bytes - q.Bytes, Files: files - q.Files})
		}
	})
}
