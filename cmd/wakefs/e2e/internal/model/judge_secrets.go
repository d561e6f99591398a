package model

import (
	"errors"
	"fmt"
	"net/url"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// A refusal must not reveal what the kernel hides: whether a name exists in a folder that the user
// may not search.
var probeKinds = []kind{
	{"s3: probe a closed folder", 1, func(c *chooser) []step { return c.probe("s3 %s GET $W/%s", askS3) }},
	{"console: probe a closed folder", 1, func(c *chooser) []step {
		return c.probe("console %s /files/$W/%s", askConsole)
	}},
	{"function: probe a closed folder", 1, func(c *chooser) []step { return c.probe("call %s read /$W/%s", askFunction) }},
}

// An asker returns what a way in answers when a user asks for a path.
type asker func(w *world, u *user, p string) (string, error)

func askS3(w *world, u *user, p string) (string, error) {
	res, err := w.s3(u, "GET", w.name+"/"+p, "")
	if err != nil {
		return "", err
	}
	return fmt.Sprint(res.Status, " ", res.Text("Code")), nil
}

func askConsole(w *world, u *user, p string) (string, error) {
	got, err := w.console(u, "GET", url.URL{Path: "/files" + w.abs(p)}, "")
	return got.output, err
}

func askFunction(w *world, u *user, p string) (string, error) {
	got, err := w.call(u, "read", w.abs(p), "")
	return strings.ReplaceAll(got.output, w.abs(p), "PATH"), err
}

// probe returns the step in which a user asks for a path that exists, and for one beside it that
// does not. format is the line of shell that asks.
func (c *chooser) probe(format string, ask asker) []step {
	u := oneOf(c, users...)
	p := c.existing(func(e *entry) bool { return !slices.Contains(e.readers, u) })
	missing := p + "-missing"
	return []step{{text: sh(format+"; "+format, u.name, p, u.name, missing), take: func(w *world) error {
		hidden := errors.Is(u.access(filepath.Join(w.twin, missing), unix.F_OK), unix.EACCES)
		if !hidden || w.tree[p] == nil {
			return errUnsuited
		}
		there, err := ask(w, u, p)
		if err != nil {
			return err
		}
		notThere, err := ask(w, u, missing)
		if err != nil {
			return err
		}
		if there != notThere {
			return faultf("rights: "+w.kind()+" reveals a name", "%q for %s, and %q for %s", there, p, notThere, missing)
		}
		w.succeed()
		return nil
	}}}
}
