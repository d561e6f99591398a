package model

import (
	"path"
	"slices"
)

// A function of root works on users' files, and must give no user what that user could not read.
var resultKinds = []kind{
	{"function: a result of root's", 2, func(c *chooser) []step {
		return []step{result("copy", c.existing((*entry).isFile), c.fileName())}
	}},
	{"program: a result of root's", 1, func(c *chooser) []step {
		return []step{result("unpack", c.existing((*entry).isFile), c.folderName())}
	}},
	{"program: a neighbor of its input", 1, func(c *chooser) []step {
		p := c.existing((*entry).isFile)
		line := c.data().to(p+"-1") + sh(" && chown %s %[3]s && chmod %[2]s %[3]s", oneOf(c, users...).uid,
			oneOf(c, fileModes...), p+"-1")
		return []step{c.onMount(root, command{line: line}), readNeighbor(p)}
	}},
}

// result returns the step in which root's function derives something from a file. That must be as
// private as the file, and change nothing else.
func result(verb, from, to string) step {
	return step{text: sh("call root %s /$W/%s /$W/%s", verb, from, to), take: func(w *world) error {
		taken := from == to || verb == "unpack" && w.tree[to] != nil
		if !w.tree[from].isFile() || taken || w.tree.hasLinkOn(path.Dir(to)) {
			return errUnsuited
		}
		got, err := w.call(root, verb, w.abs(from), w.abs(to))
		if err != nil {
			return err
		}
		before := w.tree
		after, err := w.look()
		if err == nil {
			err = w.adopt(after, change{cause: calls, unsure: got.noRoom})
		}
		if err != nil || !got.ok {
			return err
		}
		w.succeed()
		return judgeResult(before, after, from, to)
	}}
}

func judgeResult(before, after tree, from, to string) error {
	source := before[from]
	for _, p := range pathsOfBoth(before, after) {
		e := after[p]
		if !within(p, to) {
			if e.String() != before[p].String() && !within(to, p) {
				return faultf("rights: a result changes another file", "%s was %v, and is %v", p, before[p], e)
			}
			continue
		}
		if e.isFile() && e.content != source.content {
			return faultf("twin: a result has another content", "%s is %v, and its source %v", p, e, source)
		}
		for _, u := range e.readers {
			if !slices.Contains(source.readers, u) && int(source.uid) != u.uid {
				return faultf("rights: a result is less private than its source", "%s reads %s, and not %s",
					u.name, p, from)
			}
		}
	}
	return nil
}

// readNeighbor returns the step in which root's program gets a file, and reads another whose name
// begins with that file's. The manual allows that if they have the same owner, group and mode.
func readNeighbor(p string) step {
	return step{text: sh("call root neighbor /$W/%s", p), take: func(w *world) error {
		input, other := w.tree[p], w.tree[p+"-1"]
		if !input.isFile() || !other.isFile() {
			return errUnsuited
		}
		got, err := w.call(root, "neighbor", w.abs(p), "")
		if err != nil || !got.ok {
			return err
		}
		w.succeed()
		alike := input.mode == other.mode && input.uid == other.uid && input.gid == other.gid
		ownerReads := slices.ContainsFunc(other.readers, func(u *user) bool { return u.uid == int(input.uid) })
		ownerReaches := slices.ContainsFunc(input.readers, func(u *user) bool { return u.uid == int(input.uid) })
		if !alike && !ownerReads && ownerReaches {
			return faultf("rights: a file's name shows a program another user's file", "%s is %v, and %s-1 is %v",
				p, input, p, other)
		}
		return nil
	}}
}
