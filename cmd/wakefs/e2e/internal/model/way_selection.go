package model

import (
	"archive/zip"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"net/url"
	"path"
	"slices"
	"strings"
	"time"
)

// This file has the console's actions for several files at once.

// twoPaths returns paths of which neither is below the other, or nil.
func (c *chooser) twoPaths() []string {
	first, second := c.anything(), c.anything()
	for i := 0; i < 8 && (first == second || path.Dir(first) != path.Dir(second)); i++ {
		second = c.anything()
	}
	if within(first, second) || within(second, first) {
		return nil
	}
	return []string{first, second}
}

// selectionText returns the command that posts a selection at the top of the world.
func selectionText(u *user, verb string, paths []string) string {
	text := sh("console %s /%s/$W", u.name, verb)
	for _, p := range paths {
		text += sh(" --data-urlencode %s", "item="+p)
	}
	return text
}

// postSelection posts paths with one more field. The model's names need no escaping.
func (w *world) postSelection(
	u *user, verb string, paths []string, field, value string,
) (outcome, error) {
	form := url.Values{"item": paths, field: {value}, "confirmed": {"yes"}}
	return w.console(u, "POST", url.URL{Path: "/" + verb + w.abs(".")}, form.Encode())
}

func moveSelection(c *chooser) []step {
	paths, dir := c.twoPaths(), c.folder()
	if paths == nil {
		return nil
	}
	u := c.userFor(paths[0])
	var steps []step
	if !c.oneIn(3) { // few other folders are open to the user, and have both names free
		dir = path.Join(path.Dir(paths[0]), oneOf(c, folderNames...))
		steps = append(steps, c.onMount(u, on("mkdir %s", dir)))
	}
	if path.Dir(paths[0]) == dir || path.Dir(paths[1]) == dir {
		return nil
	}
	text := selectionText(u, "move", paths) + sh(" -d to=/$W/%s -d confirmed=yes", dir)
	return append(steps, step{text: text, take: func(w *world) error {
		var lines []string
		for _, p := range paths {
			to := path.Join(dir, path.Base(p))
			if w.crossesQuota(p, to) || w.tree.mayBeTakenOut(u, p, to) {
				return errUnsuited
			}
			lines = append(lines, sh(`test ! -e %[2]s -a ! -L %[2]s && mv -T %[1]s %[2]s`, p, to))
		}
		return w.act(action{
			product: func() (outcome, error) {
				return w.postSelection(u, "move", paths, "to", w.abs(dir))
			},
			twin:      w.onTwin(u, strings.Join(lines, " && ")),
			atomic:    true,
			mayRefuse: w.tree.hasLinkOn(paths[0], paths[1], dir),
			adjusted:  w.tree.sealedIn(path.Join(dir, path.Base(paths[0])), path.Join(dir, path.Base(paths[1]))),
		})
	}})
}

// deleteSelection deletes, and then undoes that, sometimes as another user.
func deleteSelection(c *chooser) []step {
	paths := c.twoPaths()
	if paths == nil {
		return nil
	}
	u := c.userFor(paths[0])
	undoer := oneOf(c, u, u, oneOf(c, users...))
	text := "began=$(date +%s%N); " + selectionText(u, "delete", paths) + " -d confirmed=yes; " +
		selectionText(undoer, "undelete", paths) + " -d deletion=$began+$(date +%s%N)+0"
	return []step{{text: text, take: func(w *world) error {
		before, began := w.tree, time.Now().UnixNano()
		err := w.act(action{
			product: func() (outcome, error) {
				return w.postSelection(u, "delete", paths, "confirmed", "yes")
			},
			twin:      w.onTwin(u, sh("rm -r %s %s", paths[0], paths[1])),
			cause:     deletes,
			mayRefuse: w.tree.hasLinkOn(paths...),
		})
		if err != nil || len(w.tree) == len(before) {
			return err
		}
		deletion := fmt.Sprint(began, time.Now().UnixNano(), 0)
		got, err := w.postSelection(undoer, "undelete", paths, "deletion", deletion)
		if err != nil {
			return err
		}
		after, err := w.look()
		if err != nil {
			return err
		}
		if err := w.judgeUndelete(undoer, before, after, undoer == u && !got.noRoom); err != nil {
			return err
		}
		return w.adopt(after, change{})
	}}}
}

// judgeUndelete checks that a user has brought back only deleted files that the user could read,
// into folders that the user may write to. With whole, that must be all of those with one name.
func (w *world) judgeUndelete(u *user, before, after tree, whole bool) error {
	names := map[uint64]int{}
	for _, e := range before {
		names[e.ino]++
	}
	for _, p := range pathsOfBoth(before, after) {
		old, now := before[p], after[p]
		readable := old != nil && (u == root || old.isLink() || slices.Contains(old.readers, u))
		switch {
		case w.tree[p] != nil:
			if now.String() != w.tree[p].String() {
				return faultf("console: undo changes what was not deleted", "%s is %v", p, now)
			}
		case now == nil:
			if whole && readable && names[old.ino] == 1 {
				return faultf("console: undo leaves out what was deleted", "%s, which was %v", p, old)
			}
		case !readable:
			return faultf("rights: undo brings back what the user could not read", "%s is %v", p, now)
		case now.content != old.content || now.isDir() != old.isDir():
			return faultf("console: undo brings back something else", "%s was %v, and is %v", p, old, now)
		case w.tree[path.Dir(p)] != nil:
			may, err := w.onTwin(u, sh("test -w %s/.", path.Dir(p)))()
			if err != nil {
				return err
			}
			if !may.ok {
				return faultf("rights: undo writes where the user may not", "%s is %v", p, now)
			}
		}
	}
	return nil
}

// downloadZip expects the files that find(1) can reach and read.
func downloadZip(c *chooser) []step {
	p := c.existing((*entry).isDir)
	u := c.userFor(p)
	return []step{{text: sh("console %s /zip/$W/%s", u.name, p), take: func(w *world) error {
		if !w.tree[p].isDir() {
			return errUnsuited
		}
		product := func() (outcome, error) {
			got, err := w.console(u, "GET", url.URL{Path: "/zip" + w.abs(p)}, "")
			if err != nil || !got.ok {
				return got, err
			}
			sums, err := sumsOfZip(got.output, path.Dir(p))
			return shellOutcome(true, sums), err
		}
		line := sh("test -r %[1]s && { find %[1]s -type f -exec sha256sum {} + 2>/dev/null; true; }", p)
		return w.act(action{product: product, twin: w.onTwin(u, line), readOnly: true})
	}}}
}

// sumsOfZip returns what sha256sum prints for the files of an archive that is unpacked in dir.
func sumsOfZip(archive, dir string) (sums string, err error) {
	z, err := zip.NewReader(strings.NewReader(archive), int64(len(archive)))
	if err != nil {
		return "", err
	}
	for _, f := range z.File {
		if !f.Mode().IsRegular() || f.Name == "NOT-INCLUDED.txt" {
			continue
		}
		r, err := f.Open()
		if err != nil {
			return "", err
		}
		content, err := io.ReadAll(r)
		if err := errors.Join(err, r.Close()); err != nil {
			return "", err
		}
		sums += fmt.Sprintf("%x  %s\n", sha256.Sum256(content), path.Join(dir, f.Name))
	}
	return sums, nil
}
