package command

import (
	"cmp"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"slices"

	"github.com/wakefs/wakefs/triggers/command/terminal"
	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/wake"
)

// No observer sees every write that a sandbox refuses, so this file guards the loss itself. A
// command line that removes its file, and leaves nothing of it in wakefs, fails if any write was
// refused. Otherwise its caller warns.
//
// Moving a file into the sandbox's /tmp is a copy and a removal. The transaction would keep the
// removal and not the copy. So any command fails if /tmp ends up with a file that it has removed.

// A loss is an input that a command line has removed, and has neither moved nor linked.
type loss struct {
	path      string // empty if there is none
	wasRead   bool
	hasResult bool   // it has written a file after it read the input
	refused   string // a path where it has tried to write, or ""
	isSuspect bool   // it may have tried to save the input elsewhere, and written a receipt
}

// noteRefused records any write that the sandbox has refused.
func (v *view) noteRefused(p string) {
	if v.typed != nil && !withinAny(p, v.typed.Without) {
		record(&v.misses.anyWrites, p)
	}
}

// findLoss is called when the program has ended. Any file that it has written after it read its
// input counts as derived from that, except for a cache, and a log beside its script.
func (v *view) findLoss(d *differences) (l loss) {
	for _, n := range v.nodes[1:] {
		p := n.path()
		isLog := n.isAppended && v.layers.InState(p)
		l.hasResult = l.hasResult || (n.derived && p != "" && !isLog && !isCache(p) && !script.Within(p, wake.WorkDir))
		switch {
		case n.inputPath == "" || n.inputPath == p:
		case p != "":
			return loss{}
		case n.attr.Nlink == 0 && n.attr.Size > 0 && v.nodeAt(n.inputPath) == nil:
			l.path, l.wasRead = cmp.Or(l.path, n.inputPath), v.readInput
		}
	}
	if l.path == "" {
		return l
	}

	// A write into a hidden folder of the machine ends with the lookup of that. Libraries look into
	// some of them too.
	for _, p := range d.onMachine {
		l.isSuspect = l.isSuspect || !withinAny(p, v.typed.Without)
		if !v.readInput || !slices.Contains(libraryDirs, p) {
			v.noteRefused(p)
		}
	}
	for _, p := range v.misses.anyWrites {
		l.refused, l.isSuspect = cmp.Or(l.refused, p), l.isSuspect || !isDispensable(p)
	}
	return l
}

// leavesNothing reports whether a command line that has ended has removed its file without a trace.
func (p *Process) leavesNothing() bool {
	isPrinted := p.loss.wasRead && p.hasPrinted && p.view.typed.savesOutput
	return p.loss.path != "" && !p.loss.hasResult && !isPrinted
}

// DiscardedInput returns the file that a command line which has ended may have lost, or "".
func (p *Process) DiscardedInput() string {
	if p.leavesNothing() || p.loss.isSuspect {
		return p.loss.path
	}
	return ""
}

// tookAnother is wake.Exit.TookAnother.
func (v *view) tookAnother() bool {
	if v.typed == nil || len(v.from) == 0 || v.readInput {
		return false
	}

	own := v.from[0]
	isAlike := func(p string) bool { return path.Dir(p) == path.Dir(own) && path.Ext(p) == path.Ext(own) }
	taken := slices.DeleteFunc(slices.Clone(v.removed), func(r removal) bool { return !isAlike(r.path) })
	hasAdded := slices.ContainsFunc(v.nodes[1:], func(n *node) bool { return (n.created || n.isMoved) && isAlike(n.path()) })
	return len(taken) == 1 && taken[0].path != own && !hasAdded
}

// headSize is how many bytes at the beginning of a file identify it, together with its size.
const headSize = 4096

// A removal is a file of the Host that has lost its name.
type removal struct {
	path string
	size int64
	head string // see node.head; empty if the file has another name now
}

// noteRemoved records that a node has lost the name p.
func (v *view) noteRemoved(n *node, p string, isUnlinked bool) {
	if n.created || v.layers.InState(p) || script.Within(p, wake.WorkDir) {
		return
	}
	n.isMoved = true
	r := removal{path: p, size: n.attr.Size}
	if isUnlinked && n.attr.Nlink <= 1 {
		r.head = n.head
	}
	v.removed = append(v.removed, r)
}

// checkRemoved returns an error if one of the directories has a file that the program has removed.
// No process of the sandbox may be left.
func (v *view) checkRemoved(dirs []string) error {
	bySize := map[int64][]removal{}
	for _, r := range v.removed {
		if r.head != "" && v.nodeAt(r.path) == nil {
			bySize[r.size] = append(bySize[r.size], r)
		}
	}
	if len(bySize) == 0 {
		return nil
	}

	for _, dir := range dirs {
		if err := v.findRemoved(dir, bySize); err != nil {
			return err
		}
	}
	return nil
}

func (v *view) findRemoved(dir string, bySize map[int64][]removal) error {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return fmt.Errorf("look for its input in /tmp: %w", err)
	}
	defer root.Close()

	// What the program has closed to its own user is skipped.
	return fs.WalkDir(root.FS(), ".", func(at string, e fs.DirEntry, err error) error {
		if err != nil || !e.Type().IsRegular() {
			return nil
		}
		info, err := root.Lstat(at)
		if err != nil || bySize[info.Size()] == nil {
			return nil
		}

		candidates, head := bySize[info.Size()], headOf(root, at)
		i := slices.IndexFunc(candidates, func(r removal) bool { return r.head == head })
		if i < 0 {
			return nil
		}
		at = choose(v.typed.isInImage(), pathInContainer(at), "/tmp/"+at)
		return wake.Permanent(fmt.Errorf("it has moved %q to %q, which is discarded when it ends, so nothing is changed; "+
			"move the file to a folder in wakefs, or remove that copy too", candidates[i].path, at))
	})
}

func headOf(root *os.Root, name string) string {
	f, err := root.Open(name)
	if err != nil {
		return ""
	}
	defer f.Close()

	head, err := io.ReadAll(io.LimitReader(f, headSize))
	if err != nil {
		return ""
	}
	return terminal.Digest(head)
}
