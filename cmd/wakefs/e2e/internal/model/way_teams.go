package model

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/url"
	"os"
	"path"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/fs/testkit"
)

// The steps of this file are those of an office that uses only the console and functions. They have
// no twin. Each records what it means, and judge_intent.go checks the outcome. Names are unique,
// and a person takes a step only where the manual lets her take all of it. Otherwise the
// administrator does.

const (
	teamSteps      = 24 // of a seed, after the first
	maxTeamFolders = 10
)

var (
	shareKind       = kind{"teams: share", 5, shareWithTeam}
	stopSharingKind = kind{"teams: stop sharing", 2, stopSharing}
	closeKind       = kind{"teams: close", 1, closeFolder}
)

var teamKinds = []kind{
	{"teams: folder", 3, makeTeamFolder},
	{"teams: upload", 2, uploadForTeam},
	shareKind,
	stopSharingKind,
	closeKind,
	{"teams: work in a share", 5, workInShare},
	{"teams: narrow a share", 2, narrowShare},
	{"teams: key", 2, addKey},
	{"teams: folder token", 2, addToken},
	{"teams: public link", 2, addPublicLink},
	{"teams: upload link", 1, addUploadLink},
	{"teams: move what has a link", 2, moveLinked},
	{"teams: role", 2, changeRole},
	{"teams: move", 4, moveForTeam},
	{"teams: move across a quota", 2, moveAcrossTeamQuota},
	{"teams: delete and restore", 3, deleteAndRestore},
	{"teams: restore a version", 2, restoreVersion},
	{"teams: a viewer's upload", 2, uploadAsViewer},
	{"teams: chown", 1, handOver},
	{"teams: join and leave", 2, changeTeams},
	{"teams: remove a user", 1, removeUser},
	{"teams: suspend and resume", 1, suspendAndResume},
	{"teams: result", 4, makeResult},
	{"teams: function", 2, tryFunction},
}

// RunTeams is like Run, with the steps of an office.
func (m *Model) RunTeams(seed uint64) *Failure {
	c := &chooser{Rand: rand.New(rand.NewPCG(seed, 1))}
	attempts := 0
	return m.newWorld(seed, testkit.Patience).run(func(w *world) []step {
		c.intent = w.intent
		attempts++
		switch {
		case len(w.taken) == 0:
			return []step{openOffice(c.oneIn(2))}
		case len(w.taken) <= teamSteps && attempts < 20*teamSteps:
			return c.steps(teamKinds)
		}
		return nil
	})
}

// Verdicts returns how often the intent has said that a person must read something, must not, or
// has left that open.
func (m *Model) Verdicts() (mustRead, mustNotRead, open int64) {
	return m.verdicts[must].Load(), m.verdicts[mustNot].Load(), m.verdicts[undecided].Load()
}

// shared returns a path of the office from the root of the file system. The watcher ignores it.
func (w *world) shared(p string) string { return path.Join("/office-"+w.name, p) }

// post sends a form that the console must accept.
func (w *world) post(by party, verb, p string, form url.Values) error {
	got, err := w.console(w.office.user(by), "POST", url.URL{Path: "/" + verb + w.shared(p)}, form.Encode())
	if err == nil && !got.ok {
		return faultf("intent: the console refuses "+w.kind(), "%s posts %v to /%s/%s: %v", nameOf(by), form, verb, p, got)
	}
	return err
}

// teamStep returns a step that needs the given paths. do must change nothing before it returns
// errUnsuited.
func teamStep(text string, paths []string, do func(*world) error) []step {
	return []step{{text: text, take: func(w *world) error {
		if w.office == nil || slices.ContainsFunc(paths, func(p string) bool { return w.intent[p] == nil }) {
			return errUnsuited
		}
		if err := do(w); err != nil {
			return err
		}
		w.succeed()
		for _, judge := range []func() error{w.judgeIntent, w.judgeRows, w.judgeCredentials, w.judgeLinks} {
			if err := judge(); err != nil {
				return err
			}
		}
		return nil
	}}}
}

