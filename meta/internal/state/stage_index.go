package state

import (
	"cmp"
	"hash/maphash"
	"slices"
	"strings"
	"unique"

	"github.com/RaduBerinde/btreemap"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

// A StageIndex finds the open events that concern a path, or descend from an event that did. It is
// only in memory, and reads the queue only when it is asked, so that functions which never wait for
// each other pay nothing. It reads each invocation once, and keeps 32 bytes for it and for each of
// its ancestors. Each hit is checked against the view.
//
// The zero value is empty. It must be used on the views of one file system, none older than the
// last, and is not safe for concurrent use.
type StageIndex struct {
	triggers matcher
	next     fs.InvocationID // all earlier invocations have been read
	entries  *btreemap.BTreeMap[stageKey, struct{}]
	read     int // invocations in entries, including those that have ended

	sources     map[fs.InvocationID]*unitSources // of the events for folders that have asked
	liveSources int                              // how many of those the last sweep has kept
}

type stageKey struct {
	trigger unique.Handle[string]
	folder  unique.Handle[string]
	name    uint64 // a hash, or 0 for fs.ReachSome of the folder
	id      fs.InvocationID
}

func compareStageKeys(a, b stageKey) int {
	switch {
	case a.trigger != b.trigger:
		return strings.Compare(a.trigger.Value(), b.trigger.Value())
	case a.folder != b.folder:
		return strings.Compare(a.folder.Value(), b.folder.Value())
	}
	return cmp.Or(cmp.Compare(a.name, b.name), cmp.Compare(a.id, b.id))
}

var stageSeed = maphash.MakeSeed()

func stageKeyOf(trigger string, a *fs.Ancestor, id fs.InvocationID) stageKey {
	if a.Reach == fs.ReachSome {
		return stageKey{unique.Make(trigger), unique.Make(a.Path), 0, id}
	}
	return stageKey{unique.Make(trigger), unique.Make(dirOf(a.Path)), maphash.String(stageSeed, baseOf(a.Path)) | 1, id}
}

// stagePage is how many invocations of each kind Update reads at once. The leader accepts no Tx
// meanwhile.
const stagePage = 1024

// Update reads some of the invocations that are new in a view. The other methods need a view for
// which it has reported current.
func (x *StageIndex) Update(r kv.Reader) (current bool, err error) {
	c, err := GetCounters(r)
	if err != nil {
		return false, err
	}
	if x.entries == nil || x.triggers.epoch != c.Epoch { // rules and names may have changed
		*x = StageIndex{next: 1, entries: btreemap.New[stageKey, struct{}](32, compareStageKeys)}
		if err := x.triggers.refresh(r, c.Epoch, false); err != nil {
			return false, err
		}
	}
	if x.next >= c.NextInvocation {
		return true, nil
	}
	if err := x.forgetIfStale(r); err != nil {
		return false, err
	}

	end := c.NextInvocation
	for _, tag := range []byte{tagInvocation, tagLetter, tagKept} {
		left := stagePage
		err := scan(r, key1(nil, tag, x.next), key1(nil, tag, end), false, func(k, v []byte) (bool, error) {
			left--
			if left < 0 {
				end = fs.InvocationID(number(k))
				return false, nil
			}
			return true, x.addStored(r, k, v)
		})
		if err != nil {
			return false, err
		}
	}
	x.next = end
	return end == c.NextInvocation, nil
}

// forgetIfStale starts again if most of the invocations in the index have ended. Only a search
// removes those one by one.
func (x *StageIndex) forgetIfStale(r kv.Reader) error {
	if x.read < 2*stagePage {
		return nil
	}

	live := uint64(0)
	err := eachStats(r, func(s *stats) { live += s.Backlog + s.Dead })
	if err == nil && uint64(x.read) > 2*live {
		x.next, x.read = 1, 0
		x.entries.Clear(false)
	}
	return err
}

func (x *StageIndex) addStored(r kv.Reader, k, v []byte) error {
	if k[0] != tagKept {
		var inv fs.Invocation
		err := parse(k, v, inv.Decode)
		x.add(&inv)
		x.read++
		return err
	}

	var kept keptEvent
	if err := parse(k, v, kept.decode); err != nil {
		return err
	}
	e, err := kept.open(r)
	if e != nil {
		x.add(&e.Invocation)
	}
	return err
}

func (x *StageIndex) add(inv *fs.Invocation) {
	for _, a := range x.lineOf(inv) {
		if a.Path != "" {
			x.entries.ReplaceOrInsert(stageKeyOf(inv.Trigger, &a, inv.ID), struct{}{})
		}
	}
}

// lineOf returns the descent of an invocation, and then the invocation itself.
func (x *StageIndex) lineOf(inv *fs.Invocation) []fs.Ancestor {
	return append(slices.Clip(inv.Descent), x.triggers.named(inv.Trigger).ancestorOf(inv))
}

// search visits the open events of a trigger whose lines may have a path, or with below, anything
// below it. It may visit an event twice, and stops when visit returns false.
func (x *StageIndex) search(r kv.Reader, trigger, p string, below bool, visit func(*Open) bool) (more bool, err error) {
	name := unique.Make(trigger)
	inFolder := func(folder string) stageKey { return stageKey{trigger: name, folder: unique.Make(folder)} }
	exactly := func(k stageKey) [2]stageKey { return [2]stageKey{k, {k.trigger, k.folder, k.name, x.next}} }

	ranges := [][2]stageKey{exactly(stageKeyOf(trigger, &fs.Ancestor{Path: p}, 0)), exactly(inFolder(p))}
	for folder := p; folder != "/"; {
		folder = dirOf(folder)
		ranges = append(ranges, exactly(inFolder(folder)))
	}
	if below {
		prefix := strings.TrimSuffix(p, "/")
		ranges[1][1] = inFolder(p + "\x00")
		// The digit follows the slash.
		ranges = append(ranges, [2]stageKey{inFolder(prefix + "/"), inFolder(prefix + "0")})
	}

	var ended []stageKey
	defer func() {
		for _, k := range ended {
			x.entries.Delete(k)
		}
	}()
	for _, keys := range ranges {
		for k := range x.entries.Ascend(btreemap.GE(keys[0]), btreemap.LT(keys[1])) {
			e, err := GetOpen(r, k.id)
			switch {
			case err != nil:
				return false, err
			case e == nil:
				ended = append(ended, k)
			case !visit(e):
				return false, nil
			}
		}
	}
	return true, nil
}

// Descendants visits, once each, the open events that descend from an event for the file or unit at
// a path, or may do so. It stops when visit returns false.
func (x *StageIndex) Descendants(r kv.Reader, p string, visit func(*Open) bool) error {
	seen := make(map[fs.InvocationID]bool)
	descends := func(e *Open) bool {
		isAncestor := func(a fs.Ancestor) bool { return a.Path == p || a.Reach == fs.ReachSome && Within(p, a.Path) }
		if seen[e.ID] || !slices.ContainsFunc(e.Descent, isAncestor) {
			return true
		}
		seen[e.ID] = true
		return visit(e)
	}

	for i := range x.triggers.list {
		if more, err := x.search(r, x.triggers.list[i].name, p, false, descends); !more || err != nil {
			return wrapErr("descendants", p, err)
		}
	}
	return nil
}
