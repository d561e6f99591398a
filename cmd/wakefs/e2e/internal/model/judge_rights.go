package model

import (
	"fmt"
	"path"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"
)

// An outcome is what a user learns from a step.
type outcome struct {
	ok     bool
	noRoom bool // a quota has refused it
	output string
}

func (o outcome) String() string {
	if o.ok {
		return "succeeds with " + describe(o.output)
	}
	return "fails with " + describe(o.output)
}

// An action is something that a user does in wakefs, and on the twin.
type action struct {
	product, twin func() (outcome, error)
	cause         cause
	readOnly      bool // it only reads, so the trees are not compared
	atomic        bool // if it fails, it changes nothing
	sameErrors    bool // a failure has the same output and effects on both sides
	// mayRefuse is set if the manual says that this way in can do less here than a local disk.
	mayRefuse bool
	// adjusted are the paths whose ACLs wakefs changes beyond what the twin's command does.
	adjusted []string
}

// onTwin returns the twin's side of an action that a line of shell can do.
func (w *world) onTwin(u *user, line string) func() (outcome, error) {
	return func() (outcome, error) { return u.shell(w.twin, line, "OTHER="+w.twin) }
}

// act does an action on both sides. wakefs must allow what the kernel allows and nothing else, with
// the same result.
func (w *world) act(a action) error {
	got, err := a.product()
	if err != nil {
		return err
	}
	want, err := a.twin()
	if err != nil {
		return err
	}
	both := fmt.Sprintf("it %v; on the twin it %v", got, want)
	excused := !got.ok && (got.noRoom || a.mayRefuse)
	switch {
	case got.ok && !want.ok:
		return faultf("rights: wakefs allows "+w.kind()+", and the kernel does not", "%s", both)
	case excused:
	case want.ok && !got.ok:
		return faultf("rights: the kernel allows "+w.kind()+", and wakefs does not", "%s", both)
	case got.output != want.output && (got.ok || a.sameErrors):
		return faultf("rights: "+w.kind()+" shows something else than on the twin", "%s", both)
	case got.ok:
		w.succeed()
	}
	if a.readOnly {
		return nil
	}
	after, err := w.look()
	if err != nil {
		return err
	}
	for _, p := range a.adjusted {
		if err := w.adoptPermissions(p, after[p]); err != nil {
			return err
		}
	}
	if got.ok || a.sameErrors && !excused {
		return w.settle(after, change{cause: a.cause})
	}
	err = w.judgeRefusal(a, got, want, after)
	if err != nil {
		return err
	}
	return w.adopt(after, change{cause: a.cause, unsure: got.noRoom && !a.atomic})
}

// adoptPermissions gives an entry of the twin the mode and ACLs that it has in wakefs, unless that
// admits anybody but its former owner. judge_intent.go checks whom they leave out.
func (w *world) adoptPermissions(p string, e *entry) error {
	name := filepath.Join(w.twin, p)
	twin, err := scanEntry(unix.AT_FDCWD, name, nil)
	if err != nil || e == nil || e.isLink() || twin.permissions() == e.permissions() {
		return unlessMissing(err)
	}
	if twin.uid != e.uid || twin.gid != e.gid || twin.isDir() != e.isDir() {
		return nil // the comparison of the trees reports that
	}
	outsiders := slices.DeleteFunc(slices.Clone(users), func(u *user) bool {
		wasOwner := w.tree[p] != nil && int(w.tree[p].uid) == u.uid
		return wasOwner || u.access(name, unix.R_OK) == nil
	})
	if err := e.givePermissions(name); err != nil {
		return err
	}
	if e.isDir() {
		if err := unix.Setxattr(name, defaultACL, []byte(e.xattrs[defaultACL]), 0); err != nil {
			return err
		}
	}
	for _, u := range outsiders {
		if u.access(name, unix.R_OK) == nil {
			return faultf("rights: "+w.kind()+" admits another user", "%s reads %s, which is %v", u.name, p, e)
		}
	}
	return nil
}

// sealedIn returns those of the paths whose folders have an ACL, and so may have a passage.
func (t tree) sealedIn(paths ...string) []string {
	return slices.DeleteFunc(paths, func(p string) bool {
		dir := t[path.Dir(p)]
		return dir == nil || dir.xattrs[accessACL] == ""
	})
}

// judgeRefusal checks an action that has failed in wakefs, and may have got further on the twin.
func (w *world) judgeRefusal(a action, got, want outcome, after tree) error {
	twin, err := scan(w.twin, nil)
	if err != nil {
		return err
	}
	if got.noRoom && want.ok && !w.passesQuota(twin) {
		return faultf("quotas: "+w.kind()+" is refused although it fits", "it %v; %s", got, w.describeQuotas())
	}
	for _, p := range pathsOfBoth(w.tree, after) {
		was := w.tree[p].String()
		mayChange := !a.atomic && (twin[p].String() != was || isTemporary(p))
		if after[p].String() != was && !mayChange {
			return faultf("rights: "+w.kind()+" fails, and changes what it must not", "%s was %s, and is %v",
				p, was, after[p])
		}
	}
	return nil
}