// by returns the person who takes a step, and notes her in its text.
func (w *world) by(person party, can bool) party {
	if person == administrator || !can || w.isGone(person) || w.office.roles[person] != roleUser {
		person = administrator
	}
	last := &w.taken[len(w.taken)-1]
	last.text = "BY=" + nameOf(person) + "; " + last.text[strings.Index(last.text, "; ")+2:]
	return person
}

// byLater begins the text of a step that calls world.by.
const byLater = "BY=; "

// openOffice makes two homes, a folder that is closed to a team, and one that everybody reads.
func openOffice(inOneStep bool) step {
	closing := "console root /mkdir$O -d name=team; console root /permissions$O/team -d bits=700; " +
		"console root /grant$O/team -d with=red -d may=change"
	if inOneStep {
		closing = "console root /mkdir$O -d name=team -d with=red"
	}
	text := "open_office; " + closing +
		"; console root /mkdir$O -d name=common; console root /grant$O/common -d with=blue -d may=change"
	return step{kind: "teams: folder", text: text, take: func(w *world) error {
		if err := errors.Join(makeFolder(w.mounted(w.shared(".")), 0o755), w.enterOffice()); err != nil {
			return err
		}
		// Later seeds would search this folder whenever somebody leaves a team.
		w.cleanups = append(w.cleanups, func() error { return os.Chmod(w.mounted(w.shared(".")), 0o700) })
		type request struct {
			verb, path string
			form       url.Values
		}
		requests := []request{
			{"mkdir", ".", url.Values{"name": {"team"}}},
			{"permissions", "team", url.Values{"bits": {"700"}}},
			{"grant", "team", url.Values{"with": {w.office.name(red)}, "may": {"change"}}},
		}
		if inOneStep {
			requests = []request{{"mkdir", ".", url.Values{"name": {"team"}, "with": {w.office.name(red)}}}}
		}
		requests = append(requests, request{"mkdir", ".", url.Values{"name": {"common"}}},
			request{"grant", "common", url.Values{"with": {w.office.name(blue)}, "may": {"change"}}})
		for _, r := range requests {
			if err := w.post(administrator, r.verb, r.path, r.form); err != nil {
				return err
			}
		}
		w.intent = intent{
			"ann": closedTo(ann, ann), "ben": closedTo(ben, ben),
			"team": closedTo(red, administrator), "common": closedTo(blue, administrator),
		}
		w.intent["common"].may[everybody] = false
		return w.judgeIntent()
	}}
}

// recorded returns a path of the intent for which suits is true, or else a missing one.
func (c *chooser) recorded(suits func(p string, m *meant) bool) string {
	paths := slices.DeleteFunc(c.intent.paths(), func(p string) bool { return !suits(p, c.intent[p]) })
	if len(paths) == 0 {
		return "missing"
	}
	return oneOf(c, paths...)
}

func (c *chooser) teamFolder() string {
	return c.recorded(func(_ string, m *meant) bool { return m.isDir })
}

// teamItem returns a file or folder that is in another folder.
func (c *chooser) teamItem() string {
	return c.recorded(func(p string, _ *meant) bool { return path.Dir(p) != "." })
}

func (c *chooser) freshName(prefix string) string {
	c.tags++
	return fmt.Sprint(prefix, c.tags)
}

// writerOf returns the first person from first on who may change a folder, or the administrator.
func (w *world) writerOf(dir string, first party) party {
	for i := range persons {
		if person := persons[(int(first)+i)%len(persons)]; w.changes(person, dir) {
			return w.by(person, true)
		}
	}
	return w.by(administrator, true)
}

// controllerOf returns a person who decides about all of a tree, and can open and seal the way
// there: the owner of the tree or of a folder above, in turns. Otherwise it returns the
// administrator.
func (w *world) controllerOf(p string, suits func(party) bool) party {
	owners := append(w.intent.ownersAbove(p), w.intent[p].owner)
	for i := range owners {
		person := owners[(len(w.taken)+i)%len(owners)]
		if person == administrator {
			continue
		}
		needsOthers := slices.ContainsFunc(above(p), func(dir string) bool {
			isHers := w.intent[dir].owner == person || slices.Contains(w.intent.ownersAbove(dir), person)
			return !w.intent[dir].has(everybody) && (!isHers || w.reads(person, dir, w.intent[dir]) != must)
		})
		if suits(person) && !needsOthers && w.readsAll(person, p) {
			return w.by(person, true)
		}
	}
	return w.by(administrator, true)
}

