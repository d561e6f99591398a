package model

import (
	"maps"
	"net/url"
	"path"
	"slices"
	"strings"
)

// The steps of this file are those in which colleagues work in each other's folders.

// workInShare returns the steps that share a folder, have colleagues fill it, perhaps share a part
// of it, and then narrow or end the first share, take a colleague out of his teams, or let one
// move something out.
func workInShare(c *chooser) []step {
	dir, with := c.teamFolder(), oneOf(c, red, blue, red, blue, ben, cat)
	colleague := oneOf(c, map[party][]party{red: {ann, ben}, blue: {ben, cat}, ben: {ben}, cat: {cat}}[with]...)
	sub := path.Join(dir, c.freshName("d"))
	steps := slices.Concat(granting(dir, with, "change"), makingFolder(sub, colleague),
		uploading(path.Join(dir, c.freshName("f")), colleague), c.uploadingTo(sub))
	if c.oneIn(2) {
		steps = append(steps, granting(sub, oneOf(c, persons...), oneOf(c, "view", "change"))...)
	}
	switch c.IntN(4) {
	case 0:
		return append(steps, granting(dir, with, "view")...)
	case 1:
		return append(steps, revoking(dir, with, intent.colleagues)...)
	case 2:
		kept := path.Join(dir, c.freshName("f"))
		return slices.Concat(steps, uploading(kept, (colleague+1)%dan), granting(kept, colleague, "view"),
			settingTeams(colleague, nil))
	}
	return append(steps, moving(sub, oneOf(c, "ann", "ben", c.teamFolder()), !c.oneIn(4), oneOf(c, persons...))...)
}

func narrowShare(c *chooser) []step {
	p := c.teamFolder()
	return granting(p, c.anyColleague(p), "view")
}

// topOf returns the folder of the office that has a path.
func topOf(p string) string {
	top, _, _ := strings.Cut(p, "/")
	return top
}

// takesFromOwner reports whether a person's move would take others' files out of a colleague's
// folder.
func (w *world) takesFromOwner(person party, p, dir string) bool {
	owner := w.intent[topOf(p)].owner
	leaves := owner != administrator && owner != person && owner != w.intent[topOf(dir)].owner
	return leaves && !w.intent.ownsAll(person, p)
}

// domainOf returns the highest folder on the way to dir that is a person's, or is shared to change.
// It returns "" if there is none.
func (in intent) domainOf(dir string) string {
	way := append(above(dir), dir)
	slices.Sort(way)
	for _, p := range way {
		mayChange := slices.Contains(slices.Collect(maps.Values(in[p].may)), true)
		if in[p].owner != administrator || mayChange {
			return p
		}
	}
	return ""
}

// takesOut is like takesFromOwner, but also for the folder of a team.
func (in intent) takesOut(person party, p, dir string) bool {
	from, to := in.domainOf(path.Dir(p)), in.domainOf(dir)
	if person == administrator || from == "" || from == to || in[from].owner == person {
		return false
	}
	staysWithOwner := to != "" && in[from].owner != administrator && in[from].owner == in[to].owner
	return !staysWithOwner && !in.ownsAll(person, p)
}

// moverOf returns the first person from first on who can move a tree and decide about its shares
// afterwards, or else the administrator.
func (w *world) moverOf(p, dir string, first party) party {
	for i := range persons {
		person := persons[(int(first)+i)%len(persons)]
		cannotEmpty := func(q string) bool { return w.intent[q].isDir && !w.changes(person, q) }
		mayMove := w.changes(person, path.Dir(p)) && w.changes(person, dir) && w.readsAll(person, p) &&
			!slices.ContainsFunc(w.intent.below(p), cannotEmpty)
		if mayMove && (w.intent[p].owner == person || w.takesFromOwner(person, p, dir)) {
			return w.by(person, true)
		}
	}
	return w.by(administrator, true)
}

func moving(p, dir string, reshare bool, first party) []step {
	text := byLater + sh("console $BY /move$O/%s -d item=%s -d to=$O/%s", path.Dir(p), path.Base(p), dir)
	if reshare {
		text += " -d reshare=on"
	}
	return teamStep(text, []string{p, dir}, func(w *world) error {
		if within(dir, p) || dir == path.Dir(p) {
			return errUnsuited
		}
		by, to := w.moverOf(p, dir, first), path.Join(dir, path.Base(p))
		owner := w.intent[topOf(p)].owner
		isTaken := w.intent.takesOut(by, p, dir)
		mustBeInTrash := isTaken && w.takesFromOwner(by, p, dir) && w.changes(owner, path.Dir(p)) &&
			w.readsAll(owner, p) && w.office.roles[owner] == roleUser
		shares := w.sharesByName(p, to, by)

		form := url.Values{"item": {path.Base(p)}, "to": {w.shared(dir)}}
		if reshare {
			form.Set("reshare", "on")
		}
		notice, err := w.notice(by, "move", path.Dir(p), form)
		if err != nil {
			return err
		}
		w.intent.move(p, dir, reshare)
		for _, l := range w.links {
			l.ended = l.ended || isTaken && within(l.path, p)
		}
		if isTaken && reshare {
			w.recordMover(to, by)
		}
		if reshare {
			if err := w.judgeOwners(to, nil); err != nil {
				return err
			}
		}
		if mustBeInTrash {
			if err := w.judgeTrash(owner, p); err != nil {
				return err
			}
		}
		if reshare { // which may end shares, and says so
			return nil
		}
		return w.judgeLockedOut(shares, notice)
	})
}

// sharesByName returns the colleagues with whom each path of a tree is shared by name, by the path
// that it gets when the tree moves.
func (w *world) sharesByName(top, to string, mover party) map[string][]party {
	shares := map[string][]party{}
	for _, p := range w.intent.below(top) {
		for _, with := range w.intent.ownShares(p) {
			isColleague := slices.Contains(persons, with) && with != mover && !w.isGone(with)
			if isColleague && !slices.Contains(w.intent.ownersAbove(p), with) && !w.intent[p].onlyFolderCloses {
				shares[to+p[len(top):]] = append(shares[to+p[len(top):]], with)
			}
		}
	}
	return shares
}

// recordMover makes the mover the owner of a tree.
func (w *world) recordMover(top string, mover party) {
	var formerOwners []party
	for _, p := range w.intent.below(top) {
		formerOwners = append(formerOwners, w.intent[p].owner)
	}
	for _, p := range w.intent.below(top) {
		for _, former := range formerOwners {
			if former != mover && former != administrator {
				w.intent[p].doubt(former)
			}
		}
		w.intent[p].owner = mover
	}
}

// judgeTrash checks that the owner of a folder finds in her trash what has been taken out of it.
func (w *world) judgeTrash(owner party, p string) error {
	page, err := w.console(w.office.user(owner), "GET", url.URL{Path: "/trash" + w.shared(path.Dir(p))}, "")
	if err == nil && !strings.Contains(page.output, "<bdi>"+path.Base(p)+"<") {
		return faultf("intent: a colleague's move takes files from their owner", "%s's trash lacks %s", owner, p)
	}
	return err
}
