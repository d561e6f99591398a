package model

import (
	"path"
	"slices"

	"golang.org/x/sys/unix"
)

// A function works on users' files, and must give no user what that user could not read.
var resultKinds = []kind{
	{"function: a result without a named source", 5, func(c *chooser) []step {
		from := c.existing((*entry).isFile)
		verb := oneOf(c, "convert", "stream", "collect", "cat")
		return []step{passOn(oneOf(c, root, c.userFor(from)), verb, from, oneOf(c, c.fileName(), c.file()))}
	}},
	{"function: a move that gains no reader", 3, func(c *chooser) []step {
		from := c.existing((*entry).isFile)
		return []step{passOn(oneOf(c, root, c.userFor(from)), oneOf(c, "rename", "link", "mv"), from, c.fileName())}
	}},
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
	return step{text: sh("call %s %s /$W/%s /$W/%s", discreet(root).name, verb, from, to), take: func(w *world) error {
		taken := from == to || verb == "unpack" && w.tree[to] != nil
		if !w.tree[from].isFile() || taken || w.tree.hasLinkOn(path.Dir(to)) {
			return errUnsuited
		}
		got, err := w.call(discreet(root), verb, w.abs(from), w.abs(to))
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

// passOn returns the step in which a user's function puts a file's content at another name, without
// naming a source. Other than the owners, only readers of the file may then read that name.
func passOn(u *user, verb, from, to string) step {
	return step{text: sh("call %s %s /$W/%s /$W/%s", discreet(u).name, verb, from, to), take: func(w *world) error {
		source := w.tree[from]
		if !source.isFile() || source.size == 0 || w.tree[to].isDir() || from == to || w.tree.hasLinkOn(from, to) {
			return errUnsuited
		}
		got, err := w.call(discreet(u), verb, w.abs(from), w.abs(to))
		if err != nil {
			return err
		}
		before := w.tree
		after, err := w.look()
		if err == nil {
			err = w.adopt(after, change{cause: calls, unsure: true}) // it may have made copies
		}
		if err != nil || !got.ok || before[to] != nil && before[to].ino == source.ino {
			return err
		}

		w.succeed()
		made := after[to]
		for _, reader := range made.readers {
			isOwner := reader.uid == int(source.uid) || reader.uid == int(made.uid)
			if !isOwner && !slices.Contains(source.readers, reader) {
				return faultf("rights: a file gains a reader by "+verb, "%s reads %s, which is %v, and not %s",
					reader.name, to, made, from)
			}
		}
		return nil
	}}
}

// hasOtherNames reports whether the file that a path leads to has several hard links.
func (w *world) hasOtherNames(p string) bool {
	var st unix.Stat_t
	return unix.Stat(path.Join(w.twin, p), &st) == nil && st.Mode&unix.S_IFMT == unix.S_IFREG && st.Nlink > 1
}

// writeApart judges a function that writes a file with several names anew. Only one of the names
// may change, and it must gain no reader other than its owner.
func (w *world) writeApart(p string, product func() (outcome, error)) error {
	got, err := product()
	if err != nil {
		return err
	}
	before := w.tree
	after, err := w.look()
	if err != nil {
		return err
	}

	changed := slices.DeleteFunc(pathsOfBoth(before, after), func(name string) bool {
		return !before[name].isFile() || after[name].isFile() && after[name].ino == before[name].ino &&
			after[name].content == before[name].content
	})
	if len(changed) > 1 || len(changed) == 1 && !got.ok {
		return faultf("rights: a function writes into another hard link", "writing %s %v, and changes %v", p, got, changed)
	}
	for _, name := range changed {
		for _, u := range after[name].readers {
			isOwner := u.uid == int(after[name].uid) || u.uid == int(before[name].uid)
			if !isOwner && !slices.Contains(before[name].readers, u) {
				return faultf("rights: a file that is written anew gains a reader", "%s reads %s", u.name, name)
			}
		}
	}
	return w.adopt(after, change{cause: calls, unsure: true})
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