func (w *world) readsAll(person party, top string) bool {
	return !slices.ContainsFunc(w.intent.below(top), func(p string) bool { return w.reads(person, p, w.intent[p]) != must })
}

func makeTeamFolder(c *chooser) []step {
	return makingFolder(path.Join(c.teamFolder(), c.freshName("d")), oneOf(c, persons...))
}

func makingFolder(p string, first party) []step {
	dir, name := path.Dir(p), path.Base(p)
	return teamStep(byLater+sh("console $BY /mkdir$O/%s -d name=%s", dir, name), []string{dir}, func(w *world) error {
		folders := slices.DeleteFunc(w.intent.paths(), func(p string) bool { return !w.intent[p].isDir })
		if len(folders) >= maxTeamFolders {
			return errUnsuited
		}
		by := w.writerOf(dir, first)
		w.intent[p] = w.intent[dir].child(by, true)
		return w.post(by, "mkdir", dir, url.Values{"name": {name}})
	})
}

func uploadForTeam(c *chooser) []step { return c.uploadingTo(c.teamFolder()) }

func (c *chooser) uploadingTo(dir string) []step {
	return uploading(path.Join(dir, c.freshName("f")), oneOf(c, persons...))
}

func uploading(p string, first party) []step {
	dir := path.Dir(p)
	return teamStep(byLater+sh("console $BY /put$O/%s -d x", p), []string{dir}, func(w *world) error {
		return w.uploadAs(w.writerOf(dir, first), p)
	})
}

func (w *world) uploadAs(by party, p string) error {
	w.intent[p] = w.intent[path.Dir(p)].child(by, false)
	return w.post(by, "put", p, url.Values{"x": {""}})
}

func shareWithTeam(c *chooser) []step {
	p := c.recorded(func(p string, _ *meant) bool { return path.Dir(p) != "." || c.oneIn(3) })
	return granting(p, oneOf(c, ann, ben, cat, dan, red, blue), oneOf(c, "view", "change"))
}

func granting(p string, with party, may string) []step {
	text := byLater + sh("console $BY /grant$O/%s -d with=%s -d may=%s -d confirmed=yes", p, with, may)
	return teamStep(text, []string{p}, func(w *world) error {
		if w.intent[p].owner == with || w.isGone(with) {
			return errUnsuited
		}
		by := w.controllerOf(p, func(person party) bool { return person != with })
		form := url.Values{"with": {w.office.name(with)}, "may": {may}, "confirmed": {"yes"}}
		return w.changeShare(by, "grant", p, form, func() { w.intent.share(p, with, may == "change") })
	})
}

// changeShare posts a form, records what it means, and judges the owners and the console's notice.
func (w *world) changeShare(by party, verb, p string, form url.Values, record func()) error {
	makers := w.makers(p)
	record()
	notice, err := w.notice(by, verb, p, form)
	if err == nil {
		err = w.judgeOwners(p, makers)
	}
	if err != nil {
		return err
	}
	return w.judgeHolders(p, notice)
}

func (w *world) isGone(p party) bool {
	return slices.Contains(persons, p) && w.office.gone[w.office.user(p)]
}

// ownShares returns the parties with whom a path is shared, and not the folder above.
func (in intent) ownShares(p string) []party {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(in[p].may)), func(with party) bool {
		dir := in[path.Dir(p)]
		isInherited := dir != nil && (dir.has(with) || dir.perhaps[with])
		return isInherited || with == everybody || with == in[p].owner
	})
}

func stopSharing(c *chooser) []step {
	p := c.recorded(func(p string, _ *meant) bool { return len(c.intent.ownShares(p)) > 0 })
	if c.intent[p] == nil {
		return nil
	}
	return revoking(p, oneOf(c, c.intent.ownShares(p)...), intent.ownShares)
}

// colleagues returns the parties with whom a path is shared, also through its folder.
func (in intent) colleagues(p string) []party {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(in[p].may)), func(with party) bool {
		return with == everybody || with == in[p].owner || slices.Contains(in.ownersAbove(p), with)
	})
}

