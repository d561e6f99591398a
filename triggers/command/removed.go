package command

import (
	"cmp"
	"fmt"
	"io"
	"io/fs"
	"math"
	"os"
	"path"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/wakefs/wakefs/triggers/command/internal/sandboxinit"
	"github.com/wakefs/wakefs/triggers/command/terminal"
	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/wake"
)

// No observer sees every write that a sandbox refuses, so this file guards the loss itself. A
// command line fails if it removes its file and saves nothing of it, unless it is a filter. A
// result may be a mere receipt, so it also fails if it removes its file after a refused write or
// connection.
//
// Moving a file into the sandbox's /tmp is a copy and a removal. The transaction would keep the
// removal and not the copy. So any command fails if /tmp ends up with a file that it has removed.

// A loss is an input that a command line has removed, or has moved into its state.
type loss struct {
	path      string // empty if there is none
	stored    string // where the state has that file now, or ""
	wasRead   bool   // it has read a file that it handles
	hasResult bool   // it has written a file after that, or has moved an input to a folder
	refused   string // a path where it has tried to write, or ""
	suspect   string // such a path at which it may have tried to save the input, or ""
}

// noteRefused records any write that the sandbox has refused.
func (v *view) noteRefused(p string) {
	if v.typed != nil && !withinAny(p, v.typed.Without) {
		record(&v.misses.anyWrites, p)
	}
}

// findLoss is called when the program has ended. Any file that it has written after it read a file
// that it handles counts as derived from that, except for a cache, a log beside its script, and a
// copy of the input there.
func (v *view) findLoss(d *differences) (l loss) {
	sizes := map[int64]bool{} // of the inputs that are gone
	for _, n := range v.nodes[1:] {
		if v.isLost(n) {
			l.path, sizes[n.attr.Size] = cmp.Or(l.path, n.inputPath), true
		}
	}
	if l.path == "" {
		return l
	}

	firstRead := v.firstReadOfHandled()
	l.wasRead = firstRead != never
	for _, n := range v.nodes[1:] {
		p := n.path()
		inState := v.layers.InState(p)
		switch {
		case p == "" || script.Within(p, wake.WorkDir):
		case inState && (n.inputPath != "" || n.written && !n.isAppended && sizes[n.attr.Size]):
			l.stored = cmp.Or(l.stored, p)
		case isCache(p) || inState && n.isAppended:
		case n.lastWrite >= firstRead || n.inputPath != "" && n.inputPath != p:
			l.hasResult = true
		}
	}

	// A write into a hidden folder of the machine ends with the lookup of that. Libraries look into
	// some of them too.
	for _, p := range d.onMachine {
		if !withinAny(p, v.typed.Without) {
			l.suspect = cmp.Or(l.suspect, p)
		}
		if !l.wasRead || !slices.Contains(libraryDirs, p) {
			v.noteRefused(p)
		}
	}
	for _, p := range v.misses.anyWrites {
		l.refused = cmp.Or(l.refused, p)
		if !isDispensable(p) {
			l.suspect = cmp.Or(l.suspect, p)
		}
	}
	return l
}

// isLost reports whether a node is an input with content that no folder of the user has any more.
// A file that goes with the call's file counts only if that one has left too.
func (v *view) isLost(n *node) bool {
	if n.inputPath == "" || n.attr.Size == 0 || v.nodeAt(n.inputPath) != nil {
		return false
	}

	p := n.path()
	isGone := p == "" && n.attr.Nlink == 0 || v.layers.InState(p)
	return isGone && (script.Within(n.inputPath, v.from[0]) || v.hasLeft(v.from[0]))
}

// hasLeft reports whether the program has moved or removed a path, or a directory above it.
func (v *view) hasLeft(p string) bool {
	return slices.ContainsFunc(v.removed, func(r removal) bool { return script.Within(p, r.path) })
}

// never is later than any value of view.reads.
const never = math.MaxUint64

// firstReadOfHandled returns when the program first read an input, or another file that it has
// moved or removed, such as a part of a summary whose own file is only a marker.
func (v *view) firstReadOfHandled() uint64 {
	first := uint64(never)
	for _, n := range v.nodes[1:] {
		if n.firstRead > 0 && (n.inputPath != "" || n.isMoved) {
			first = min(first, n.firstRead)
		}
	}
	return first
}

// checkLoss returns an error if a command line that has exited with 0 would lose its file.
func (p *Process) checkLoss() error {
	l, t := p.loss, p.view.typed
	if l.path == "" {
		return nil
	}

	isSent := p.relay.hasSent.Load() || p.hasPrinted && t.savesOutput
	isSaved := l.hasResult || l.wasRead && isSent
	mayNeedNetwork := !t.isFilter && !slices.Contains(t.Without, terminal.Network)
	hasFailedToConnect := p.result.Connecting == sandboxinit.FailedAttempt
	// The advice is --filter, in place of --without-network.
	takesFilter := !isSaved || t.inImage || len(p.plan.Network.Listeners) > 0
	switch {
	case p.relay.hasMissed.Load() && !p.relay.hasSent.Load():
		return errUnsentInput(l.path)
	case hasFailedToConnect && (mayNeedNetwork || !isSaved && !t.isFilter):
		return errRemovesOffline(l.path, takesFilter)
	case l.stored != "" && (isSaved || t.isFilter):
		return nil
	case l.stored != "":
		return errStoresInput(l)
	case !isSaved && l.refused != "":
		return errLosesInput(l.path, l.refused)
	case !isSaved && !t.isFilter:
		return errRemovesInput(l.path)
	case isSaved && l.suspect != "":
		return errLosesInput(l.path, l.suspect)
	case mayNeedNetwork && p.result.Connecting == sandboxinit.UnknownAttempt:
		return errRemovesUnwatched(l.path, takesFilter)
	}
	return nil
}

// madeNothing is wake.Exit.MadeNothing, apart from the network.
func (v *view) madeNothing() bool {
	if v.typed == nil || len(v.from) == 0 || len(v.removed) > 0 {
		return false
	}

	changed := v.scope.givens.attrs[v.from[0]].ChangeTime
	stem, _, _ := strings.Cut(strings.TrimLeft(path.Base(v.from[0]), "."), ".")

	return !slices.ContainsFunc(v.nodes[1:], func(n *node) bool {
		p := n.path()
		if p == "" || script.Within(v.typed.results, p) || script.Within(p, wake.WorkDir) || v.layers.InState(p) && isCache(p) {
			return false
		}

		isChanged := n.written || n.created || n.links() > 1 || n.chosen != (wake.Change{})
		rest, isResult := strings.CutPrefix(p, v.typed.results+"/")
		isOwnResult := isResult && n.inputPath == "" && n.attr.Ino != 0 && isNamedAfter(rest, stem)
		return isChanged || isOwnResult && n.attr.ChangeTime.After(changed)
	})
}

// isNamedAfter reports whether a name in a path begins with a stem, which ends a word there.
func isNamedAfter(p, stem string) bool {
	return slices.ContainsFunc(strings.Split(p, "/"), func(name string) bool {
		rest, hasStem := strings.CutPrefix(name, stem)
		next, _ := utf8.DecodeRuneInString(rest)
		return hasStem && !unicode.IsLetter(next) && !unicode.IsDigit(next)
	})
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
