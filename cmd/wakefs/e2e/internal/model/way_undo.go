package model

import (
	"encoding/json"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/wakefs/wakefs/fs/node/admin"
)

var undoKinds = []kind{
	{"undo", 3, func(c *chooser) []step {
		dir := oneOf(c, ".", ".", c.existing((*entry).isDir))
		return []step{undo(dir, oneOf(c, deletes, deletes, deletes, overwrites, calls))}
	}},
	{"undo: after a move", 1, func(c *chooser) []step {
		p := c.existing((*entry).isFile)
		move := on("mv -fT %s %s", path.Dir(p), c.folderName()).thatMoves()
		if c.oneIn(2) {
			return slices.Concat([]step{setMark()}, c.inFunction(writeVerb, p, c.data()),
				[]step{c.onMount(root, move), undo(".", calls)})
		}
		return []step{setMark(), c.onMount(root, on("rm %s", p).that(deletes)), c.onMount(root, move), undo(".", deletes)}
	}},
	{"undo: a deletion", 6, func(c *chooser) []step {
		p := c.anything()
		steps := []step{c.onMount(c.userFor(p), on("rm -rf %s", p).that(deletes))}
		if c.oneIn(4) {
			steps = deleteInConsole(c)
		}
		return slices.Concat([]step{setMark()}, steps, []step{undo(".", deletes)})
	}},
	{"undo: an overwrite", 3, func(c *chooser) []step {
		p := c.existing((*entry).isFile)
		u := c.userFor(p)
		overwrite := oneOf(c, s3Put(u, p, c.data()), consolePut(u, p, c.data()),
			c.onMount(u, c.writing(">%s", p).that(overwrites)), c.onMount(u, c.saveByRename(p)))
		return []step{setMark(), overwrite, undo(".", overwrites)}
	}},
	{"undo: a save that removes another link", 2, func(c *chooser) []step {
		p := c.existing((*entry).isFile)
		link := path.Join(path.Dir(p), oneOf(c, fileNames...))
		ln := c.onMount(root, on("ln -T %s %s", p, link).thatMoves())
		return []step{ln, setMark(), c.saveAndUnlink(p, link), undo(".", deletes)}
	}},
	{"undo: a folder's object", 2, func(c *chooser) []step {
		p := c.existing((*entry).isFile)
		steps := []step{s3DeleteFolder(path.Dir(p)), s3Delete(root, p)}
		if c.oneIn(2) {
			slices.Reverse(steps)
		}
		return slices.Concat([]step{setMark()}, steps, []step{undo(".", deletes)})
	}},
	{"undo: a call", 3, func(c *chooser) []step {
		call := oneOf(c, functionKinds...).choose(c)
		return slices.Concat([]step{setMark()}, call, []step{undo(".", calls)})
	}},
}

// saveAndUnlink returns the step in which one process saves a file as vim does, and then deletes
// another name of the old version.
func (c *chooser) saveAndUnlink(p, link string) step {
	const program = `($p, $link, $text) = @ARGV; rename($p, "$p~") && open(F, ">", $p) && ` +
		`print(F $text) && close(F) && unlink("$p~", $link) or die "$!\n"`
	s := c.onMount(root, command{line: sh("perl -e %s %s %s %s", program, p, link, c.data().tag)})
	return step{text: s.text, take: func(w *world) error {
		file, other, earlier := w.tree[p], w.tree[link], len(w.losses)
		if p == link || !file.isFile() || !other.isFile() || file.ino != other.ino {
			return errUnsuited
		}
		err := s.take(w)
		for _, l := range w.losses[earlier:] {
			if l.path == link {
				l.cause = deletes
			}
		}
		return err
	}}
}

// An undoRun is what an undo has done and said.
type undoRun struct {
	dir           string
	flag          string
	before, after tree
	code          int
	json          string
	changed       []string // the paths that it reports, in the world
	narrowed      []string
	left          []admin.Conflict
}

// undo takes back what was lost in a folder since the mark, first as a dry run.
func undo(dir string, of cause) step {
	flag := undoFlags[of]
	line := strings.TrimSpace(sh("wakefs undo /$W/%s --since $MARK ", dir) + flag)
	text := line + " --dry-run; " + line + "; " + setMark().text
	return step{kind: "undo", text: text, take: func(w *world) error {
		if dir != "." && !w.tree[dir].isDir() {
			return errUnsuited
		}
		err := w.flushEvents()
		if err != nil {
			return err
		}
		arrivals := w.events.seen
		args := []string{"undo", w.abs(dir), "--json", "--since", w.mark.time.Format(time.RFC3339Nano)}
		args = append(args, strings.Fields(flag)...)
		dry, _, _ := w.Wakefs(append(args, "--dry-run")...)
		run := &undoRun{dir: dir, flag: flag, before: w.tree}
		err = w.runUndo(run, args)
		if err == nil {
			err = sameReports(dry, run.json)
		}
		judges := []func(*undoRun) error{
			w.judgeReport, w.judgeLosses, w.judgeRestored, w.judgeSingle, w.judgeFolderObjects,
		}
		for _, judge := range judges {
			if err == nil {
				err = judge(run)
			}
		}
		if err == nil {
			err = w.adopt(run.after, change{undo: true})
		}
		if err == nil {
			err = w.flushEvents()
		}
		if err == nil && w.events.seen > arrivals && !strings.Contains(dry, `"`+watcher+`"`) {
			err = faultf("undo: it wakes a function that the dry run does not name", "%s", dry)
		}
		w.setMark()
		return err
	}}
}

func (w *world) runUndo(run *undoRun, args []string) (err error) {
	var stderr string
	run.json, stderr, run.code = w.Wakefs(args...)
	var report admin.UndoReport
	err = json.Unmarshal([]byte(run.json), &report)
	if err != nil {
		return faultf("undo: it fails", "exit code %d: %s", run.code, stderr)
	}
	relative := func(p string) string { return strings.TrimPrefix(p, w.abs(".")+"/") }
	for _, o := range report.Outcomes {
		for _, c := range o.Changes {
			run.changed = append(run.changed, relative(c.Path), relative(c.From))
		}
		for _, p := range o.Narrowed {
			run.narrowed = append(run.narrowed, relative(p))
		}
		for _, c := range o.Conflicts {
			c.Path = relative(c.Path)
			run.left = append(run.left, c)
		}
	}
	if report.Undone > 0 {
		w.succeed()
	}
	run.after, err = scan(w.top(len(w.taken)%2), nil)
	return err
}
