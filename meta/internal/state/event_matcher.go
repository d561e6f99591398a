package state

import (
	"slices"
	"strings"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

// matcher holds the deployed triggers, compiled for matching, as of the start of a Tx.
type matcher struct {
	epoch uint64
	types fs.EventType // the union of the types that they subscribe to
	list  []subscriber
}

// subscriber is one deployed trigger.
type subscriber struct {
	name    string
	version string
	on      []pattern
	settle  int64 // nanoseconds
	live    int64 // when its current version was deployed, in ns

	owner      fs.Cred
	restricted bool // gets events only for files that owner can see
	foreign    bool // gets no events of its own changes
	once       bool // gets no arrival of a content that it has handled
	batches    bool // may postpone events

	needs       []need // those that are a head's own
	needsFolder bool   // it needs the whole folder of a head, which is then a marker
	hasFolders  bool   // a rule selects folders
	hasUnits    bool   // it has any of these, or strays
	hasDoubts   bool
}

type pattern struct {
	types      fs.EventType
	globs, not []glob

	named, temporary []glob // the two parts of not

	folders  []glob // the globs that select folders
	doubtful []glob
	guessed  []glob
	lowered  []glob // globs in lower case, if it has guessed
}

func patternOf(on *fs.Match) pattern {
	if on.Events&fs.EventEvery != 0 { // the globs of a schedule: no change concerns them
		return pattern{types: fs.EventEvery, globs: globs(on.Globs), not: globs(on.Not)}
	}

	p := pattern{types: on.Events, globs: globs(on.Globs)}
	for i := range on.Not {
		if i+1 == on.Temporary {
			p.temporary = globs(on.Not[i : i+1])
		} else {
			p.named = append(p.named, globs(on.Not[i:i+1])...)
		}
	}
	p.not = p.temporary // most triggers share this long list
	if len(p.named) > 0 {
		p.not = slices.Concat(p.named, p.temporary)
	}

	for _, g := range p.globs {
		if on.Events&fs.EventReady != 0 && selectsFolders(g) {
			p.folders = append(p.folders, g)
		}
	}

	if on.Doubtful != "" {
		p.doubtful = globs([]string{on.Doubtful})
	}
	if on.Guessed != "" {
		p.guessed = globs([]string{on.Guessed})
		for _, text := range on.Globs {
			p.lowered = append(p.lowered, globs([]string{strings.ToLower(text)})...)
		}
	}
	return p
}

// named returns the trigger with a name, or nil.
func (m *matcher) named(name string) *subscriber {
	i := slices.IndexFunc(m.list, func(w subscriber) bool { return w.name == name })
	if i < 0 {
		return nil
	}
	return &m.list[i]
}

// refresh reloads the triggers from the view if their epoch has changed. With off, it clears them.
func (m *matcher) refresh(r kv.Reader, epoch uint64, off bool) error {
	if off {
		*m = matcher{}
		return nil
	}
	if m.epoch == epoch {
		return nil
	}
	next := matcher{epoch: epoch}
	err := scan(r, []byte{tagTrigger}, tagEnd(tagTrigger), false, func(k, v []byte) (bool, error) {
		var tr fs.Trigger
		if err := parse(k, v, tr.Decode); err != nil {
			return false, err
		}
		// including a disabled one: its events stay queued until it is enabled
		if tr.Version != "" {
			next.add(&tr)
		}
		return true, nil
	})
	if err != nil {
		return err
	}
	*m = next
	return nil
}

func subscriberOf(tr *fs.Trigger) subscriber {
	w := subscriber{name: tr.Name, version: tr.Version, owner: tr.Owner, settle: tr.Settle, live: tr.Deployed, batches: tr.Batch > 0}
	for _, on := range tr.On {
		p := patternOf(&on)
		w.on = append(w.on, p)
		w.restricted = w.restricted || on.Events&fs.EventRestricted != 0
		w.foreign = w.foreign || on.Events&fs.EventForeign != 0
		w.once = w.once || on.Events&fs.EventUnhandled != 0
		w.hasFolders = w.hasFolders || len(p.folders) > 0
		w.hasUnits = w.hasUnits || len(p.folders)+len(p.guessed)+len(on.Needs) > 0
		w.hasDoubts = w.hasDoubts || len(p.doubtful) > 0
		if len(on.Needs) > 0 { // all rules with ready have the same
			w.setNeeds(on.Needs)
		}
	}
	return w
}

func (w *subscriber) setNeeds(names []string) {
	w.needsFolder = slices.Contains(names, ".")
	w.needs = nil
	for _, name := range names {
		if n := parseNeed(name); !n.isShared() {
			w.needs = append(w.needs, n)
		}
	}
}

// readyGlobs yields the globs of the rules with ready.
func (w *subscriber) readyGlobs(yield func(*glob) bool) {
	for i := range w.on {
		p := &w.on[i]
		for k := range p.globs {
			if p.types&fs.EventReady != 0 && !yield(&p.globs[k]) {
				return
			}
		}
	}
}

// excludes reports whether a rule with ready excludes a path, other than by !temporary.
func (w *subscriber) excludes(path string) bool {
	return slices.ContainsFunc(w.on, func(p pattern) bool { return p.types&fs.EventReady != 0 && anyMatches(p.named, path) })
}

func (w *subscriber) isTemporary(path string) bool {
	return slices.ContainsFunc(w.on, func(p pattern) bool { return anyMatches(p.temporary, path) })
}

func (m *matcher) add(tr *fs.Trigger) {
	w := subscriberOf(tr)
	for _, on := range tr.On {
		m.types |= on.Events
		if on.Events&fs.EventUncovered != 0 {
			m.types |= fs.EventFolder
		}
		if w.restricted && on.Events&(fs.EventCreate|fs.EventRemove) != 0 {
			m.types |= fs.EventRename // to the owner, a rename may look like a create or remove
		}
	}
	if w.hasUnits || w.hasDoubts {
		m.types |= fs.EventRemove
	}
	m.list = append(m.list, w)
}

// matches reports whether one of the trigger's rules includes all of types and matches the path.
func (w *subscriber) matches(types fs.EventType, path string) bool {
	for i := range w.on {
		p := &w.on[i]
		if p.types&types == types && anyMatches(p.globs, path) && !anyMatches(p.not, path) {
			return true
		}
	}
	return false
}

// wakes reports whether the trigger subscribes to an event.
//
// When a rename replaces a file, as when an editor saves, the remove event for the old file goes
// only to triggers that also get an event for the new one, since they may track files by inode. It
// would mislead a trigger that subscribes only to removals.
func (w *subscriber) wakes(e *event) bool {
	types := e.typ
	switch {
	case e.onlyReady:
		types |= fs.EventReady
	case e.before != nil, e.moved != nil && e.oldPath == "": // in a folder that has become visible
		return e.typ == fs.EventFolder && w.near(fs.EventArrive, e.path) ||
			e.typ == fs.EventArrive && w.matches(fs.EventArrive, e.path)
	case e.typ == fs.EventFolder:
		return w.watchesBelow(e.path, e.oldPath) || w.uncovers(fs.EventUncovered, e)
	case e.replaced && !w.matches(fs.EventRename, e.path) && !w.matches(fs.EventArrive, e.path):
		return false
	case e.moved != nil && e.typ == fs.EventArrive && w.uncovers(fs.EventArrive|fs.EventUncovered, e):
		return true
	case e.moved != nil:
		types |= fs.EventFolder
	}
	return w.matches(types, e.path) || e.typ == fs.EventRename && w.matches(types, e.oldPath)
}