// anyColleague returns one of a path's colleagues or, if it has none, any party.
func (c *chooser) anyColleague(p string) party {
	if c.intent[p] == nil || len(c.intent.colleagues(p)) == 0 {
		return red
	}
	return oneOf(c, c.intent.colleagues(p)...)
}

// revoking returns the step that closes a path to a party, if that is among its shares.
func revoking(p string, with party, shares func(intent, string) []party) []step {
	text := byLater + sh("console $BY /revoke$O/%s -d with=%s -d confirmed=yes", p, with)
	return teamStep(text, []string{p}, func(w *world) error {
		if !slices.Contains(shares(w.intent, p), with) || w.isGone(with) {
			return errUnsuited
		}
		by := w.controllerOf(p, func(party) bool { return !slices.Contains(w.intent.ownersAbove(p), with) })
		form := url.Values{"with": {w.office.name(with)}, "confirmed": {"yes"}}
		return w.changeShare(by, "revoke", p, form, func() { w.intent.unshare(p, with) })
	})
}

func closeFolder(c *chooser) []step {
	p := c.recorded(func(_ string, m *meant) bool { return m.isDir && m.has(everybody) })
	return teamStep(byLater+sh("console $BY /permissions$O/%s -d bits=700", p), []string{p}, func(w *world) error {
		if !w.intent[p].has(everybody) {
			return errUnsuited
		}
		by := w.controllerOf(p, func(person party) bool { return person == w.intent[p].owner })
		w.intent.close(p)
		return w.post(by, "permissions", p, url.Values{"bits": {"700"}})
	})
}

func moveForTeam(c *chooser) []step {
	return moving(c.teamItem(), c.teamFolder(), !c.oneIn(4), oneOf(c, persons...))
}

// moveAcrossTeamQuota returns the steps that put a file into a folder, give the home or the team's
// folder above that a quota, and move it out. The quota is meant to make no difference.
func moveAcrossTeamQuota(c *chooser) []step {
	p := c.recorded(func(p string, m *meant) bool { return m.isDir && path.Dir(p) != "." })
	top := topOf(p)
	dir := c.recorded(func(p string, m *meant) bool { return m.isDir && !within(p, top) })
	limiting := teamStep(sh("wakefs quota $O/%s 1GiB", top), []string{p}, func(w *world) error {
		w.counting.RLock()
		defer w.counting.RUnlock()
		_, err := w.wakefs("quota", w.shared(top), "1GiB")
		return err
	})
	return slices.Concat(c.uploadingTo(p), limiting, moving(p, dir, !c.oneIn(4), oneOf(c, persons...)))
}

// A deletion is a tree that the world's snapshot has.
type deletion struct {
	top     string
	removed intent
	former  *meant // its folder
	denied  []denial
}

// teamSnapshot returns the step that takes the world's snapshot.
func teamSnapshot(p string) []step {
	return teamStep(takeSnapshot().text, []string{p}, func(w *world) error {
		if err := errors.Join(w.dropSnapshot(), os.Mkdir(w.mounted(".past", w.name), 0o755)); err != nil {
			return err
		}
		w.snapshot = w.tree
		w.inSnapshot = intent{}
		for _, name := range w.intent.below(p) {
			m := w.intent[name]
			w.inSnapshot[name] = m.child(m.owner, m.isDir)
		}
		return nil
	})
}

// restoreFromSnapshot has the administrator restore a path.
func (w *world) restoreFromSnapshot(p string, form url.Values) error {
	got, err := w.console(root, "POST", url.URL{Path: "/restore/.past/" + w.name + w.shared(p)}, form.Encode())
	if err == nil && !got.ok {
		return faultf("intent: the console refuses a restore", "%s: %v", p, got)
	}
	return err
}

func (c *chooser) teamFile() string {
	return c.recorded(func(_ string, m *meant) bool { return !m.isDir })
}

