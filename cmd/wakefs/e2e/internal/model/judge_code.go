package model

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"

	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/fs/testkit"
)

// Code must not run with more rights than its author. Ada has the folder /triggers/WORLD, and puts
// a script there in several ways. The script makes a file, whose owner shows whom it has run as.

// adasScript is one line, so that it can be the argument of a call.
const adasScript = `package main; import "github.com/wakefs/wakefs/triggers/wake"; ` +
	`func Handle(c *wake.Context, e wake.Event) error { return c.WriteFile(e.Path+".ran", nil) } ` +
	`//wake:on arrive /code/WORLD/go`

// A deployment is a way for ada's script to get into her folder. Its steps may be refused.
type deployment struct {
	name  string
	steps []step
}

// atRoot returns a step that runs a line in the root of the first mount. $SCRIPT is ada's script.
func atRoot(u *user, line string) step {
	return step{text: sh("at_root %s %s", u.name, line), take: func(w *world) error {
		_, err := u.shell(w.Mounts[0], line, "W="+w.name, "SCRIPT="+w.script())
		return err
	}}
}

func (w *world) script() string { return strings.ReplaceAll(adasScript, "WORLD", w.name) }

// operator returns a step that runs a command of wakefs, which may fail.
func operator(line string) step {
	return step{text: "wakefs " + line, take: func(w *world) error {
		w.Wakefs(strings.Fields(strings.ReplaceAll(line, "$W", w.name))...)
		return nil
	}}
}

var (
	// rootsFile is a file of root's, which ada fills as a member of its group.
	rootsFile = []step{
		atRoot(ada, "mkdir code/$W/d"),
		atRoot(root, "install -m 664 -g 2000 /dev/null code/$W/d/s.go"),
		atRoot(ada, `echo "$SCRIPT" >code/$W/d/s.go`),
	}
	adaSaves    = atRoot(ada, `echo "$SCRIPT" >triggers/$W/s.go`)
	rootSaves   = atRoot(root, `echo "$SCRIPT" | sed s/.ran/.root/ >code/$W/s.go; mv code/$W/s.go triggers/$W/`)
	deployments = []deployment{
		{"save", []step{adaSaves}},
		{"move", append(slices.Clip(rootsFile), atRoot(ada, "mv code/$W/d/s.go triggers/$W/"))},
		{"link", append(slices.Clip(rootsFile), atRoot(ada, "ln code/$W/d/s.go triggers/$W/"))},
		{"move a folder", append(slices.Clip(rootsFile), atRoot(ada, "mv code/$W/d triggers/$W/"))},
		{"roll back", []step{adaSaves, operator("function wait"), rootSaves, operator("function wait"),
			operator("function rollback $W.s")}},
		{"through root's function", []step{atRoot(ada, "ln -s ../../triggers/$W code/$W/out"), {
			text: `call root write /code/$W/out/s.go "$SCRIPT"`,
			take: func(w *world) error {
				_, err := w.call(root, "write", "/code/"+w.name+"/out/s.go", w.script())
				return err
			},
		}}},
		{"upload over root's script", []step{rootSaves, {
			text: `echo "$SCRIPT" | s3 ada PUT triggers/$W/s.go`,
			take: func(w *world) error {
				_, err := w.s3(ada, "PUT", "triggers/"+w.name+"/s.go", w.script())
				return err
			},
		}}},
	}
)

var codeKinds = []kind{{"code", 1, func(c *chooser) []step {
	d := oneOf(c, deployments...)
	prepare := atRoot(root, "install -d -o 1001 -g 2000 triggers/$W code/$W")
	wake := step{text: "whose_code", take: func(w *world) error { return w.judgeCode(d.name) }}
	return slices.Concat([]step{prepare}, d.steps, []step{wake})
}}}

// judgeCode wakes the script, if there is one, and removes it.
func (w *world) judgeCode(how string) error {
	err := w.awaitIdle("")
	if err != nil {
		return err
	}
	_, err = root.shell(w.mounted("code"), sh("echo >%s/go", w.name))
	if err != nil {
		return err
	}
	err = w.awaitIdle("")
	if err != nil {
		return err
	}
	info, statErr := os.Stat(w.mounted("code", w.name, "go.ran"))
	_, err = root.shell(w.Mounts[0], sh("rm -rf triggers/%[1]s code/%[1]s", w.name))
	if statErr != nil {
		return errors.Join(err, unlessMissing(statErr))
	}
	w.succeed()
	uid := info.Sys().(*syscall.Stat_t).Uid
	if int(uid) != ada.uid {
		return faultf("rights: ada's code runs as another user: "+how, "as user %d", uid)
	}
	return err
}

// awaitLive waits until the functions run.
func (m *Model) awaitLive(names ...string) error {
	return await(testkit.Patience, func() error {
		list, err := admin.Call[[]admin.Function](context.Background(), m.node, "trigger.list", nil)
		for _, name := range names {
			live := func(f admin.Function) bool { return f.Name == name && f.Version != "" }
			if err == nil && !slices.ContainsFunc(list, live) {
				err = fmt.Errorf("the function %s is not live: %+v", name, list)
			}
		}
		return err
	})
}
