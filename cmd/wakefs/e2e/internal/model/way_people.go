package model

import (
	"encoding/json"
	"fmt"
	"net/url"
	"path"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/fs/node/admin"
)

// The steps of this file change who may use a file, in the console.
var peopleKinds = []kind{
	{"people: chown", 2, func(c *chooser) []step {
		p, to := c.anything(), oneOf(c, users...)
		owner, group := oneOf(c, "", "", fmt.Sprint(to.uid)), fmt.Sprint(oneOf(c, team, to.gid))
		form := url.Values{"owner": {owner}, "group": {group}}
		return c.changeRights("chown", p, form, sh("chown %s %s", owner+":"+group, p))
	}},
	{"people: permissions", 2, func(c *chooser) []step {
		p, mode := c.anything(), oneOf(c, fileModes...)
		if c.tree[p].isDir() {
			mode = oneOf(c, "755", "777", "700", "750", "711")
		}
		return c.changeRights("permissions", p, url.Values{"bits": {mode}}, sh(keepingSpecialBits, mode, p))
	}},
	{"people: share", 4, func(c *chooser) []step {
		p := c.anything()
		u, with := c.userFor(p), oneOf(c, users...)
		steps := []step{sharing{"grant", p, oneOf(c, "view", "change"), u, with}.step()}
		if c.oneIn(2) {
			steps = append(steps, sharing{"revoke", p, "", u, with}.step())
		}
		return steps
	}},
}

// keepingSpecialBits is a chmod that leaves setgid and sticky as they are.
const keepingSpecialBits = `chmod "$(stat -c %%04a %[2]s | cut -c1)"%[1]s %[2]s`

// addPeople makes ada and bob users, who log in by name. eve and root go on using their keys.
func (m *Model) addPeople() error {
	if !slices.ContainsFunc(m.kinds, func(k kind) bool { return strings.HasPrefix(k.name, "people:") }) {
		return nil
	}
	for _, u := range []*user{ada, bob} {
		out, err := m.wakefs("user", "add", u.name, "--uid", u.ids(), "--home", "", "--json")
		if err != nil {
			return err
		}
		var added admin.User
		if err := json.Unmarshal([]byte(out), &added); err != nil {
			return err
		}
		if err := m.acceptInvitation(m.accounts[u].browser, &added); err != nil {
			return err
		}
	}
	m.hasPeople = true
	return nil
}

// changeRights returns the step that posts a form, to do what a line of shell does.
func (c *chooser) changeRights(verb, p string, form url.Values, line string) []step {
	u := c.userFor(p)
	return []step{{text: sh("console %s /%s/$W/%s -d %s", u.name, verb, p, form.Encode()), take: func(w *world) error {
		if w.tree[p] == nil || w.tree.hasLinkOn(p) {
			return errUnsuited
		}
		if verb == "permissions" && w.tree[p].xattrs[accessACL] != "" {
			return errUnsuited // chmod would set the mask
		}
		product := func() (outcome, error) {
			return w.console(u, "POST", url.URL{Path: "/" + verb + w.abs(p)}, form.Encode())
		}
		a := action{product: product, twin: w.onTwin(u, line), atomic: true}
		if e := w.tree[p]; e.xattrs[accessACL] != "" || e.xattrs[defaultACL] != "" {
			a.adjusted = []string{p}
		}
		return w.act(a)
	}}}
}

// A sharing grants or revokes a colleague's access. No program does the same, so the twin adopts
// the result, and the kernel says whom that admits.
type sharing struct {
	verb, path, may string
	by, with        *user
}

func (s sharing) step() step {
	form := fmt.Sprintf("with=%d&may=%s&confirmed=yes", s.with.uid, s.may)
	return step{text: sh("console %s /%s/$W/%s -d %s", s.by.name, s.verb, s.path, form), take: func(w *world) error {
		before := w.tree
		if before[s.path] == nil || before.hasLinkOn(s.path) || int(before[s.path].uid) == s.with.uid {
			return errUnsuited
		}
		mayChmod, err := w.onTwin(s.by, sh("chmod u+r %s", s.path))()
		if err != nil {
			return err
		}
		got, err := w.console(s.by, "POST", url.URL{Path: "/" + s.verb + w.abs(s.path)}, form)
		if err != nil {
			return err
		}
		after, err := w.look()
		if err == nil {
			err = w.adopt(after, change{})
		}
		foreignWay := slices.ContainsFunc(above(s.path), func(dir string) bool { return !s.controls(before[dir]) })
		ownsAbove := func(u *user) bool {
			return slices.ContainsFunc(above(s.path), func(dir string) bool { return int(before[dir].uid) == u.uid })
		}
		readsInOwnFolder := ownsAbove(s.by) && slices.Contains(before[s.path].readers, s.by)
		mustWork := s.verb == "revoke" && (s.by == root || !ownsAbove(s.with)) || s.verb == "grant" && !foreignWay
		switch {
		case err != nil:
			return err
		case got.ok && !mayChmod.ok && !readsInOwnFolder:
			return faultf("rights: wakefs allows sharing, and the kernel no chmod", "it %v", mayChmod)
		case !got.ok && mayChmod.ok && mustWork:
			return faultf("rights: the kernel allows chmod, and wakefs no sharing", "it %v", got)
		case got.ok:
			w.succeed()
		}
		return s.judge(before, w.tree, got.ok)
	}}
}

func (s sharing) controls(e *entry) bool { return s.by == root || int(e.uid) == s.by.uid }

func (s sharing) judge(before, after tree, ok bool) error {
	mayChange := map[uint64]bool{}
	for p, e := range before {
		isBesideTheWay := s.verb == "grant" && slices.Contains(above(s.path), path.Dir(p))
		isHers := s.controls(e) || slices.ContainsFunc(above(p), func(dir string) bool { return s.controls(before[dir]) })
		if ok && isHers && (within(p, s.path) || within(s.path, p) || isBesideTheWay) {
			mayChange[e.ino] = true
		}
	}
	for _, p := range pathsOfBoth(before, after) {
		was, is := before[p], after[p]
		if was == nil || is == nil || was.String() != is.String() && !mayChange[was.ino] {
			return faultf("rights: sharing changes what it must not", "%s was %v, and is %v", p, was, is)
		}
		for _, reader := range is.readers {
			isHeir := reader.uid == int(before[s.path].uid) && s.by == root && was.uid != after[p].uid
			if reader != s.with && !isHeir && !slices.Contains(was.readers, reader) {
				return faultf("rights: sharing admits another user", "%s can now read %s", reader.name, p)
			}
		}
	}
	if ok && s.verb == "grant" && !slices.Contains(after[s.path].readers, s.with) {
		return faultf("rights: the colleague cannot read what is shared", "%s is %v", s.path, after[s.path])
	}
	return nil
}
