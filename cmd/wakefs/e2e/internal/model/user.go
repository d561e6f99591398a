package model

import (
	"bytes"
	"errors"
	"fmt"
	"os/exec"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// A user acts through all ways in.
type user struct {
	name     string
	uid, gid int
	groups   []int // supplementary
}

// team is the group of ada and bob.
const team = 2000

var (
	root = &user{name: "root"}
	ada  = &user{name: "ada", uid: 1001, gid: team}
	bob  = &user{name: "bob", uid: 1002, gid: 1002, groups: []int{team}}
	eve  = &user{name: "eve", uid: 1003, gid: 1003}

	users    = []*user{ada, bob, eve}
	everyone = []*user{ada, bob, eve, root}
)

// ids returns the user and the groups, as commands take them.
func (u *user) ids() string {
	ids := fmt.Sprint(u.uid, ":", u.gid)
	for _, g := range u.groups {
		ids += fmt.Sprint(":", g)
	}
	return ids
}

// asFunction returns the user as her function acts: without an account, it has only one group.
func (m *Model) asFunction(u *user) *user {
	if m.hasPeople {
		return u
	}
	return &user{name: u.name, uid: u.uid, gid: u.gid}
}

// do runs f on a thread that has the user's permissions, and ends with it.
func (u *user) do(f func() error) error {
	ended := make(chan error)
	go func() {
		runtime.LockOSThread()
		// These functions of package unix change this thread only.
		err := errors.Join(unix.Unshare(unix.CLONE_FS), unix.Setgroups(u.groups), unix.Setfsgid(u.gid),
			unix.Setfsuid(u.uid))
		if err == nil {
			unix.Umask(0o022)
			err = f()
		}
		ended <- err
	}()
	return <-ended
}

// access asks the kernel whether the user may use a file in that way.
func (u *user) access(name string, mask uint32) error {
	return u.do(func() error { return unix.Faccessat2(unix.AT_FDCWD, name, mask, unix.AT_EACCESS) })
}

// shell runs a line in a directory. env has further variables.
func (u *user) shell(dir, line string, env ...string) (outcome, error) {
	cred := &syscall.Credential{Uid: uint32(u.uid), Gid: uint32(u.gid)}
	for _, g := range u.groups {
		cred.Groups = append(cred.Groups, uint32(g))
	}
	var out bytes.Buffer
	cmd := exec.Command("/bin/sh", "-c", "umask 022; "+line)
	cmd.Dir = dir
	cmd.Env = append(env, "PATH=/usr/bin:/bin", "LC_ALL=C")
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: cred}
	cmd.Stdout = &out
	cmd.Stderr = &out
	err := cmd.Run()
	if err != nil && cmd.ProcessState == nil {
		return outcome{}, err
	}
	return shellOutcome(err == nil, out.String()), nil
}

var (
	sedTemporary = regexp.MustCompile(`sed\w{6}`)
	// printf does not say why a long write has failed.
	noRoom = regexp.MustCompile(`(?m)quota exceeded|printf: write error$`)
)

// shellOutcome removes from a program's output what differs between runs: the order in which it has
// met the entries of folders, and random names.
func shellOutcome(ok bool, output string) outcome {
	lines := strings.Split(sedTemporary.ReplaceAllString(output, "sedXXXXXX"), "\n")
	slices.Sort(lines)
	return outcome{
		ok:     ok,
		output: strings.TrimPrefix(strings.Join(lines, "\n"), "\n"),
		noRoom: noRoom.MatchString(output),
	}
}

// quote makes one word of the shell.
func quote(s string) string {
	switch {
	case s != "" && !strings.ContainsAny(s, " \t\n'\"\\$`&|;<>()*?[]#~!{}"):
		return s
	case strings.Contains(s, "'") && !strings.ContainsAny(s, "\"\\$`!"):
		return `"` + s + `"`
	}
	return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'"
}
