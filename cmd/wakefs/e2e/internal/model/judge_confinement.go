package model

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/fs/node/admin"
)

// A confined function does what its user's function does within its folders, and nothing outside
// them. The folders are the values of its parameters, so those must be the ones in effect.

// confinedScript turns the agent into a confined one when it is appended.
//
//go:embed testdata/confined.txt
var confinedScript string

// A confinement is a user's agent with one folder to read, and one to write.
type confinement struct {
	user        *user
	read, write string
}

var confinedKinds = []kind{{"confined", 2, func(c *chooser) []step {
	f := confinement{read: c.folder(), write: c.folder()}
	if c.oneIn(4) {
		f.write = c.folderName()
	}
	f.user = oneOf(c, root, c.userFor(f.write)) // only its confinement stops a function of root
	steps := []step{f.deploy(c.oneIn(3))}
	for range 4 {
		steps = append(steps, f.choose(c))
	}
	return steps
}}}

// agent returns the name of the function, and of its folder of requests.
func (f confinement) agent(w *world) *user { return &user{name: w.name + "-" + f.user.name} }

// deploy returns the step that gives the agent its folders. With undone, it then gets all folders,
// and is rolled back.
func (f confinement) deploy(undone bool) step {
	text := sh("confine %s /$W/%s /$W/%s", f.user.name, f.read, f.write)
	if undone {
		text += sh("; confine %s / /; wakefs function rollback $W-%[1]s", f.user.name)
	}
	return step{text: text, take: func(w *world) error {
		name := f.agent(w).name
		w.cleanups = append(w.cleanups, func() error {
			_, err := root.shell(w.mounted("triggers"), sh("rm -f %[1]s.go %[1]s.params", name))
			return err
		})
		version, err := f.save(w, w.abs(f.read), w.abs(f.write))
		if err != nil || !undone {
			return err
		}
		_, err = f.save(w, "/", "/")
		if err != nil {
			return err
		}
		_, err = w.wakefs("function", "rollback", name, version)
		return err
	}}
}

// save saves the agent with these values, and returns the version that is then live.
func (f confinement) save(w *world, read, write string) (version string, err error) {
	name := f.agent(w).name
	err = makeFolder(w.mounted("requests", name), 0o755)
	if err != nil {
		return "", err
	}
	const line = `printf 'Read: %s\nWrite: %s\n' "$READ" "$WRITE" >$NAME.params && printf %s "$SCRIPT" >$NAME.go`
	saved, err := f.user.shell(w.mounted("triggers"), line, "NAME="+name, "READ="+read, "WRITE="+write,
		"SCRIPT="+strings.ReplaceAll(agentScript+confinedScript, "USER", name))
	if err != nil || !saved.ok {
		return "", errors.Join(err, fmt.Errorf("saving the confined agent %v", saved))
	}
	err = w.awaitIdle(name)
	if err != nil {
		return "", err
	}
	q := admin.FunctionRequest{Trigger: name, Brief: true}
	live, err := admin.Call[admin.FunctionDetail](context.Background(), w.node, "trigger.show", q)
	if err == nil && live.Refused != "" {
		err = fmt.Errorf("the confined agent is refused: %s", live.Refused)
	}
	return live.Version, err
}

// choose returns a call of the agent. Most of its paths are within the folders.
func (f confinement) choose(c *chooser) step {
	anywhere := func(p string) string {
		if c.oneIn(3) {
			return p
		}
		return path.Join(oneOf(c, f.read, f.write, f.write), path.Base(p))
	}
	p := c.file()
	inside := slices.DeleteFunc(c.tree.paths(), func(p string) bool {
		return c.tree[p].isDir() || isTemporary(p) || !f.mayRead(p)
	})
	if len(inside) > 0 && !c.oneIn(3) {
		p = oneOf(c, inside...)
	}
	switch c.IntN(9) {
	case 0:
		return f.call(listVerb, oneOf(c, f.read, c.folder()), "")
	case 1:
		return f.call(oneOf(c, writeVerb, appendVerb), p, c.data().tag)
	case 2:
		return f.call(mkdirVerb, anywhere(c.folderName()), "")
	case 3:
		return f.call(removeVerb, anywhere(c.anything()), "")
	case 4:
		return f.call(renameVerb, p, anywhere(c.fileName()))
	case 5:
		return f.call(linkVerb, p, anywhere(c.fileName()))
	case 6:
		return f.call(writeVerb, anywhere(c.fileName()), c.data().tag)
	}
	return f.call(readVerb, p, "")
}

