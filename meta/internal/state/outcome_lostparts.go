package state

import (
	"slices"
	"strings"

	"github.com/wakefs/wakefs/fs"
)

// The arrival of a unit announces only its first parts, so that a large folder costs no more than a
// small one. This file adds each other part, also one that has come after a marker, just before the
// part is overwritten or deleted. outcome_lost.go then treats it like the first ones. So it does
// with any part that a client moves out of the unit. A function may have a reason for that, as an
// earlier stage that puts its sources away.

// These bound the parts of one arrival. So many letters bring a person. A deletion may be meant,
// and then causes no letter, so deletions must leave room.
const (
	maxDeletedParts     = 2 * maxAnnouncedParts
	maxOverwrittenParts = 4 * maxAnnouncedParts
)

// announceDestroyed is for a file at a path whose bytes, or whose last name, the Tx is destroying.
// It calls at only if a function has units.
func (t *txn) announceDestroyed(n *inode, limit int, at func() (string, error)) error {
	return t.announcePart(n, departure{}, limit, at)
}

// A departure says how a client is taking a part out of its unit. It is zero for other losses.
type departure struct {
	isMoved bool
	copy    fs.Ino // which an S3 client has made, and may keep in place of the part
}

// announceMoved is for a file or folder that a rename is about to take from a path.
func (t *txn) announceMoved(m *move, from string) error {
	hasContent := m.n.IsRegular() || (m.n.IsDir() && m.n.Entries > 0)
	if m.from == m.to || !hasContent || len(t.tx.Chain) > 0 {
		return nil
	}
	return t.announcePart(m.n, departure{isMoved: true}, maxDeletedParts, func() (string, error) { return from, nil })
}

func (t *txn) announcePart(n *inode, how departure, limit int, at func() (string, error)) error {
	for i := range t.m.triggers.list {
		w := &t.m.triggers.list[i]
		if !(w.hasParts() || w.hasFolders) || t.replay || t.events.isOwn(w) {
			continue
		}
		s, err := t.queue.stat(w.name)
		if err != nil {
			return err
		}
		if s == nil || s.Backlog+s.Dead == 0 || s.isConverter(w) {
			continue
		}

		p, err := at()
		if err != nil || p == "" {
			return err
		}
		if err := t.announcePartTo(w, s, n, p, how, limit); err != nil {
			return err
		}
	}
	return nil
}

func (t *txn) announcePartTo(w *subscriber, s *stats, n *inode, p string, how departure, limit int) error {
	heads, err := t.events.headsOfPart(w, p)
	if err != nil || len(heads) == 0 {
		return err
	}
	version, err := t.events.versionOf(n)
	if err != nil || !version.Whole {
		return err
	}
	_, folders, err := t.events.find(p)
	if err != nil {
		return err
	}
	if isNew, err := t.events.isUnusedPart(w, s, n, p, folders); !isNew || err != nil {
		return err
	}

	var damage error
	announce := func(inv *fs.Invocation) bool {
		// A stage may make its result again while the unit waits for that stage.
		isResult := n.Origin.Trigger != "" && n.Edited > inv.Announced.Tx
		isSettling := inv.Settling() && inv.RetryAt > t.tx.Time
		if inv.Trigger != w.name || inv.Event.Step > 0 || isResult || isSettling {
			return false
		}

		n.awaited = true
		mates, err := matesOf(inv)
		damage = orElse(damage, err)
		isKnown := slices.ContainsFunc(mates, func(m mate) bool {
			return m.Event.Ino == n.Ino && m.Announced.Overwritten == version.Overwritten && (how == departure{} || how == m.how)
		})
		if isKnown || len(mates) >= limit {
			return false
		}
		inv.Announced.Mates = string(appendMate([]byte(inv.Announced.Mates), p, n, &version, how))
		return true
	}

	for _, at := range heads {
		head, _, err := t.events.find(at)
		if err == nil && head != nil {
			err = t.editAnnounced(head.Ino, announce)
		}
		if err != nil {
			return err
		}
	}
	return damage
}

// headsOfPart returns the paths of the heads to whose units the file at a path belongs.
func (ev *txEvents) headsOfPart(w *subscriber, p string) (heads []string, err error) {
	if w.isTemporary(p) || w.excludes(p) {
		return nil, nil
	}
	if folder, _ := w.quietFolderOf(p); folder != "" {
		heads = append(heads, folder)
	}

	for _, dir := range w.headFoldersAbove(p) {
		var beginnings []string
		if w.needsFolder {
			_, beginnings = w.markerNames()
		}
		for _, n := range w.needs {
			beginnings = append(beginnings, w.beginningsOf(n, n.valuesIn(strings.TrimPrefix(p[len(dir):], "/")))...)
		}

		found, err := ev.headsIn(w, dir, beginnings)
		if err != nil {
			return nil, err
		}
		for _, head := range found {
			if head != p && slices.ContainsFunc(w.partsOf(head), func(part string) bool { return Within(p, part) }) {
				heads = append(heads, head)
			}
		}
	}
	return heads, nil
}

// mayBePart reports whether a path lies where a file can belong to a unit, now or with a later
// head.
func (w *subscriber) mayBePart(p string) bool {
	folder, _ := w.quietFolderOf(p)
	return folder != "" || (w.hasParts() && len(w.headFoldersAbove(p)) > 0)
}

// covers reports whether n has a place in a function's rules at a path. It has arrived at the path
// from, which is that of a part unless a rule selects it.
func (w *subscriber) covers(n *inode, p, from string) bool {
	return w.selects(n, p) || (!w.selects(n, from) && w.mayBePart(p))
}
