package state

import (
	"slices"
	"strings"

	"github.com/wakefs/wakefs/fs"
)

// The arrival of a unit announces only its first parts, so that a large folder costs no more than a
// small one. This file adds each other part, also one that has come after a marker, just before the
// part is overwritten or deleted. outcome_lost.go then treats it like the first ones.

// These bound the parts of one arrival. So many letters bring a person. A deletion may be meant,
// and then causes no letter, so deletions must leave room.
const (
	maxDeletedParts     = 2 * maxAnnouncedParts
	maxOverwrittenParts = 4 * maxAnnouncedParts
)

// announceDestroyed is for a file at a path whose bytes, or whose last name, the Tx is destroying.
// It calls at only if a function has units.
func (t *txn) announceDestroyed(n *inode, limit int, at func() (string, error)) error {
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
		if err := t.announceDestroyedTo(w, s, n, p, limit); err != nil {
			return err
		}
	}
	return nil
}

func (t *txn) announceDestroyedTo(w *subscriber, s *stats, n *inode, p string, limit int) error {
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
		isKnown := slices.ContainsFunc(mates, func(m fs.Invocation) bool {
			return m.Event.Ino == n.Ino && m.Announced.Overwritten == version.Overwritten
		})
		if isKnown || len(mates) >= limit {
			return false
		}
		inv.Announced.Mates = string(appendMate([]byte(inv.Announced.Mates), p, n, &version))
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
