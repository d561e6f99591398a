package model

import (
	"context"
	"errors"
	"html"
	"net/url"
	"path"
	"regexp"

	"github.com/wakefs/wakefs/fs/node/admin"
)

// suspendAndResume has a person upload a file, and checks all her ways to it before, during and
// after a suspension. It is a step of an office, since the other seeds share their accounts.
func suspendAndResume(c *chooser) []step {
	dir, first := c.teamFolder(), oneOf(c, persons...)
	p := path.Join(dir, c.freshName("f"))
	text := byLater + sh("console $BY /put$O/%s -d x; wakefs user suspend $BY; wakefs user resume $BY; ", p) +
		`console $BY /login -c "$T/cookie-$BY" -d key=$BY -d secret=correct+horse`
	return teamStep(text, []string{dir}, func(w *world) error {
		person := w.writerOf(dir, first)
		if person == administrator {
			return errUnsuited
		}
		if err := w.uploadAs(person, p); err != nil {
			return err
		}

		ways, err := w.waysTo(w.office.user(person), w.shared(p))
		if err != nil {
			return err
		}
		return errors.Join(ways.judgeSuspension(), ways.removeKey())
	})
}

// ways are those of one user to one file.
type ways struct {
	*world
	user *user
	path string
	key  admin.S3Key
	link url.URL
}

var copiedLink = regexp.MustCompile(`<pre id="copy"[^>]*>([^<]*)`)

func (w *world) waysTo(u *user, p string) (*ways, error) {
	page, err := w.console(u, "POST", url.URL{Path: "/share" + p}, "for=1h")
	if err != nil {
		return nil, err
	}
	match := copiedLink.FindStringSubmatch(page.output)
	if match == nil {
		return nil, faultf("suspension: the console makes no link", "%s, to %s: %v", u.name, p, page)
	}
	link, err := url.Parse(html.UnescapeString(match[1]))
	if err != nil {
		return nil, err
	}

	key := admin.S3Key{Name: "of-" + u.name, UID: uint32(u.uid), GIDs: []uint32{uint32(u.gid)}, AllBuckets: true}
	for _, gid := range u.groups {
		key.GIDs = append(key.GIDs, uint32(gid))
	}
	added, err := admin.AddS3Key.Call(context.Background(), w.node, key)
	return &ways{w, u, p, added.S3Key, *link}, err
}

func (s *ways) removeKey() error {
	_, err := admin.RemoveS3Key.Call(context.Background(), s.node, s.key)
	return err
}

// openWays says which of the ways work.
type openWays struct{ session, key, link, password bool }

func (s *ways) judgeSuspension() error {
	if err := s.judge("before", openWays{true, true, true, true}); err != nil {
		return err
	}

	q := admin.UserRequest{Name: s.user.name}
	if _, err := admin.SuspendUser.Call(context.Background(), s.node, q); err != nil {
		return err
	}
	during := s.judge("during", openWays{})
	if _, err := admin.ResumeUser.Call(context.Background(), s.node, q); err != nil {
		return err
	}
	return errors.Join(during, s.judge("after", openWays{key: true, link: true, password: true}))
}

// judge tries each way. The password is last, because it begins a new session.
func (s *ways) judge(when string, want openWays) error {
	const uploaded = "x=" // by uploadAs
	session, err := s.console(s.user, "GET", url.URL{Path: "/download" + s.path}, "")
	if err != nil {
		return err
	}
	object, err := newS3Client(s.S3, s.key.ID, s.key.Secret).Do(context.Background(), "GET", s.path[1:], nil)
	if err != nil {
		return err
	}
	linked, err := s.console(eve, "GET", s.link, "")
	if err != nil {
		return err
	}

	s.hashing.Lock()
	defer s.hashing.Unlock()
	form := url.Values{"key": {s.user.name}, "secret": {"correct horse"}}
	login, err := s.console(s.user, "POST", url.URL{Path: "/login"}, form.Encode())
	if err != nil {
		return err
	}

	// An ended session is led to the login, which is no refusal.
	got := openWays{session.output == uploaded, string(object.Body) == uploaded, linked.output == uploaded, login.ok}
	if got != want {
		return faultf("suspension: the wrong ways are open "+when+" it", "%s has %+v to %s", s.user.name, got, s.path)
	}
	return nil
}
