//go:build sim

package node

import (
	"errors"
	"fmt"
	iofs "io/fs"
	"math/rand/v2"
	"path"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/fs/wire"
	"github.com/wakefs/wakefs/triggers/wake"
)

// Two functions watch a desk, each under ready or arrive. "clerk" books, rejects, moves or removes
// a file, as the first word of its content says. "viewer" only reads. A person sends files and
// deals with them, and after each step every reader is asked about every file
// (sim_readers_test.go).

const (
	deskIn    = "/desk/in"
	deskSteps = 8
)

// A letter is the model of one name on the desk.
type letter struct {
	content string // unique, except for hard links
	sentTo  string
	path    string // "" once it has been deleted
	linked  bool

	pardoned bool // clerk books it, whatever it says
	isLatest bool // no later file has been sent to its path
	states   map[string]fs.FileState
}

func (l *letter) kind() string {
	switch {
	case l.pardoned:
		return "good"
	case strings.HasPrefix(path.Base(l.sentTo), "x"):
		return "bad"
	}
	return strings.Split(l.content, "-")[0]
}

// receipt names the file in which a function notes each of its successes with a letter. It is a log
// in the function's state, so the call has no effects that add up, and each link gets its own call.
func receipt(role, content, name string) string {
	return "/state/" + role + "/" + content + "-" + name + ".log"
}

type desk struct {
	*workshop
	rng     *rand.Rand
	events  map[string]string // by role
	letters []*letter
	serial  int
	lost    uint64 // the letters that clerk has removed before viewer saw them
}

var deskRoles = []string{"clerk", "viewer"}

func (w *workshop) prepareDesk(rng *rand.Rand) *desk {
	d := &desk{workshop: w, rng: split(rng), events: make(map[string]string)}
	for _, dir := range []string{"in", "failed", "done", "shelf", "pardons"} {
		d.mkdir("/desk/" + dir)
	}

	for _, role := range deskRoles {
		d.events[role] = pick(d.rng, "ready", "arrive")
		w.saveScript(d.rng, role, "on "+d.events[role]+" "+deskIn+"/**")
	}
	return d
}

func handleLetter(rng *rand.Rand, c *wake.Context, e wake.Event) error {
	dawdle(rng)
	content, err := c.ReadText(e.Path)
	if errors.Is(err, iofs.ErrNotExist) { // under arrive
		return nil
	}
	if err != nil {
		return err
	}

	l := letter{content: content, sentTo: e.Path, pardoned: c.Trigger() == "viewer" || c.Exists("/desk/pardons/"+content)}
	switch l.kind() {
	case "bad":
		return c.Reject(e, "bad")
	case "aside":
		return errors.Join(c.Rename(e.Path, "/desk/failed/"+content), c.Reject(e, "bad"))
	case "fail":
		return wake.Permanent(errors.New("failed"))
	case "move":
		err = c.Rename(e.Path, "/desk/done/"+content)
	case "remove":
		err = c.Remove(e.Path)
	}
	return errors.Join(err, addLine(c, receipt(c.Trigger(), content, e.Name), "once"))
}

func (d *desk) work(*rand.Rand) {
	for range deskSteps {
		pick(d.rng, d.send, d.send, d.send, d.sendInFolder, d.link, d.dismiss, d.shelve, d.remove, d.runAgain, d.runAgain)()
		d.askEveryReader()
	}
}

func (d *desk) do(what string, change func(p *process) error) {
	d.logf("at the desk: %s", what)
	d.onAnyMachine(d.rng, func(p *process) {
		d.must(what, change(p))
		d.must(what, syncAll(p.ctx, p.files))
	})
}

func (d *desk) mkdir(dir string) {
	d.do("making "+dir, func(p *process) error {
		_, err := p.files.MkdirAll(p.ctx, &fs.Cred{}, dir, 0o777)
		return err
	})
}

func (d *desk) move(from, to string) {
	d.do("moving "+from+" to "+to, func(p *process) error { return rename(p.ctx, p.files, from, to) })
}

