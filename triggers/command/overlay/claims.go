package overlay

import (
	"path"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/triggers/command/terminal"
)

// A collection is the data in one directory whose names the script does not spell out, such as
// spool/* or rules.d/*. The first call that adds to a collection claims it. From then on, a name
// that a version adds to it is withheld, since it most likely stems from a trial in the terminal.
// The two folders themselves hold all sorts of files, so there each ending is a collection.

// maxClaimLines is the length of the journal, 1.6 MB, from which on only directories of the lower
// layer are claimed. A sender may choose the others.
const maxClaimLines = 1 << 16

func isAtTop(key string) bool { return path.Dir(key) == "." || path.Dir(key) == HomeDir[1:] }

// collectionOf returns the glob of the collection to which a key belongs, or "".
func collectionOf(key string, kept *terminal.Kept) string {
	dir, name, ending := path.Dir(key), path.Base(key), path.Ext(key)
	isCache := slices.ContainsFunc(strings.Split(key, "/"), terminal.IsCache)
	isShared := slices.Contains(terminal.SharedFolders, strings.TrimPrefix(dir, HomeDir[1:]+"/"))

	switch {
	case kept.Spells(name) || isCache || isShared || path.IsAbs(key) || terminal.IsCode(name):
		return ""
	case !isAtTop(key):
		return dir + "/*"
	case kept.Names("*" + ending):
		return dir + "/*" + ending
	}
	return ""
}

// Claims reports whether a key belongs to a collection to which calls have added.
func (j Journal) Claims(key string, kept *terminal.Kept) bool {
	collection := collectionOf(key, kept)
	return collection != "" && j[claimed.about(collection)]
}

// Withholds reports whether a version has added a key to a collection after calls have claimed it.
func (j Journal) Withholds(key string, kept *terminal.Kept) bool {
	return j.Claims(key, kept) && !j[seeded.about(key)]
}

// hasGlobs is false for the functions of releases 0.7.0 and 0.8.0.
func (l *Layers) hasGlobs() bool { return l.o.Terminal != nil && l.o.Terminal.Names != "" }

// withholds reports whether the program must not get an entry of the lower layer.
func (l *Layers) withholds(dir, name string, e *terminal.Entry) bool {
	if len(l.journal) == 0 || !l.hasGlobs() || e.Kind == terminal.Awaited {
		return false
	}

	key := l.keyOf(dir, name)
	if e.IsMissing() && isAtTop(key) { // it may be any file of the user's, so reading it must fail
		return false
	}
	return l.journal.Withholds(key, l.globs())
}

// claim is called for each name that the program has made, and has left in place.
func (l *Layers) claim(dir, name string) error {
	if !l.hasGlobs() || l.original(dir, name) != nil {
		return nil
	}
	mayComeAlong := l.globs().Names(path.Base(dir)) && len(l.journal) < maxClaimLines
	if !l.IsLayered(dir) && !mayComeAlong {
		return nil
	}
	collection := collectionOf(l.keyOf(dir, name), l.globs())
	if collection == "" || l.journal[claimed.about(collection)] {
		return nil
	}

	lines := []string{claimed.about(collection)}
	if d := l.dirs[dir]; d != nil {
		for seed := range d.lower {
			if key := l.keyOf(dir, seed); !isAtTop(key) || path.Ext(seed) == path.Ext(name) {
				lines = append(lines, seeded.about(key))
			}
		}
	}
	slices.Sort(lines)
	return l.note(lines...)
}
