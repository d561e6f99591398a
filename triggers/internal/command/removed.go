package command

import (
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"

	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/terminal"
	"github.com/wakefs/wakefs/triggers/wake"
)

// Moving a file into the sandbox's /tmp is a copy and a removal. The transaction would keep the
// removal and not the copy. So the command fails if /tmp ends up with a file that it has removed.

// headSize is how many bytes at the beginning of a file identify it, together with its size.
const headSize = 4096

// A removal is a file of the Host that has lost its name.
type removal struct {
	path string
	size int64
	head string // see node.head; empty if the file has another name now

	isLost bool // it has no other name
}

// noteRemoved records that a node has lost the name p.
func (v *view) noteRemoved(n *node, p string, isUnlinked bool) {
	if n.created || v.layers.InState(p) || script.Within(p, wake.WorkDir) {
		return
	}
	r := removal{path: p, size: n.attr.Size, isLost: isUnlinked && n.attr.Nlink <= 1}
	if r.isLost {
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
		if err := findRemoved(dir, bySize); err != nil {
			return err
		}
	}
	return nil
}

func findRemoved(dir string, bySize map[int64][]removal) error {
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
		return wake.Permanent(fmt.Errorf("it has moved %q to %q, which is discarded when it ends, so nothing is changed; "+
			"move the file to a folder in wakefs, or remove that copy too", candidates[i].path, "/tmp/"+at))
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
