package model

import (
	"fmt"
	"path"
	"path/filepath"
)

var cpKinds = []kind{{"wakefs cp", 3, func(c *chooser) []step {
	from := c.anything()
	if c.crowded() {
		from = c.existing((*entry).isFile)
	}
	return []step{copyOutAndIn(from, c.nameFor(from))}
}}}

// copyOutAndIn copies a file or folder to the local disk and back, to a free name or over a file.
// Both copies must be what cp -a makes.
func copyOutAndIn(from, to string) step {
	text := sh(`L=$(mktemp -dp $T)/copy; wakefs cp -rT wakefs:/$W/%s $L; wakefs cp -rT $L wakefs:/$W/%s`, from, to)
	return step{text: text, take: func(w *world) error {
		source, old, dir := w.tree[from], w.tree[to], path.Dir(to)
		replaces := source.isFile() && old.isFile() && old.mtime != source.mtime
		hasFolder := dir == "." || w.tree[dir].isDir()
		isFree := old == nil && hasFolder
		if source == nil || source.isLink() || !isFree && !replaces {
			return errUnsuited
		}
		ours := filepath.Join(w.local, fmt.Sprint("ours", len(w.taken)))
		theirs := filepath.Join(w.local, fmt.Sprint("theirs", len(w.taken)))
		err := w.copyOut(from, ours, theirs)
		if err != nil {
			return err
		}
		product := func() (outcome, error) {
			stdout, stderr, code := w.Wakefs("cp", "-qrT", ours+"/copy", "wakefs:"+w.abs(to))
			return shellOutcome(code == 0, stdout+stderr), nil
		}
		// cp -a would leave a new folder the setgid bit that it inherits.
		twin := w.onTwin(root, sh("mv -T %s/copy %s", theirs, to))
		if replaces {
			twin = w.onTwin(root, sh("cp -aT %s/copy %s", theirs, to))
		}
		return w.act(action{product: product, twin: twin})
	}}
}

// copyOut makes a copy from wakefs in one new folder, and from the twin in another.
func (w *world) copyOut(p, ours, theirs string) error {
	_, err := root.shell(w.twin, sh("mkdir %[1]s %[2]s && cp -aT %[3]s %[2]s/copy", ours, theirs, p))
	if err == nil {
		_, err = w.wakefs("cp", "-qrT", "wakefs:"+w.abs(p), ours+"/copy")
	}
	if err != nil {
		return err
	}
	got, err := scan(ours, nil)
	if err != nil {
		return err
	}
	want, err := scan(theirs, nil)
	if err == nil && difference(got, want) != "" {
		err = faultf("twin: wakefs cp makes another local copy than cp -a", "%s", difference(got, want))
	}
	return err
}
