package model

import (
	"encoding/json"
	"fmt"
	"net/http"
	"path"
	"slices"

	"github.com/wakefs/wakefs/fs/node/admin"
)

// sameReports compares a dry run with the real one. Where a former content is kept can differ,
// since the real run itself adds to the trash.
func sameReports(dry, actual string) error {
	var texts [2]string
	for i, printed := range []string{dry, actual} {
		var report admin.UndoReport
		err := json.Unmarshal([]byte(printed), &report)
		if err != nil {
			return faultf("undo: it fails", "the dry run prints %q", printed)
		}
		for _, o := range report.Outcomes {
			for _, c := range o.Changes {
				texts[i] += fmt.Sprintln(" ", c.Kind, c.Path, c.From)
			}
			for _, p := range o.Narrowed {
				texts[i] += fmt.Sprintln("  narrows", p)
			}
			for _, c := range o.Conflicts {
				texts[i] += fmt.Sprintln("  leaves", c.Path, c.Reason)
			}
		}
	}
	if texts[0] != texts[1] {
		return faultf("undo: the dry run differs", "it has\n%sand the real run\n%s", texts[0], texts[1])
	}
	return nil
}

// judgeReport checks that the report names each path that has appeared or gone. If it has only one
// change, it cannot name a path that was there only in between.
func (w *world) judgeReport(run *undoRun) error {
	if (run.code == 0) != (len(run.left) == 0) {
		return faultf("undo: the exit code contradicts the report", "%d: %s", run.code, run.json)
	}
	for _, p := range pathsOfBoth(run.before, run.after) {
		named := slices.ContainsFunc(run.changed, func(changed string) bool { return within(p, changed) })
		if (run.before[p] == nil) != (run.after[p] == nil) && !named {
			return faultf("undo: it changes a path that it does not name", "%s; it names %q", p, run.changed)
		}
	}
	for _, p := range run.changed {
		inWorld := p != "" && !path.IsAbs(p)
		if inWorld && len(run.changed) == 2 && run.before[p] == nil && run.after[p] == nil {
			return faultf("undo: it names a path that it does not change", "%s", p)
		}
	}
	return nil
}

// judgeLosses checks that all that was deleted is back, or is named as left.
func (w *world) judgeLosses(run *undoRun) error {
	names := func(t tree, ino uint64) (n int) {
		for _, e := range t {
			if e.ino == ino {
				n++
			}
		}
		return n
	}
	for _, l := range w.losses[w.mark.losses:] {
		lost, now := l.entry(), run.after[l.path]
		back := now != nil && (now.ino == lost.ino || now.isDir() && lost.isDir())
		elsewhere := names(run.after, lost.ino) > names(run.before, lost.ino) // its folder was moved
		l.settled = l.settled || back || elsewhere || run.flag != ""
		i := slices.IndexFunc(run.left, func(c admin.Conflict) bool { return within(l.path, c.Path) })
		switch {
		case l.cause != deletes || !within(l.path, run.dir) || run.flag != "":
		case i < 0 && !l.settled:
			return faultf("undo: a deleted file stays missing, and is not named", "%s, which was %v: exit code %d",
				l.path, lost, run.code)
		case i >= 0 && run.left[i].Path == l.path && w.madeAgain(run, l.path):
			return faultf("undo: it stops at a folder that was made again", "%s: %s", l.path, run.left[i].Detail)
		}
	}
	return nil
}

// madeAgain reports whether a folder has the attributes of all that its path has lost, and a quota
// if one of those had.
func (w *world) madeAgain(run *undoRun, p string) bool {
	return run.before[p].isDir() && !slices.ContainsFunc(w.losses[w.mark.losses:], func(l *loss) bool {
		lost, now := l.entry(), run.before[p]
		lacksQuota := w.quotas[lost.ino] != limit{} && w.quotas[now.ino] == limit{}
		differs := l.path == p && (!sameFile(lost, now) || lacksQuota)
		return differs || l.cause != deletes && within(p, l.path)
	})
}

// judgeRestored checks that an undo of deletions changes no file, brings each back as it was last,
// and puts none where more users can reach it.
func (w *world) judgeRestored(run *undoRun) error {
	if run.flag != "" {
		return nil
	}
	for _, p := range pathsOfBoth(run.before, run.after) {
		old, e := run.before[p], run.after[p]
		if old != nil {
			if !sameFile(e, old) {
				return faultf("undo: it changes later work", "%s was %v, and is %v", p, old, e)
			}
			continue
		}
		n := w.inodes[e.ino]
		switch {
		case n == nil && (w.unsure || isTemporary(p)):
		case n == nil:
			return faultf("undo: it brings back what was never there", "%s is %v", p, e)
		case slices.Contains(run.narrowed, p) && e.content == n.last.content:
		case !sameFile(e, n.last):
			return faultf("undo: a file comes back changed", "%s was %v, and is %v", p, n.last, e)
		}
	}
	return nil
}

// sameFile compares two states of an inode. A folder's time changes with its entries.
func sameFile(a, b *entry) bool {
	if a == nil || b == nil {
		return a == b
	}
	x, y := *a, *b
	if a.isDir() {
		x.mtime = recent
		y.mtime = recent
	}
	return x.String() == y.String() && x.mtime == y.mtime
}

// judgeSingle checks an undo of the only change since the mark. Nothing can be in its way, so the
// tree must be as it was.
func (w *world) judgeSingle(run *undoRun) error {
	causes := w.mark.causes
	if len(causes) != 1 || causes[0] == "" || undoFlags[causes[0]] != run.flag || run.dir != "." {
		return nil
	}
	if run.code != 0 {
		return faultf("undo: it refuses what a step "+string(causes[0]), "%+v", run.left)
	}
	for _, p := range w.mark.tree.paths() {
		was, e := w.mark.tree[p], run.after[p]
		wasEmpty := was.isFile() && was.content == "" && causes[0] == overwrites // so nothing was lost
		if !sameFile(e, was) && !wasEmpty {
			return faultf("undo: the tree is not as before a step that "+string(causes[0]), "%s was %v of %d, and is %v",
				p, was, was.mtime, e)
		}
		if run.before[p] == nil && e.mtime != was.mtime {
			return faultf("undo: a folder comes back with another time", "%s", p)
		}
	}
	return nil
}

// judgeFolderObjects checks that a complete undo brings back the objects that stood for folders.
func (w *world) judgeFolderObjects(run *undoRun) error {
	for _, dir := range w.mark.folders {
		res, err := w.s3(root, "GET", w.name+"/"+dir+"/", "")
		if err != nil {
			return err
		}
		if res.Status != http.StatusOK && run.code == 0 && within(dir, run.dir) {
			return faultf("undo: a folder's object stays missing", "%s/: %d", dir, res.Status)
		}
	}
	return nil
}