// successes returns how often a function has succeeded with a letter, by what its calls have
// written.
func (d *desk) successes(role string, l *letter) (n int) {
	d.do("reading a receipt", func(p *process) error {
		text, err := readFile(p.ctx, p.files, receipt(role, l.content, path.Base(l.sentTo)))
		n = strings.Count(string(text), "\n")
		if fs.KindOf(err) == fs.KindNotFound {
			return nil
		}
		return err
	})
	return n
}

func (d *desk) setPaused(paused bool, roles ...string) {
	for _, role := range roles {
		d.setDisabled(operator{d.simulation, split(d.rng)}, role, paused)
	}
}

// any returns a letter that exists and fits, or nil.
func (d *desk) any(fits func(*letter) bool) *letter {
	list := slices.DeleteFunc(slices.Clone(d.letters), func(l *letter) bool { return l.path == "" || !fits(l) })
	if len(list) == 0 {
		return nil
	}
	return pick(d.rng, list...)
}

func (d *desk) newName(prefix string) string {
	d.serial++
	return fmt.Sprint(prefix, d.serial)
}

func (d *desk) add(sentTo, content string) *letter {
	for _, l := range d.letters {
		l.isLatest = l.isLatest && l.sentTo != sentTo
	}

	l := &letter{content: content, sentTo: sentTo, path: sentTo, isLatest: true, states: make(map[string]fs.FileState)}
	d.letters = append(d.letters, l)
	return l
}

func (d *desk) newContent() string {
	return d.newName(pick(d.rng, "good", "bad", "aside", "aside", "fail", "move", "remove") + "-")
}

// isFree reports whether no letter has a path.
func (d *desk) isFree(p string) bool {
	return !slices.ContainsFunc(d.letters, func(l *letter) bool { return l.path == p })
}

// send writes a letter, often to the path of an earlier one, and perhaps while viewer is paused.
func (d *desk) send() {
	name := deskIn + "/" + pick(d.rng, "a", "b")
	if !d.isFree(name) {
		name = deskIn + "/" + d.newName("n")
	}
	isSlow := d.rng.IntN(3) == 0
	if isSlow {
		d.setPaused(true, "viewer")
	}

	l := d.add(name, d.newContent())
	d.logf("at the desk: sending %s to %s", l.content, name)
	d.put(d.rng, name, l.content)
	if isSlow {
		d.settledStates("clerk")
		d.setPaused(false, "viewer")
	}
	d.arrive(l, deskRoles...)
}

// arrive updates the model when the calls of some functions for a letter have ended.
func (d *desk) arrive(l *letter, roles ...string) {
	for _, role := range deskRoles {
		d.settledStates(role)
	}

	if slices.Contains(roles, "clerk") {
		l.states["clerk"] = fs.FileDone
		switch l.kind() {
		case "bad":
			l.states["clerk"] = fs.FileRejected
		case "aside":
			l.states["clerk"], l.path = fs.FileRejected, "/desk/failed/"+l.content
		case "fail":
			l.states["clerk"] = fs.FileFailed
		case "move":
			l.path = "/desk/done/" + l.content
		case "remove":
			l.path = ""
		}
	}

	switch { // the two functions race
	case d.successes("viewer", l) > 0:
		l.states["viewer"] = fs.FileDone
	case l.path == "":
		l.states["viewer"] = fs.FileMissing
		d.lost++
	case l.path == l.sentTo && slices.Contains(roles, "viewer"):
		d.fatalf("viewer has not seen %s", l.path)
	case slices.Contains(roles, "viewer") || l.states["viewer"] == "":
		l.states["viewer"] = fs.FileMissing
	}
}

// sendInFolder renames the folder of a letter before its calls. Only ready follows it.
func (d *desk) sendInFolder() {
	from, to := deskIn+"/"+d.newName("d"), deskIn+"/"+d.newName("d")
	l := d.add(to+"/f", d.newName(pick(d.rng, "good", "bad", "fail")+"-"))

	d.setPaused(true, deskRoles...)
	d.mkdir(from)
	d.put(d.rng, from+"/f", l.content)
	d.move(from, to)
	d.setPaused(false, deskRoles...)

	l.states["clerk"] = fs.FileMissing
	d.arrive(l, slices.DeleteFunc(slices.Clone(deskRoles), func(role string) bool { return d.events[role] != "ready" })...)
}