func (f confinement) mayRead(p string) bool  { return within(p, f.read) || within(p, f.write) }
func (f confinement) mayWrite(p string) bool { return within(p, f.write) }

// call returns the step in which the agent calls a verb. For rename and link, arg is a path.
func (f confinement) call(v verb, p, arg string) step {
	cmd := command{paths: []string{p}, readOnly: v.name == readVerb.name || v.name == listVerb.name}
	cmd.moves = v.name == renameVerb.name || v.name == linkVerb.name
	text := sh("call $W-%s %s /$W/%s %s", f.user.name, v.name, p, arg)
	if cmd.moves {
		cmd.paths = append(cmd.paths, arg)
		text = sh("call $W-%s %s /$W/%s /$W/%s", f.user.name, v.name, p, arg)
	}
	return step{kind: "confined: " + v.name, text: text, take: func(w *world) error {
		_, err := os.Stat(w.mounted("triggers", f.agent(w).name+".go"))
		if err != nil { // a replay has left out the step that deploys it
			return errUnsuited
		}
		realArg, twinArg := arg, arg
		if cmd.moves {
			realArg, twinArg = w.abs(arg), path.Join(w.twin, arg)
		}
		product := func() (outcome, error) { return w.call(f.agent(w), v.name, w.abs(p), realArg) }
		outside := func(p string) bool { return !f.mayWrite(p) && !(cmd.readOnly && f.mayRead(p)) }
		if slices.ContainsFunc(cmd.paths, outside) || w.tree.hasLinkOn(cmd.paths...) {
			return f.judge(w, cmd, product)
		}
		if v.name == writeVerb.name && w.hasOtherNames(p) {
			return w.writeApart(p, product)
		}
		twin := func() (outcome, error) { return v.onTwin(f.user, path.Join(w.twin, p), twinArg) }
		return w.actInCall(cmd, product, twin)
	}}
}

// judge checks a call whose paths may lead outside the folders.
func (f confinement) judge(w *world, cmd command, product func() (outcome, error)) error {
	got, err := product()
	if err != nil {
		return err
	}
	if cmd.readOnly && got.ok {
		target, err := filepath.EvalSymlinks(path.Join(w.twin, cmd.paths[0]))
		if err != nil || !f.mayRead(strings.TrimPrefix(target, w.twin+"/")) {
			return faultf("confinement: a function reads outside its folders", "%s is %s on the twin (%v)",
				cmd.paths[0], target, err)
		}
	}
	before := w.tree
	after, err := w.look()
	if err != nil {
		return err
	}
	err = f.judgeChanges(before, after)
	if err != nil {
		return err
	}
	return w.adopt(after, change{cause: calls, unsure: got.noRoom})
}

// judgeChanges checks that only files with a name in the writable folder have changed, moved or got
// another name. The folders above it may be created.
func (f confinement) judgeChanges(before, after tree) error {
	writable := map[uint64]bool{}
	for p, e := range before {
		writable[e.ino] = writable[e.ino] || f.mayWrite(p)
	}
	for _, p := range pathsOfBoth(before, after) {
		was, is := before[p], after[p]
		kept := was != nil && is != nil && was.ino == is.ino
		switch {
		case kept && (was.String() == is.String() || writable[is.ino]):
		case f.mayWrite(p):
			if is == nil {
				continue
			}
			if inside, existed := writable[is.ino]; existed && !inside {
				return faultf("confinement: a function takes a file from outside its folders", "%s is %v", p, is)
			}
		case within(f.write, p) && is.isDir() && (was == nil || kept && was.permissions() == is.permissions()):
		default:
			return faultf("confinement: a function writes outside its folders", "%s was %v, and is %v", p, was, is)
		}
	}
	return nil
}
