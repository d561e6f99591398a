package model

import (
	"context"
	"errors"
	"html"
	"net/http"
	"net/url"
	"os"
	"path"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs/node/admin"
)

// The people of an office make public links and upload links. After each step, a stranger tries
// each link. The link must do what the kernel lets its maker do with its file or folder, wherever
// that is by then, and nothing once that has been deleted.

const maxTeamLinks = 3

// A teamLink is a public link to a file, or an upload link to a folder.
type teamLink struct {
	maker  party
	target url.URL
	isDir  bool
	path   string      // at the last step
	stat   unix.Stat_t // likewise
	ended  bool
}

func addPublicLink(c *chooser) []step { return linking(c.teamFile(), oneOf(c, persons...)) }
func addUploadLink(c *chooser) []step { return linking(c.teamFolder(), oneOf(c, persons...)) }

// moveLinked returns the steps that make a link to a file or folder, and move that.
func moveLinked(c *chooser) []step {
	p, first := c.teamItem(), oneOf(c, persons...)
	return slices.Concat(linking(p, first), moving(p, c.teamFolder(), !c.oneIn(4), first))
}

func linking(p string, first party) []step {
	text := byLater + sh("if [ -d $M1$O/%s ]; then console $BY /links$O/%[1]s -d for=1d -d size=1GiB -d files=1000; "+
		"else console $BY /share$O/%[1]s -d for=24h; fi", p)
	return teamStep(text, []string{p}, func(w *world) error {
		l := &teamLink{isDir: w.intent[p].isDir, path: p}
		turns := slices.Concat(persons[first:], persons[:first])
		i := slices.IndexFunc(turns, func(person party) bool {
			may := w.reads(person, p, w.intent[p]) == must && (!l.isDir || w.changes(person, p))
			return may && !w.isGone(person) && w.office.roles[person] == roleUser
		})
		if i < 0 || len(w.links) == maxTeamLinks {
			return errUnsuited
		}
		l.maker = w.by(turns[i], true)

		verb, form := "/share", "for=24h"
		if l.isDir {
			verb, form = "/links", "for=1d&size=1GiB&files=1000"
		}
		page, err := w.console(w.office.user(l.maker), "POST", url.URL{Path: verb + w.shared(p)}, form)
		if err != nil {
			return err
		}
		match := copiedLink.FindStringSubmatch(page.output)
		if match == nil {
			return faultf("links: the console makes no link", "%s, to %s: %v", l.maker, p, page)
		}
		target, err := url.Parse(html.UnescapeString(match[1]))
		if err != nil {
			return err
		}

		l.target = *target
		w.links = append(w.links, l)
		if l.isDir {
			w.cleanups = append(w.cleanups, func() error { return w.removeUploadLink(target.Path) })
		}
		return unix.Stat(w.onMount(p), &l.stat)
	})
}

// removeUploadLink removes a link, unless the removal of its user has.
func (w *world) removeUploadLink(link string) error {
	id := admin.LinkIDIn(link)
	all, err := admin.ListLinks.Call(context.Background(), w.node, admin.None{})
	if slices.ContainsFunc(all, func(l admin.UploadLink) bool { return l.ID == id }) {
		_, err = admin.RemoveLink.Call(context.Background(), w.node, admin.LinkRequest{ID: id})
	}
	return err
}

// follow notes what the last step has done to a link's file or folder, whose name is unique.
func (w *world) follow(l *teamLink) error {
	paths := w.intent.paths()
	i := slices.IndexFunc(paths, func(p string) bool { return path.Base(p) == path.Base(l.path) })
	if i < 0 {
		l.ended = true
		return nil
	}

	var now unix.Stat_t
	if err := unix.Stat(w.onMount(paths[i]), &now); err != nil {
		return err
	}
	isNewVersion := paths[i] == l.path && now.Uid == l.stat.Uid
	isCopy := now.Ino != l.stat.Ino && !isNewVersion
	l.ended = l.ended || isCopy || w.isGone(l.maker)
	l.path = paths[i]
	l.stat = now
	return nil
}

func (w *world) judgeLinks() error {
	for _, l := range w.links {
		if err := w.follow(l); err != nil {
			return err
		}
		want, err := w.isMeantToWork(l)
		if err != nil {
			return err
		}

		try := w.tryPublicLink
		if l.isDir {
			try = w.tryUploadLink
		}
		works, err := try(l)
		if err != nil {
			return err
		}
		if works != want {
			return faultf("links: a link does not follow its file and its maker after "+w.kind(),
				"that of %s to %s works: %v; it has ended: %v", l.maker, l.path, works, l.ended)
		}
	}
	return nil
}

func (w *world) isMeantToWork(l *teamLink) (bool, error) {
	role := w.office.roles[l.maker]
	switch {
	case l.ended || l.isDir && role == roleViewer:
		return false, nil
	case role == roleAdministrator:
		return true, nil
	}
	usable := w.readable
	if l.isDir {
		usable = w.changeable
	}
	paths, err := usable(l.maker, []string{l.path})
	return len(paths) > 0, err
}

// tryPublicLink reports whether a stranger gets the file, whose row must then say so.
func (w *world) tryPublicLink(l *teamLink) (bool, error) {
	got, err := w.console(eve, "GET", l.target, "")
	if err != nil || !got.ok {
		return false, err
	}
	content, err := os.ReadFile(w.onMount(l.path))
	if err == nil && string(content) != got.output {
		err = faultf("links: a link serves another file", "%s has %q, and its link %q", l.path, content, got.output)
	}

	page, failed := w.console(root, "GET", url.URL{Path: "/files" + w.shared(path.Dir(l.path))}, "")
	isLabelled := slices.ContainsFunc(rowReach.FindAllStringSubmatch(page.output, -1), func(row []string) bool {
		return row[1] == path.Base(l.path) && row[2] == "public link"
	})
	if failed == nil && !isLabelled {
		failed = faultf("pages: a row hides a public link", "%s", l.path)
	}
	return true, errors.Join(err, failed)
}

// tryUploadLink reports whether a stranger can add a file, which must then be in the folder.
func (w *world) tryUploadLink(l *teamLink) (bool, error) {
	target := l.target
	target.Path += "/probe-of-link"
	got, err := w.console(eve, http.MethodPut, target, "x")
	if err != nil || !got.ok {
		return false, err
	}
	if !strings.HasPrefix(got.output, "Received") {
		return false, faultf("links: an upload gets another response", "%q", got.output)
	}
	return true, await(w.timeout, func() error { return os.Remove(w.onMount(path.Join(l.path, "probe-of-link"))) })
}