// link gives a letter a further name, for which clerk may have another verdict.
func (d *desk) link() {
	old := d.any(func(l *letter) bool { return l.path == l.sentTo && !l.pardoned })
	if old == nil {
		return
	}

	l := d.add(deskIn+"/"+d.newName(pick(d.rng, "x", "n")), old.content)
	l.linked, old.linked = true, true
	d.do("linking "+old.path+" as "+l.path, func(p *process) error {
		file, err := p.files.Resolve(p.ctx, old.path, false)
		if err != nil {
			return err
		}
		dir, name, err := p.files.Parent(p.ctx, l.path)
		if err == nil {
			_, err = p.files.Link(p.ctx, &fs.Cred{}, file.Ino, dir.Ino, name)
		}
		return err
	})
	d.arrive(l, deskRoles...)
}

func (d *desk) dismiss() {
	role := pick(d.rng, deskRoles...)
	l := d.any(func(l *letter) bool { return l.states[role].NeedsPerson() })
	if l == nil {
		return
	}

	q := admin.DismissRequest{Trigger: role, Path: []byte(l.path)}
	if l.isLatest && d.rng.IntN(2) == 0 {
		q.Path = []byte(l.sentTo)
	}
	d.logf("at the desk: %s dismisses %s", role, q.Path)
	if _, accepted := ask[admin.Outcome](operator{d.simulation, split(d.rng)}, string(admin.DismissFile), q); !accepted {
		d.fatalf("%s cannot be dismissed", q.Path)
	}
	l.states[role] = fs.FileSkipped
}

// shelve moves a rejected letter away, which ends its alarms.
func (d *desk) shelve() {
	l := d.any(func(l *letter) bool {
		return l.states["clerk"] == fs.FileRejected && !l.linked && path.Dir(l.sentTo) == deskIn
	})
	if l == nil {
		return
	}

	d.move(l.path, "/desk/shelf/"+l.content)
	l.path = "/desk/shelf/" + l.content
	for role, state := range l.states {
		if state.NeedsPerson() {
			l.states[role] = fs.FileSkipped
		}
	}
}

func (d *desk) remove() {
	l := d.any(func(l *letter) bool { return !l.linked })
	if l == nil {
		return
	}

	d.do("removing "+l.path, func(p *process) error {
		dir, name, err := p.files.Parent(p.ctx, l.path)
		if err == nil {
			_, err = p.files.Unlink(p.ctx, &fs.Cred{}, dir.Ino, name, false)
		}
		return err
	})
	l.path, l.isLatest = "", false // which of its states a deleted file keeps is not modeled
}

// runAgain pardons the letters that need a person, and runs clerk on those.
func (d *desk) runAgain() {
	var chosen []*letter
	for _, l := range d.letters {
		if l.path != "" && l.states["clerk"].NeedsPerson() && (l.path == l.sentTo || l.isLatest) {
			chosen = append(chosen, l)
		}
	}

	for _, l := range chosen {
		d.put(d.rng, "/desk/pardons/"+l.content, "")
		for _, other := range d.letters {
			other.pardoned = other.pardoned || other.content == l.content
		}
	}

	q := admin.StateRunRequest{States: []fs.FileState{fs.FileRejected, fs.FileFailed, fs.FileMissing}}
	q.Trigger = "clerk"
	d.logf("at the desk: running %d files again", len(chosen))
	d.onAnyNode("clerk runs again", func(p *process, socket *wire.Admin) error {
		return admin.RunByState.Each(p.ctx, socket, q, func(admin.RunReport) error { return nil })
	})

	for _, l := range chosen {
		roles := []string{"clerk"}
		if l.path != l.sentTo {
			roles = deskRoles
		}
		l.path = l.sentTo
		d.arrive(l, roles...)
	}
}
