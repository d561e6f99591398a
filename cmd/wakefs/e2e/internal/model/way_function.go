package model

import (
	"cmp"
	_ "embed"
	"errors"
	"fmt"
	"os"
	"path"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

var (
	//go:embed testdata/agent.go
	agentScript string
	//go:embed testdata/watcher.go
	watcherScript string
)

// An agent whose steps are compared with the twin publishes, so that it does what a program does.
// Each user has a second agent without that directive, which judge_results.go judges.
const publishing = "//wake:publish /\n"

// discreet returns the name of a user's second agent, and of its folder of requests.
func discreet(u *user) *user { return &user{name: u.name + "-discreet"} }

// deployFunctions saves the watcher, and the agents of each user.
func (m *Model) deployFunctions() (err error) {
	for _, dir := range []string{"triggers", "flush", "events", "replies", "code"} {
		err = errors.Join(err, makeFolder(m.mounted(dir), os.ModeSticky|0o777))
	}
	err = errors.Join(err, os.WriteFile(m.mounted("triggers", watcher+".go"), []byte(watcherScript), 0o644))
	names := []string{watcher}
	for _, u := range everyone {
		err = errors.Join(err, m.deployAgent(u, u.name, publishing), m.deployAgent(u, discreet(u).name, ""))
		names = append(names, u.name, discreet(u).name)
	}
	if err != nil {
		return err
	}
	return m.awaitLive(names...)
}

// call has a user's function do something, and checks that the call takes effect once.
func (w *world) call(u *user, verb, p, arg string) (outcome, error) {
	const end = "\nend of reply\n"
	w.calls++
	name := fmt.Sprint(w.name, ".", w.calls)
	// A program writes the request. Of a file that this process has open, each program that
	// another world starts has a copy, and the file arrives when the last is closed.
	sent, err := root.shell(w.mounted("requests", u.name), sh(`printf '%%s\n' "$V" "$P" "$A" >%s`, name),
		"V="+verb, "P="+p, "A="+arg)
	if err != nil || !sent.ok {
		return outcome{}, errors.Join(err, fmt.Errorf("writing a request %v", sent))
	}
	var reply []byte
	read := func() (err error) {
		reply, err = os.ReadFile(w.mounted("replies", name))
		if strings.Count(string(reply), end) > 1 {
			return faultf("events: a call takes effect twice", "%s", describe(string(reply)))
		}
		return err
	}
	err = await(w.timeout, read)
	if err != nil {
		return outcome{}, faultf("events: a call has not taken effect once", "%v", err)
	}
	if verb != readVerb.name && verb != listVerb.name && verb != "readable" {
		// The reply can be read while mounts still cache the other files that the call has changed.
		err = w.awaitFunction(u)
		if err != nil {
			return outcome{}, err
		}
	}
	// A second effect may still follow. An undo of the call removes the reply.
	w.cleanups = append(w.cleanups, func() error { return unlessMissing(read()) })
	status, output, _ := strings.Cut(strings.TrimSuffix(string(reply), end), "\n")
	return shellOutcome(status == "ok", output), nil
}

func unlessMissing(err error) error {
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	return err
}

// A verb is something that the agent does, with the system calls that do the same on the twin. As
// the manual says, a function makes the folders that it needs, and writes into no other hard link.
type verb struct {
	name string
	twin func(p, arg string) (string, error)
}

var (
	readVerb = verb{"read", func(p, _ string) (string, error) {
		b, err := os.ReadFile(p)
		return string(b), err
	}}
	listVerb = verb{"list", func(p, _ string) (names string, err error) {
		entries, err := os.ReadDir(p)
		for _, e := range entries {
			names += e.Name() + "\n"
		}
		return names, err
	}}
	writeVerb  = verb{"write", func(p, text string) (string, error) { return "", writeFile(p, text, os.O_TRUNC) }}
	appendVerb = verb{"append", func(p, text string) (string, error) { return "", writeFile(p, text, os.O_APPEND) }}
	mkdirVerb  = verb{"mkdir", func(p, _ string) (string, error) { return "", os.MkdirAll(p, 0o777) }}
	removeVerb = verb{"remove", func(p, _ string) (string, error) { return "", removeAll(p) }}
	renameVerb = verb{"rename", func(p, to string) (string, error) {
		return "", cmp.Or(os.MkdirAll(path.Dir(to), 0o777), unix.Rename(p, to))
	}}
	// moveAndWriteVerb moves a folder and writes a file into it, in one call.
	moveAndWriteVerb = verb{"move-and-write", func(p, to string) (string, error) {
		if _, err := renameVerb.twin(p, to); err != nil {
			return "", err
		}
		return writeVerb.twin(to+"/f", "")
	}}
	linkVerb = verb{"link", func(p, to string) (string, error) {
		return "", cmp.Or(os.MkdirAll(path.Dir(to), 0o777), os.Link(p, to))
	}}
	chmodVerb = verb{"chmod", func(p, mode string) (string, error) {
		bits, err := strconv.ParseUint(mode, 8, 32)
		return "", cmp.Or(err, unix.Chmod(p, uint32(bits)))
	}}
)

func (v verb) onTwin(u *user, p, arg string) (want outcome, err error) {
	err = u.do(func() error {
		output, err := v.twin(p, arg)
		want = shellOutcome(err == nil, output)
		return nil
	})
	return want, err
}

func writeFile(p, text string, flag int) error {
	err := os.MkdirAll(path.Dir(p), 0o777)
	if err != nil {
		return err
	}
	f, err := os.OpenFile(p, os.O_WRONLY|os.O_CREATE|flag, 0o666)
	if err != nil {
		return err
	}
	_, err = f.WriteString(text)
	return errors.Join(err, f.Close())
}

// removeAll is rm -rf. os.RemoveAll would also need to read the folder above.
func removeAll(p string) error {
	info, err := os.Lstat(p)
	if err == nil && info.IsDir() {
		entries, _ := os.ReadDir(p) // a closed folder can go if it is empty
		for _, e := range entries {
			_ = removeAll(path.Join(p, e.Name())) // if it stays, so does p
		}
	}
	return unlessMissing(os.Remove(p))
}

var functionKinds = []kind{
	{"function: read", 3, func(c *chooser) []step { return c.inFunction(readVerb, c.file(), "") }},
	{"function: list", 2, func(c *chooser) []step { return c.inFunction(listVerb, c.folder(), "") }},
	{"function: write", 4, func(c *chooser) []step { return c.inFunction(writeVerb, c.key(), c.data()) }},
	{"function: append", 2, func(c *chooser) []step { return c.inFunction(appendVerb, c.file(), c.data()) }},
	{"function: mkdir", 1, func(c *chooser) []step { return c.inFunction(mkdirVerb, c.folderName(), "") }},
	{"function: remove", 2, func(c *chooser) []step { return c.inFunction(removeVerb, c.anything(), "") }},
	{"function: rename", 2, func(c *chooser) []step {
		p := c.anything()
		return c.inFunction(renameVerb, p, newName(c.nameFor(p)))
	}},
	{"function: move-and-write", 2, func(c *chooser) []step {
		p := c.existing(func(e *entry) bool { return e.isDir() && e != c.tree["."] })
		return c.inFunction(moveAndWriteVerb, p, newName(path.Join(path.Dir(p), oneOf(c, folderNames...))))
	}},
	{"function: link", 1, func(c *chooser) []step { return c.inFunction(linkVerb, c.file(), newName(c.fileName())) }},
	{"function: chmod", 1, func(c *chooser) []step {
		return c.inFunction(chmodVerb, c.existing((*entry).isFile), oneOf(c, fileModes...))
	}},
}

// A newName is an argument that is a path in the world.
type newName string

// inFunction returns the step in which a user's function calls a verb.
func (c *chooser) inFunction(v verb, p string, arg any) []step {
	u := c.userFor(p)
	cmd := command{paths: []string{p}, readOnly: v.name == readVerb.name || v.name == listVerb.name}
	word := quote(fmt.Sprint(arg))
	switch arg := arg.(type) {
	case data:
		word = `"$(` + arg.print() + `)"`
	case newName:
		word = "/$W/" + word
		cmd.paths = append(cmd.paths, string(arg))
		cmd.moves = true
	}
	text := sh("call %s %s /$W/%s ", u.name, v.name, p) + word
	return []step{{kind: "function: " + v.name, text: text, take: func(w *world) error {
		realArg, twinArg := fmt.Sprint(arg), fmt.Sprint(arg)
		if cmd.moves {
			realArg = w.abs(realArg)
			twinArg = path.Join(w.twin, twinArg)
		}
		product := func() (outcome, error) { return w.call(u, v.name, w.abs(p), realArg) }
		twin := func() (outcome, error) { return v.onTwin(w.asFunction(u), path.Join(w.twin, p), twinArg) }
		if v.name == writeVerb.name && w.hasOtherNames(p) {
			return w.writeApart(p, product)
		}
		return w.actInCall(cmd, product, twin)
	}}}
}

// actInCall is act for a function or its program. These follow only some symbolic links.
func (w *world) actInCall(cmd command, product, twin func() (outcome, error)) error {
	if cmd.moves && w.crossesQuota(cmd.paths[0], cmd.paths[1]) {
		return w.moveAcrossQuota(product, twin)
	}
	return w.act(action{
		product: product, twin: twin, cause: calls, readOnly: cmd.readOnly, mayRefuse: w.tree.hasLinkOn(cmd.paths...),
		sameErrors: cmd.line != "" && cmd.readOnly, // a program goes on after a refusal
	})
}
