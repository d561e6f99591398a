package kcache

import (
	"time"

	"github.com/wakefs/wakefs/fs"
)

// This file keeps readers away from old pages while the kernel drops them.
//
// The thread that applies a reply with a new size or mtime first stores those, and then drops the
// file's pages, under no lock that a reader takes (fuse_change_attributes in fs/fuse/inode.c).
// Meanwhile, other threads would read old pages, with zeros between the old size and the new one.
// So while a changed file has readers:
//
//  1. A reply that may start the drop gets no lease, so that every read sends GETATTR first.
//  2. The next reply waits until the thread that received it has finished.
//
// That goes on until a reply has been applied that the kernel cannot have discarded.

const (
	// dropTakesPerPage is an upper bound on the CPU time that dropping 4 KiB takes.
	dropTakesPerPage = 5 * time.Microsecond
	// unseenRunsWithin is how soon a thread of another PID namespace is assumed to get a CPU.
	unseenRunsWithin = 2 * time.Millisecond
)

// pageDrop is a reply that may make its thread drop a file's pages. The inodeShard's mutex guards
// the field over, and the others are constant.
type pageDrop struct {
	reply
	certain bool // unless an earlier reply has dropped the pages, this one does
	over    bool // the thread has finished
}

// nextDrop returns the pageDrop that the reply to r is, or nil if it cannot start a drop. last is
// the file's previous one, and outdated says that the reply is the first to show new content.
func (k *Cache) nextDrop(r *Request, a *fs.Attr, last *pageDrop, outdated, crossed bool) *pageDrop {
	if !outdated && (last == nil || last.certain) {
		return nil
	}
	d := &pageDrop{certain: !crossed}
	d.reply = reply{thread: r.thread, unique: r.unique, ino: a.Ino, at: uptime()}
	if outdated {
		d.dropTakes = time.Duration(k.pages.takeCached(a)/4096+1) * dropTakesPerPage
	}
	// Time is the only evidence of an unseen thread, and a pause after each reply would slow down
	// all reads of a file that keeps changing.
	d.over = r.thread == 0 && !outdated
	return d
}

// holdsBack reports whether the reply to r must wait for the drop d, which may be nil.
func (k *Cache) holdsBack(d *pageDrop, r *Request) bool {
	switch {
	case d == nil || d.over || d.unique == r.unique: // a listing can name a file twice
		return false
	case d.thread == 0:
		return true
	}
	pending, _ := k.replies.pending(d.reply)
	return pending
}

// awaitDrop waits until a drop is over. If it may take longer than a reply is waited for, the next
// read drops the pages itself.
func (k *Cache) awaitDrop(d *pageDrop) {
	k.kernel.MayWait()
	finished := false
	if d.thread == 0 {
		time.Sleep(d.at + min(unseenRunsWithin+d.dropTakes, applyWithin) - uptime())
	} else {
		finished = k.replies.awaitOne(d.reply)
	}
	doubtful := !finished && uptime() < d.at+d.dropTakes
	k.inodes.update(d.ino, func(c *cachedAttr) {
		if doubtful && !d.over {
			c.data = 0
		}
		d.over = true
	})
}