// restoreVersion returns the steps that change who has a file, and restore its version from before
// that. The restore is meant to change nothing but the content.
func restoreVersion(c *chooser) []step {
	p := c.teamFile()
	change := revoking(p, c.anyColleague(p), intent.colleagues)
	if c.oneIn(3) {
		change = granting(p, oneOf(c, persons...), "view")
	}
	text := sh("console root /restore/.past/$W$O/%[1]s -d to=$O/%[1]s -d replace=yes -d confirmed=yes", p)
	restoring := teamStep(text, []string{p}, func(w *world) error {
		if w.inSnapshot[p] == nil {
			return errUnsuited
		}
		return w.restoreFromSnapshot(p, url.Values{"to": {w.shared(p)}, "replace": {"yes"}, "confirmed": {"yes"}})
	})
	return slices.Concat(teamSnapshot(p), change, restoring)
}

// uploadAsViewer returns the steps that let a party only view a file, and in which each person
// tries to replace it. Whether or not she may, the file is meant to keep its readers.
func uploadAsViewer(c *chooser) []step {
	p := c.teamFile()
	text := sh("for p in ann ben cat dan; do console $p /put$O/%s --url-query replace=yes -d y; done", p)
	replacing := teamStep(text, []string{p}, func(w *world) error {
		target := url.URL{Path: "/put" + w.shared(p), RawQuery: "replace=yes"}
		for _, person := range persons {
			if _, err := w.console(w.office.user(person), "POST", target, "y"); err != nil {
				return err
			}
		}
		return nil
	})
	return append(granting(p, c.anyColleague(p), "view"), replacing...)
}

// deleteAndRestore returns the steps that take a snapshot, perhaps take a right to a tree from
// somebody, delete the tree, change who has its folder, and restore the tree.
func deleteAndRestore(c *chooser) []step {
	p := c.teamItem()
	dir := path.Dir(p)
	var closing []step
	switch c.IntN(5) {
	case 0, 1:
		closing = revoking(p, c.anyColleague(p), intent.colleagues)
	case 2:
		closing = granting(p, c.anyColleague(p), "view")
	case 3:
		closing = shuttingOutStranger(p)
	}
	text := sh("console root /delete$O/%s -d confirmed=yes", p)
	deleting := teamStep(text, []string{p}, func(w *world) error {
		if !slices.Equal(w.inSnapshot.below(p), w.intent.below(p)) {
			return errUnsuited
		}
		denied, err := w.denials(w.intent.below(p))
		if err != nil {
			return err
		}
		w.deletion = &deletion{p, w.intent.remove(p), w.intent[dir].child(w.intent[dir].owner, true), denied}
		return w.post(administrator, "delete", p, url.Values{"confirmed": {"yes"}})
	})
	text = sh("console root /restore/.past/$W$O/%s -d confirmed=yes", p)
	restoring := teamStep(text, []string{dir}, func(w *world) error {
		if w.deletion == nil || w.deletion.top != p {
			return errUnsuited
		}
		w.intent.restore(p, w.deletion.removed, w.deletion.former)
		w.intent.keepClosed(w.inSnapshot, w.deletion.removed)
		denied := w.deletion.denied
		w.deletion = nil
		if err := w.restoreFromSnapshot(p, url.Values{"confirmed": {"yes"}}); err != nil {
			return err
		}
		return w.judgeDenials(denied)
	})
	between := c.steps([]kind{shareKind, stopSharingKind, closeKind})
	return slices.Concat(teamSnapshot(p), closing, deleting, between, restoring)
}

// shuttingOutStranger returns the step that closes a path to a user who has no account.
func shuttingOutStranger(p string) []step {
	line := sh("setfacl -nm u:%s:- ", strangerID)
	return teamStep(line+sh("$M1$O/%s", p), []string{p}, func(w *world) error {
		got, err := root.shell("/", line+quote(w.onMount(p)))
		if err == nil && !got.ok {
			err = fmt.Errorf("setfacl %v", got)
		}
		return err
	})
}

