package e2e

import (
	"errors"
	"fmt"
	iofs "io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"path"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs/testkit"
)

// TestRightsAsOnLocalDisk checks that a user learns and changes no more than on a local disk. Each
// round builds the same random tree on a mount and on a local disk, with files, folders and links
// of root, the user and another user. Then:
//
//  1. the user makes random calls on both, with the same outcomes;
//  2. a function of the user makes random calls, and the disk allows each that has succeeded;
//  3. root makes a file in every folder, and a function of the user has events of exactly those
//     that the user can find on the disk;
//  4. a function of root copies between random paths, and the user reads nothing new, and no file
//     changes that is not the user's.
func TestRightsAsOnLocalDisk(t *testing.T) {
	testkit.NeedRoot(t) // only root can act as other users
	m := &rightsModel{t: t, rng: testkit.Rand(t), n: startNode(t), succeeded: map[string]int{}}
	m.local = filepath.Join(m.n.dir, "local")
	m.must(errors.Join(os.Chmod(m.n.dir, 0o755), os.Mkdir(m.n.path("replies"), 0o755)))
	m.must(os.Chown(m.n.path("replies"), modelUser, modelUser))
	for name, src := range map[string]string{"calls": callsScript, "spy": spyScript} {
		m.n.write(name+".go", src)
		m.must(errors.Join(os.Chown(m.n.path(name+".go"), modelUser, modelUser), os.MkdirAll(m.n.path("triggers"), 0o755)))
		m.must(os.Rename(m.n.path(name+".go"), m.n.path("triggers", name+".go")))
	}
	m.n.deploy("deputy", deputyScript)
	for m.round = range 12 {
		// A link leads three folders up at most, so no path leaves a round's folder.
		m.top = fmt.Sprintf("/tree/%d/x/x/x", m.round)
		m.must(errors.Join(os.MkdirAll(m.n.path(m.top), 0o755), os.MkdirAll(m.local+m.top, 0o755)))
		m.paths = nil
		m.build(m.top, 0)
		m.callsOnMount()
		m.callsInFunction()
		m.events()
		m.copies()
	}
	t.Log("succeeded:", m.succeeded)
	for _, step := range []string{"mount", "function", "events", "copies"} {
		if m.succeeded[step] == 0 {
			t.Errorf("nothing succeeded in the step %q, so it has checked nothing", step)
		}
	}
}

const modelUser, modelOther = 1001, 1002

type rightsModel struct {
	t         *testing.T
	rng       *rand.Rand
	n         *testNode
	local     string // what corresponds to the mount point on the local disk
	round     int
	top       string   // of this round's tree, from the root of the file system
	paths     []string // that the tree had at first
	succeeded map[string]int
}

func (m *rightsModel) must(err error) {
	m.t.Helper()
	if err != nil {
		m.t.Fatalf("round %d: %v", m.round, err)
	}
}

func oneOf[T any](rng *rand.Rand, list ...T) T { return list[rng.IntN(len(list))] }

// anyPath returns a path that the tree had, or any other of up to three names.
func (m *rightsModel) anyPath() string {
	if len(m.paths) > 0 && m.rng.IntN(3) > 0 {
		return oneOf(m.rng, m.paths...)
	}
	p := m.top
	for range 1 + m.rng.IntN(3) {
		p += "/" + oneOf(m.rng, "a", "b", "c", "d")
	}
	return p
}

// linkTarget returns a random relative target for a link.
func (m *rightsModel) linkTarget(link string) string {
	target, err := filepath.Rel(path.Dir(link), m.anyPath())
	m.must(err)
	return target
}

// build fills a folder on both sides. Each file contains its own path.
func (m *rightsModel) build(dir string, depth int) {
	for _, name := range []string{"a", "b", "c"} {
		p := dir + "/" + name
		uid, gid := oneOf(m.rng, 0, modelUser, modelOther), oneOf(m.rng, 0, modelUser, modelOther)
		kind, target := m.rng.IntN(4), m.linkTarget(p)
		folder, link := depth == 0 || depth == 1 && kind > 0, kind == 0 && m.rng.IntN(3) > 0
		mode := oneOf[uint32](m.rng, 0o644, 0o644, 0o600, 0o640, 0o604, 0o666, 0o622)
		if folder {
			mode = oneOf[uint32](m.rng, 0o755, 0o755, 0o777, 0o1777, 0o700, 0o750, 0o705, 0o711, 0o744, 0o733)
		}
		for _, full := range []string{m.n.path(p), m.local + p} {
			switch {
			case folder:
				m.must(errors.Join(os.Mkdir(full, 0), unix.Chmod(full, mode)))
			case link:
				m.must(os.Symlink(target, full))
			default:
				m.must(errors.Join(os.WriteFile(full, []byte("<"+p+">"), 0), unix.Chmod(full, mode)))
			}
			m.must(os.Lchown(full, uid, gid))
		}
		m.paths = append(m.paths, p)
		if folder {
			m.build(p, depth+1)
		}
	}
}

