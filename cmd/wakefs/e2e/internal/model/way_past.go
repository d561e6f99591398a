package model

import (
	"os"
	"slices"
	"time"
)

var pastKinds = []kind{
	{"past: snapshot", 4, func(*chooser) []step { return []step{takeSnapshot()} }},
	{"past: read the snapshot", 6, func(c *chooser) []step { return []step{c.readPast(snapshot)} }},
	{"past: read the trash", 6, func(c *chooser) []step { return []step{c.readPast(trash)} }},
	{"past: close a file and lose it", 3, func(c *chooser) []step {
		p := c.anything()
		lose := on("rm -rf %s", p).that(deletes)
		if c.tree[p].isFile() && c.oneIn(2) {
			lose = c.saveByRename(p)
		}
		steps := []step{c.onMount(root, on("chmod go= %s", p)), c.onMount(root, lose)}
		if c.oneIn(3) {
			slices.Reverse(steps)
		}
		return slices.Concat([]step{takeSnapshot()}, steps, []step{c.readPast(oneOf(c, snapshot, snapshot, trash))})
	}},
	{"past: move a file away", 2, func(c *chooser) []step {
		p := c.anything()
		move := on("mv -fT %s %s", p, c.nameFor(p)).thatMoves()
		return []step{takeSnapshot(), c.onMount(root, move), c.readPast(snapshot)}
	}},
	{"past: save a file and move it away", 2, func(c *chooser) []step {
		p := c.existing((*entry).isFile)
		move := on("mv -fT %s %s", p, c.fileName()).thatMoves()
		return []step{
			takeSnapshot(), c.onMount(root, c.saveByRename(p)), c.onMount(root, move), c.readPast(oneOf(c, snapshot, trash)),
		}
	}},
	{"past: delete a folder with attributes", 1, func(c *chooser) []step {
		dir := c.existing((*entry).isDir)
		set := on("setfacl -dm "+c.aclEntry()+" %[1]s; setfattr -n user.tag -v kept %[1]s", dir)
		remove := on("rm -rf %s", dir).that(deletes)
		return []step{c.onMount(root, set), c.onMount(root, remove), c.readPast(trash)}
	}},
	{"past: forget", 1, func(c *chooser) []step {
		p := c.existing((*entry).isFile)
		return []step{c.onMount(root, c.saveWithBackup(p)), forget(p)}
	}},
}

// pastDelay is how long a mount may go by permissions that have changed. The manual says "about a
// second". It is a cache's timeout, so a busy machine does not make it longer.
const pastDelay = 3 * time.Second

// takeSnapshot replaces the world's snapshot.
func takeSnapshot() step {
	const text = "rmdir $M1/.past/$W 2>/dev/null; mkdir $M1/.past/$W"
	return step{kind: "past: snapshot", text: text, take: func(w *world) error {
		err := w.dropSnapshot()
		if err != nil {
			return err
		}
		w.snapshot = w.tree
		w.succeed()
		return os.Mkdir(w.mounted(".past", w.name), 0o755)
	}}
}

func (w *world) dropSnapshot() error {
	if w.snapshot == nil {
		return nil
	}
	w.snapshot = nil
	return os.Remove(w.mounted(".past", w.name))
}

// A part of the past is the world's snapshot, or its folder in the trash.
type part struct {
	path string // from the root of the file system, for the shell
	// open checks what root finds there. It returns the path, the entries and their rule.
	open func(w *world, mount string) (string, tree, pastRule, error)
}

var (
	snapshot = part{".past/$W/$W", (*world).openSnapshot}
	trash    = part{".past/deleted/$W", (*world).openTrash}
)

// readPast returns the step in which a user tries to read each entry, through one way in.
func (c *chooser) readPast(where part) step {
	u, way := oneOf(c, users...), oneOf(c, "1", "1", "2", "2", "console", "function")
	if way == "function" && len(u.groups) > 0 {
		way = "console" // a function lacks the groups
	}
	return step{text: sh("read_past %s %s ", way, u.name) + where.path, take: func(w *world) error {
		mount := w.Mounts[0]
		if way == "2" {
			mount = w.Mounts[1]
		}
		return await(pastDelay, func() error {
			top, entries, rule, err := where.open(w, mount)
			for _, p := range entries.paths() {
				if err == nil && !entries[p].isLink() {
					err = w.judgeRead(u, way, mount, top, p, entries[p], rule)
				}
			}
			return err
		})
	}}
}

// forget checks that no content stays in the trash that has had the path, unless a copy had it too.
// It ends what the judges expect of the past.
func forget(p string) step {
	return step{text: sh("wakefs history remove /$W/%s; ", p) + setMark().text, take: func(w *world) error {
		had := map[uint64]bool{}
		for _, l := range w.losses {
			had[l.entry().ino] = had[l.entry().ino] || l.path == p && l.entry().isFile()
		}
		w.counting.Lock()
		// It fails if history has nothing to forget.
		_, stderr, _ := w.Wakefs("history", "remove", w.abs(p))
		w.counting.Unlock()
		kept, err := scan(w.mounted(".past/deleted", w.name), nil)
		if unlessMissing(err) != nil {
			return err
		}
		for name, e := range kept {
			others := slices.ContainsFunc(w.losses, func(l *loss) bool {
				return l.entry().content == e.content && !had[l.entry().ino]
			})
			mine := slices.ContainsFunc(w.losses, func(l *loss) bool {
				return l.entry().content == e.content && l.path == p
			})
			if e.isFile() && mine && !others && !w.unsure {
				return faultf("past: forget leaves a file that had the path", "%s is %v; %s", name, e, stderr)
			}
		}
		for _, l := range w.losses {
			l.settled = true
		}
		w.setMark()
		w.succeed()
		return w.dropSnapshot()
	}}
}