func handOver(c *chooser) []step {
	isPrivate := func(in intent, p string) bool {
		dir := in[path.Dir(p)]
		isInOpenFolder := dir == nil || dir.has(everybody)
		isClosed := !in[p].has(everybody) && !in[p].perhaps[everybody]
		return in[p].isDir && in[p].has(in[p].owner) && isClosed && isInOpenFolder
	}
	p := c.recorded(func(p string, _ *meant) bool { return isPrivate(c.intent, p) })
	to := oneOf(c, persons...)
	text := sh("console root /chown$O/%s -d owner=%s -d group=%[2]s -d below=on", p, to)
	return teamStep(text, []string{p}, func(w *world) error {
		if !isPrivate(w.intent, p) || w.intent[p].owner == to || w.isGone(to) {
			return errUnsuited
		}
		w.intent.chown(p, to)
		name := w.office.name(to)
		return w.post(administrator, "chown", p, url.Values{"owner": {name}, "group": {name}, "below": {"on"}})
	})
}

func changeTeams(c *chooser) []step {
	person := oneOf(c, persons...)
	return settingTeams(person, slices.DeleteFunc(slices.Clone(teams), func(party) bool { return c.oneIn(2) }))
}

func settingTeams(person party, in []party) []step {
	return teamStep(fmt.Sprint("set_teams ", person, " ", strings.Trim(fmt.Sprint(in), "[]")), nil, func(w *world) error {
		makers := w.makers(".")
		if err := w.setTeams(person, in, ""); err != nil {
			return err
		}
		if err := w.judgeLeaver(person, makers); err != nil {
			return err
		}
		return w.judgeFunction(person)
	})
}

func removeUser(c *chooser) []step {
	person := oneOf(c, persons...)
	return teamStep(sh("wakefs user remove %s", person), nil, func(w *world) error {
		if w.isGone(person) {
			return errUnsuited
		}
		if err := w.removePerson(person); err != nil {
			return err
		}
		return w.judgeFunction(person)
	})
}

func tryFunction(c *chooser) []step {
	person, dir := oneOf(c, persons...), c.teamFolder()
	return teamStep(sh("touch $M1$O/%s/wakes.%s; wakefs function wait", dir, person), []string{dir}, func(w *world) error {
		if err := w.judgeWaking(person, dir); err != nil {
			return err
		}
		return w.judgeFunction(person)
	})
}

// makeResult has a person upload a file, from which root's function or her own makes a result in a
// new folder: by itself, with a program, or with a second source. She then deletes that folder.
func makeResult(c *chooser) []step {
	in, out, first := c.teamFolder(), c.teamFolder(), oneOf(c, persons...)
	if c.oneIn(2) {
		out = in
	}
	sources := []string{path.Join(in, c.freshName("f"))}
	folder := path.Join(out, c.freshName("r"))
	verb, isHers, target := oneOf(c, "join", "join", "unpack"), c.oneIn(3), folder
	if verb == "join" {
		target = folder + "/f"
		if c.oneIn(2) {
			sources = append(sources, c.teamFile())
		}
	}
	caller := discreet(root).name
	if isHers {
		caller = "$BY"
	}
	text := byLater + fmt.Sprintf(`console $BY /put$O/%s -d x; call %s %s "$O/%s" $O/%s; `+
		"console $BY /delete$O/%s -d confirmed=yes", sources[0], caller, verb, strings.Join(sources, " $O/"), target, folder)
	return teamStep(text, append([]string{in, out}, sources[1:]...), func(w *world) error {
		maker := w.writerOf(in, first)
		if maker == administrator || !w.changes(maker, out) {
			return errUnsuited
		}
		runsAs := discreet(root)
		if isHers {
			runsAs = w.office.user(maker)
			if other := sources[len(sources)-1]; len(sources) > 1 && w.reads(maker, other, w.intent[other]) != must {
				return errUnsuited
			}
		}
		if err := w.uploadAs(maker, sources[0]); err != nil {
			return err
		}
		var from []string
		for _, p := range sources {
			from = append(from, w.shared(p))
		}
		got, err := w.call(runsAs, verb, strings.Join(from, " "), w.shared(target))
		if err != nil {
			return err
		}
		if !got.ok {
			return faultf("intent: a function cannot make a result", "it %v", got)
		}
		if err := w.judgeTeamResult(folder+"/f", out, sources, maker, isHers, verb == "unpack"); err != nil {
			return err
		}
		return w.post(maker, "delete", folder, url.Values{"confirmed": {"yes"}})
	})
}