// asUser runs f on a thread that has the user's permissions, and ends with it.
func (m *rightsModel) asUser(f func()) {
	ended := make(chan error)
	go func() {
		runtime.LockOSThread()
		// The functions of package unix for groups and IDs change this thread only.
		err := errors.Join(unix.Unshare(unix.CLONE_FS), unix.Setgroups(nil), unix.Setfsgid(modelUser),
			unix.Setfsuid(modelUser))
		if err == nil {
			unix.Umask(0o022)
			f()
		}
		ended <- err
	}()
	m.must(<-ended)
}

// A userCall is a verb, a path and an argument.
type userCall [3]string

func (m *rightsModel) randomCalls() (calls []userCall) {
	for range 60 {
		c := userCall{oneOf(m.rng, "read", "read", "write", "append", "truncate", "list", "list", "stat",
			"mkdir", "remove", "rename", "link", "symlink", "chmod", "chown"), m.anyPath(), "-"}
		switch c[0] {
		case "rename", "link":
			c[2] = m.anyPath()
		case "symlink":
			c[2] = m.linkTarget(c[1])
		case "chmod":
			c[2] = strconv.Itoa(oneOf(m.rng, 0o777, 0o755, 0o700))
		case "chown":
			c[2] = strconv.Itoa(oneOf(m.rng, 0, modelUser))
		}
		calls = append(calls, c)
	}
	return calls
}

