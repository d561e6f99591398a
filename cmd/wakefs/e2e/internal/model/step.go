package model

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
)

// A step can be taken in any world, so that a failure can be replayed without some of its steps.
type step struct {
	kind string
	text string // does the same in a shell that has read testdata/shell.sh
	take func(*world) error
}

// errUnsuited is the result of a step that has done nothing, because the tree lacks what it needs.
// Such a step is not printed.
var errUnsuited = errors.New("the step does not suit the tree")

// A kind chooses steps that belong together. It returns none if the tree has nothing that suits it.
type kind struct {
	name   string
	weight int // how often it is chosen
	choose func(*chooser) []step
}

func allKinds() []kind {
	return slices.Concat(mountKinds(), s3Kinds, consoleKinds, functionKinds, programKinds(), resultKinds,
		probeKinds, cpKinds, pastKinds, undoKinds, quotaKinds, codeKinds, confinedKinds, peopleKinds)
}

// A chooser draws the arguments of steps. Paths are relative to the top of the world.
type chooser struct {
	*rand.Rand
	tree   tree
	intent intent
	tags   int
}

// There are few names, so that steps meet. Two differ only in what URLs confuse.
var (
	folderNames = []string{"a", "b", "c"}
	fileNames   = []string{"f", "g", "x y", "x+y"}
	folderModes = []string{"755", "755", "777", "777", "1777", "2775", "2770", "700", "750", "711", "744", "733"}
	fileModes   = []string{"644", "600", "600", "640", "604", "664", "666", "622", "444"}
)

func oneOf[T any](c *chooser, list ...T) T { return list[c.IntN(len(list))] }

// oneIn returns true once in n times.
func (c *chooser) oneIn(n int) bool { return c.IntN(n) == 0 }

// steps returns the steps of one of the kinds.
func (c *chooser) steps(kinds []kind) []step {
	total := 0
	for _, k := range kinds {
		total += k.weight
	}
	for {
		i := 0
		for n := c.IntN(total); n >= kinds[i].weight; i++ {
			n -= kinds[i].weight
		}
		steps := kinds[i].choose(c)
		for j := range steps {
			if steps[j].kind == "" {
				steps[j].kind = kinds[i].name
			}
		}
		if len(steps) > 0 {
			return steps
		}
	}
}

// firstSteps gives each user a folder with something in it.
func (c *chooser) firstSteps() (steps []step) {
	for i, u := range users {
		home := folderNames[i]
		sub := path.Join(home, oneOf(c, folderNames...))
		line := sh("install -d -o %s -g %s -m %s %s", u.uid, oneOf(c, u.gid, team), oneOf(c, folderModes...), home)
		steps = append(steps, c.onMount(root, command{line: line}))
		line = sh("mkdir %s; ", sub) + c.data().to(home+"/f") + "; " + c.data().to(sub+"/"+oneOf(c, fileNames...))
		steps = append(steps, c.onMount(u, command{line: line}))
	}
	return steps
}

// existing returns a path of the tree for which suits is true, or else a made-up one. It avoids the
// names that programs have invented, which are others in a replay.
func (c *chooser) existing(suits func(*entry) bool) string {
	paths := slices.DeleteFunc(c.tree.paths(), func(p string) bool { return !suits(c.tree[p]) || isTemporary(p) })
	if len(paths) == 0 {
		return oneOf(c, folderNames...)
	}
	return oneOf(c, paths...)
}

func isTemporary(p string) bool {
	name := path.Base(p)
	return !slices.Contains(folderNames, name) && !slices.Contains(fileNames, name)
}

func (c *chooser) anything() string { return c.existing(func(*entry) bool { return true }) }

// folder returns a folder, and sometimes a link.
func (c *chooser) folder() string {
	return c.existing(func(e *entry) bool { return e.isDir() || e.isLink() && c.oneIn(2) })
}

// file returns a file, and sometimes a link or a name that may be free.
func (c *chooser) file() string {
	if c.oneIn(10) {
		return c.fileName()
	}
	return c.existing(func(e *entry) bool { return !e.isDir() })
}

// fileName returns a path for a file, which may exist.
func (c *chooser) fileName() string { return path.Join(c.folder(), oneOf(c, fileNames...)) }

// folderName returns a path for a folder, which may exist.
func (c *chooser) folderName() string {
	dir := c.folder()
	for strings.Count(dir, "/") > 1 || dir != "." && c.oneIn(5) {
		dir = path.Dir(dir)
	}
	return path.Join(dir, oneOf(c, folderNames...))
}

// nameFor returns another path for what is at p.
func (c *chooser) nameFor(p string) string {
	if c.tree[p].isDir() {
		return c.folderName()
	}
	return c.fileName()
}

// crowded reports whether the tree is too large for further copies of folders.
func (c *chooser) crowded() bool { return len(c.tree) > 25 }

// userFor returns who acts on a path: most often its owner or that of its folder.
func (c *chooser) userFor(p string) *user {
	if c.oneIn(10) {
		return root
	}
	e := c.tree[p]
	if e == nil || c.oneIn(4) {
		e = c.tree[path.Dir(p)]
	}
	for _, u := range users {
		if e != nil && int(e.uid) == u.uid && !c.oneIn(3) {
			return u
		}
	}
	return oneOf(c, users...)
}

// data is a content that no other step of the seed writes: a tag after spaces.
type data struct {
	size int
	tag  string
}

func (c *chooser) data() data {
	c.tags++
	// The largest size is not stored in the metadata.
	return data{oneOf(c, 10, 10, 100, 100, 300, 300, 1000, 1000, 20000), fmt.Sprint("v", c.tags)}
}

func (d data) String() string { return fmt.Sprintf("%*s", d.size, d.tag) }

// print returns a command that prints the data. The shell's own printf would not check its close.
func (d data) print() string { return fmt.Sprintf("/bin/printf %%%ds %s", d.size, d.tag) }

// to returns a command that writes the data to a file.
func (d data) to(p string) string { return d.print() + " >" + quote(p) }

// sh formats a line of shell. Each argument becomes one word, for a %s.
func sh(format string, args ...any) string {
	words := make([]any, len(args))
	for i, arg := range args {
		words[i] = quote(fmt.Sprint(arg))
	}
	return fmt.Sprintf(format, words...)
}