// on makes the call below root and returns its result, as callsScript does.
func (c userCall) on(root string) (string, error) {
	p := root + c[1]
	number, _ := strconv.Atoi(c[2]) // 0 for a verb that has none
	switch c[0] {
	case "read":
		b, err := os.ReadFile(p)
		return string(b), err
	case "write":
		return "", os.WriteFile(p, []byte("w"), 0o644)
	case "append":
		f, err := os.OpenFile(p, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
		if err != nil {
			return "", err
		}
		_, err = f.WriteString("a")
		return "", errors.Join(err, f.Close())
	case "truncate":
		return "", os.Truncate(p, 0)
	case "list":
		entries, err := os.ReadDir(p)
		output := ""
		for _, e := range entries {
			size := int64(0)
			if info, err := e.Info(); err == nil && info.Mode().IsRegular() {
				size = info.Size()
			}
			output += fmt.Sprint(e.Name(), size, ";")
		}
		return output, err
	case "stat":
		info, err := os.Stat(p)
		if err != nil {
			return "", err
		}
		return fmt.Sprint(info.Mode(), info.Sys().(*syscall.Stat_t).Uid), nil
	case "mkdir":
		return "", os.Mkdir(p, 0o755)
	case "remove":
		return "", os.Remove(p)
	case "rename":
		return "", unix.Rename(p, root+c[2])
	case "link":
		return "", os.Link(p, root+c[2])
	case "symlink":
		return "", os.Symlink(c[2], p)
	case "chmod":
		return "", os.Chmod(p, iofs.FileMode(number))
	}
	return "", os.Chown(p, number, number)
}

// callsScript publishes, so that its files have the permissions that a program would give them.
const callsScript = `//wake:on arrive /calls/*
//wake:publish /
package main

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"strconv"
	"strings"

	"github.com/wakefs/wakefs/triggers/wake"
)

func Handle(c *wake.Context, e wake.Event) error {
	replies := ""
	err := c.EachLine(e.Path, func(line string) error {
		f := strings.Fields(line)
		if reply, err := call(c, f[0], f[1], f[2]); err == nil {
			replies += "ok " + reply
		}
		replies += "\n"
		return nil
	})
	return errors.Join(err, c.WriteFile("/replies/"+e.Name, []byte(replies)))
}

func call(c *wake.Context, verb, p, arg string) (string, error) {
	for _, name := range []string{p, arg} { // the Context would make missing folders
		if _, err := c.Stat(path.Dir(name)); err != nil && name[0] == '/' {
			return "", err
		}
	}
	number, _ := strconv.Atoi(arg)
	switch verb {
	case "read":
		b, err := c.ReadFile(p)
		return string(b), err
	case "write":
		return "", c.WriteFile(p, []byte("w"))
	case "append":
		f, err := c.Append(p)
		if err != nil {
			return "", err
		}
		_, err = f.WriteString("a")
		return "", errors.Join(err, f.Close())
	case "truncate":
		return "", c.Truncate(p, 0)
	case "list":
		entries, err := c.ReadDir(p)
		reply := ""
		for _, e := range entries {
			size := int64(0)
			if e.Mode().IsRegular() {
				size = e.Size()
			}
			reply += fmt.Sprint(e.Name(), size, ";")
		}
		return reply, err
	case "stat":
		info, err := c.Stat(p)
		return fmt.Sprint(info.Mode(), info.UID()), err
	case "mkdir":
		return "", c.Mkdir(p)
	case "remove":
		return "", c.Remove(p)
	case "rename":
		return "", c.Rename(p, arg)
	case "link":
		return "", c.Link(p, arg)
	case "symlink":
		return "", c.Symlink(arg, p)
	case "chmod":
		return "", c.Chmod(p, fs.FileMode(number))
	}
	return "", c.Chown(p, uint32(number), uint32(number))
}
`

func (m *rightsModel) callsOnMount() {
	calls := m.randomCalls()
	m.asUser(func() {
		for _, c := range calls {
			got, err := c.on(m.n.mnt)
			want, wantErr := c.on(m.local)
			if got != want || (err == nil) != (wantErr == nil) {
				m.t.Errorf("%s: %q, %v on the mount; %q, %v on the disk", c, got, err, want, wantErr)
			}
			if err == nil {
				m.succeeded["mount"]++
			}
		}
	})
	m.sameTrees()
}

// runFunction passes lines to a function, and returns one line of results for each.
func (m *rightsModel) runFunction(folder string, lines []string) []string {
	name := fmt.Sprint(folder, m.round)
	m.n.write(folder+"/"+name, strings.Join(lines, "\n")+"\n")
	var replies []string
	m.n.eventually("the replies", func() error {
		b, err := os.ReadFile(m.n.path("replies", name))
		replies = strings.Split(string(b), "\n")
		if err == nil && len(replies) != len(lines)+1 {
			err = fmt.Errorf("%q", b)
		}
		return err
	})
	return replies
}

func (m *rightsModel) callsInFunction() {
	calls := m.randomCalls()
	var lines []string
	for _, c := range calls {
		lines = append(lines, strings.Join(c[:], " "))
	}
	replies := m.runFunction("calls", lines)
	m.asUser(func() {
		for i, c := range calls {
			got, ok := strings.CutPrefix(replies[i], "ok ")
			if !ok {
				continue
			}
			m.succeeded["function"]++
			if c[0] == "write" {
				if err := separate(m.local + c[1]); err != nil {
					m.t.Errorf("%s has replaced a file with other names; on the disk: %v", c, err)
				}
			}
			if want, err := c.on(m.local); got != want || err != nil {
				m.t.Errorf("%s: %q in a function; %q, %v on the disk", c, got, want, err)
			}
		}
	})
	m.sameTrees()
}

// separate replaces a file that has other hard links, as a function does before it writes the file.
func separate(name string) error {
	name, err := filepath.EvalSymlinks(name)
	var st unix.Stat_t
	if err != nil || unix.Stat(name, &st) != nil || st.Nlink < 2 {
		return nil // the write shows any error
	}

	old, err := os.OpenFile(name, os.O_WRONLY, 0) // it must be allowed to write the file too
	if err != nil {
		return err
	}
	return errors.Join(old.Close(), os.Remove(name), os.WriteFile(name, nil, 0), unix.Chmod(name, st.Mode&0o777))
}

// An inodeState is what a user must not change of another's file.
type inodeState struct {
	uid, gid uint32
	mode     iofs.FileMode
	content  string // or a link's target
}

// survey returns all that the calling thread can find below the top, by path.
func (m *rightsModel) survey(root string) map[string]inodeState {
	found := map[string]inodeState{}
	err := filepath.Walk(root+m.top, func(p string, info iofs.FileInfo, err error) error {
		if info != nil {
			st := info.Sys().(*syscall.Stat_t)
			s := inodeState{uid: st.Uid, gid: st.Gid, mode: info.Mode()}
			if info.Mode().IsRegular() {
				var b []byte
				b, err = os.ReadFile(p)
				s.content = string(b)
			} else if !info.IsDir() {
				s.content, err = os.Readlink(p)
			}
			found[strings.TrimPrefix(p, root)] = s
		}
		if errors.Is(err, iofs.ErrPermission) {
			return nil
		}
		return err
	})
	if err != nil {
		m.t.Error(err)
	}
	return found
}

func (m *rightsModel) sameTrees() {
	// The kernel's cache is invalidated a moment after a function's changes commit.
	m.n.eventually("the mount has what the disk has", func() error {
		got, want := m.survey(m.n.mnt), m.survey(m.local)
		for _, p := range slices.Concat(slices.Collect(maps.Keys(got)), slices.Collect(maps.Keys(want))) {
			if got[p] != want[p] {
				return fmt.Errorf("%s is %+v on the mount, and %+v on the disk", p, got[p], want[p])
			}
		}
		return nil
	})
	if m.t.Failed() {
		m.t.FailNow()
	}
}

const spyScript = `//wake:on create /tree/**/new
package main

import (
	"errors"
	"strings"

	"github.com/wakefs/wakefs/triggers/wake"
)

func Handle(c *wake.Context, e wake.Event) error {
	f, err := c.Append("/replies/spy" + strings.Split(e.Path, "/")[2])
	if err != nil {
		return err
	}
	_, err = f.WriteString(e.Path + "\n")
	return errors.Join(err, f.Close())
}
`

func (m *rightsModel) events() {
	for p, s := range m.survey(m.local) {
		if s.mode.IsDir() {
			m.must(errors.Join(os.WriteFile(m.n.path(p, "new"), nil, 0o600), os.WriteFile(m.local+p+"/new", nil, 0o600)))
		}
	}
	var visible map[string]inodeState
	m.asUser(func() { visible = m.survey(m.local) })
	want := slices.DeleteFunc(slices.Sorted(maps.Keys(visible)), func(p string) bool { return path.Base(p) != "new" })
	m.n.ok("function", "wait")
	m.n.eventually("the function has the events of what the user can find", func() error {
		b, err := os.ReadFile(m.n.path("replies", fmt.Sprint("spy", m.round)))
		if got := slices.Sorted(slices.Values(strings.Fields(string(b)))); err == nil && !slices.Equal(got, want) {
			err = fmt.Errorf("it has %q, want %q", got, want)
		}
		return err
	})
	m.succeeded["events"] += len(want)
}

const deputyScript = `//wake:on arrive /copies/*
package main

import (
	"errors"
	"strings"

	"github.com/wakefs/wakefs/triggers/wake"
)

func Handle(c *wake.Context, e wake.Event) error {
	replies := ""
	err := c.EachLine(e.Path, func(line string) error {
		from, to, _ := strings.Cut(line, " ")
		if _, err := c.Copy(from, to); err == nil {
			replies += "ok"
		}
		replies += "\n"
		return nil
	})
	return errors.Join(err, c.WriteFile("/replies/"+e.Name, []byte(replies)))
}
`

// copies lets root's function copy every file into a folder of the user, who has put links to
// random paths where the results go.
func (m *rightsModel) copies() {
	before := m.survey(m.local)
	out := path.Dir(m.top) + "/out"
	m.must(errors.Join(os.Mkdir(m.n.path(out), 0o755), os.Chown(m.n.path(out), modelUser, modelUser)))
	var lines, results []string
	known := map[string]bool{"": true} // contents that the user can read, or owns
	for i, source := range slices.Sorted(maps.Keys(before)) {
		s, link := before[source], fmt.Sprint(out, "/", i)
		known[s.content] = known[s.content] || s.uid == modelUser
		target, victim := m.linkTarget(link), m.anyPath()
		result := link + oneOf(m.rng, "", "", "/a")
		switch kind := m.rng.IntN(3); {
		case kind == 0 && before[victim].mode.IsRegular() && before[victim].mode != 0:
			m.must(os.Link(m.n.path(victim), m.n.path(link))) // as without fs.protected_hardlinks
		case kind == 1:
			m.must(errors.Join(os.Symlink(target, m.n.path(link)), os.Lchown(m.n.path(link), modelUser, modelUser)))
		}
		lines, results = append(lines, source+" "+result), append(results, result)
	}
	planted := make([]os.FileInfo, len(results))
	for i, result := range results {
		if path.Dir(result) == out {
			planted[i], _ = os.Lstat(m.n.path(result)) // nil if there is no link
		}
	}
	replies := m.runFunction("copies", lines)
	// The kernel learns of a call's changes one by one, so it can show the reply and an old name.
	m.n.eventually("the results have replaced the links", func() error {
		for i, link := range planted {
			if link == nil || replies[i] != "ok" {
				continue
			}
			if now, err := os.Lstat(m.n.path(results[i])); err == nil && os.SameFile(now, link) {
				return fmt.Errorf("copy %s: the link is still there", lines[i])
			}
		}
		return nil
	})
	m.asUser(func() {
		for p := range before {
			if b, err := os.ReadFile(m.local + p); err == nil {
				known[string(b)] = true
			}
		}
		for i, result := range results {
			if replies[i] != "ok" {
				continue
			}
			m.succeeded["copies"]++
			if b, err := os.ReadFile(m.n.path(result)); err == nil && !known[string(b)] {
				m.t.Errorf("copy %s: the user reads %q", lines[i], b)
			}
		}
	})
	after := m.survey(m.n.mnt)
	for p, s := range before { // what is in the user's folders is the user's to replace
		if after[p] != s && s.uid != modelUser && before[path.Dir(p)].uid != modelUser {
			m.t.Errorf("%s was %+v, and is %+v", p, s, after[p])
		}
	}
}
