package model

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"html"
	"net/http"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"

	"github.com/wakefs/wakefs/fs/node/admin"
)

// The people of an office get keys and folder tokens, which stay until the seed ends. After each
// step, these and a person's login must do what the kernel lets her do then, within her role.

// A credential is a way in that acts as one person.
type credential struct {
	kind   string
	person party
	// use returns those of the files that it reads, and whether it can create the file probe.
	use func(files []string, probe string) (readable []string, creates bool, err error)
}

// The roles, as wakefs names them.
const (
	roleUser          = "user"
	roleViewer        = "viewer"
	roleAdministrator = "administrator"
)

func changeRole(c *chooser) []step {
	person, role := oneOf(c, persons...), oneOf(c, roleUser, roleViewer, roleViewer, roleAdministrator)
	setting := func(role string) []step {
		return teamStep(sh("wakefs user set %s --role %s", person, role), nil, func(w *world) error {
			u := w.office.user(person)
			if w.isGone(person) || w.office.roles[person] == role {
				return errUnsuited
			}
			w.office.roles[person] = role
			_, err := admin.Call[admin.User](context.Background(), w.node, "user.set", map[string]any{"name": u.name, "role": role})
			if err != nil {
				return err
			}
			return w.judgeFunction(person)
		})
	}
	steps := slices.Concat(addingKey(person, c.oneIn(2)), setting(role))
	if c.oneIn(2) {
		steps = append(steps, setting(roleUser)...)
	}
	return steps
}

func addKey(c *chooser) []step { return addingKey(oneOf(c, persons...), c.oneIn(2)) }

var keyOnPage = regexp.MustCompile(`(?s)(?:KEY_ID=|Access key: )(\S+).*(?:ACCESS_KEY=|Secret key: )([^\s<]+)`)

// addingKey returns the step in which the person makes a key, or an administrator does for her.
func addingKey(person party, isOwn bool) []step {
	text := sh("wakefs s3 key add of-%[1]s --user %[1]s --all-buckets", person)
	if isOwn {
		text = sh("console %s /account/key -d name=own", person)
	}
	return teamStep(text, nil, func(w *world) error {
		kind := fmt.Sprint("a key (own: ", isOwn, ")")
		if w.isGone(person) || w.hasCredential(kind, person) || isOwn && w.office.roles[person] != roleUser {
			return errUnsuited
		}
		u := w.office.user(person)
		name := fmt.Sprint(w.name, "-", len(w.taken))
		var made string
		var err error
		if isOwn {
			var page outcome
			page, err = w.console(u, "POST", url.URL{Path: "/account/key"}, "name="+name)
			made = page.output
		} else {
			made, err = w.wakefs("s3", "key", "add", name, "--user", u.name, "--all-buckets")
		}
		key := keyOnPage.FindStringSubmatch(html.UnescapeString(made))
		if err != nil || key == nil {
			return errors.Join(err, fmt.Errorf("no key is in %q", made))
		}

		w.cleanups = append(w.cleanups, func() error { return w.removeKey(key[1]) })
		s3 := newS3Client(w.S3, key[1], key[2])
		send := func(method, p string) (bool, error) {
			res, err := s3.Do(context.Background(), method, w.shared(p)[1:], nil)
			if err == nil && res.Status != http.StatusOK && res.Status != http.StatusForbidden {
				err = faultf("s3: the server fails", "%s %s: %d %s", method, p, res.Status, res.Body)
			}
			return err == nil && res.Status == http.StatusOK, err
		}
		w.credentials = append(w.credentials, credential{kind, person, requests(send, "GET", "PUT")})
		return nil
	})
}

// removeKey removes a key, unless the removal of its user has.
func (w *world) removeKey(id string) error {
	keys, err := admin.ListS3Keys.Call(context.Background(), w.node, admin.None{})
	if i := slices.IndexFunc(keys, func(k admin.S3Key) bool { return k.ID == id }); i >= 0 {
		_, err = admin.RemoveS3Key.Call(context.Background(), w.node, keys[i])
	}
	return err
}

func (w *world) hasCredential(kind string, person party) bool {
	return slices.ContainsFunc(w.credentials, func(c credential) bool { return c.kind == kind && c.person == person })
}

// requests returns credential.use for a client that reports whether a request is allowed.
func requests(send func(verb, p string) (bool, error), read, create string) func([]string, string) ([]string, bool, error) {
	return func(files []string, probe string) (readable []string, creates bool, err error) {
		for _, p := range files {
			reads, err := send(read, p)
			if err != nil {
				return nil, false, err
			}
			if reads {
				readable = append(readable, p)
			}
		}
		creates, err = send(create, probe)
		return readable, creates, err
	}
}

func addToken(c *chooser) []step {
	person := oneOf(c, persons...)
	return teamStep(sh("wakefs token add --folder $O --user %s", person), nil, func(w *world) error {
		const kind = "a folder token"
		if w.isGone(person) || w.hasCredential(kind, person) {
			return errUnsuited
		}
		out, err := w.wakefs("token", "add", "--folder", w.shared("."), "--user", w.office.name(person), "--json")
		if err != nil {
			return err
		}
		var token admin.Token
		if err := json.Unmarshal([]byte(out), &token); err != nil {
			return err
		}
		w.cleanups = append(w.cleanups, func() error { return w.removeToken(token.Member.ID) })

		// It connects anew each time, because a machine keeps what it has read.
		use := func(files []string, probe string) (readable []string, creates bool, err error) {
			err = w.WithToken(token.Text, filepath.Join(w.local, token.Member.ID), func(m Machine) error {
				send := func(verb, p string) (bool, error) {
					if verb == "create" {
						return m.Creates(w.shared(p))
					}
					return m.Reads(w.shared(p))
				}
				readable, creates, err = requests(send, "read", "create")(files, probe)
				return err
			})
			return readable, creates, err
		}
		w.credentials = append(w.credentials, credential{kind, person, use})
		return nil
	})
}

// removeToken removes a token, unless the removal of its user has.
func (w *world) removeToken(id string) error {
	members, err := admin.ListTokens.Call(context.Background(), w.node, admin.None{})
	for _, m := range members {
		if m.ID == id {
			_, err = admin.RevokeToken.Call(context.Background(), w.node, admin.TokenRequest{ID: id})
		}
	}
	return err
}

// A Machine has been admitted with a token. Its methods report whether the node allows something.
type Machine interface {
	Reads(file string) (bool, error)
	Creates(file string) (bool, error)
}

// login returns a person's browser as a credential.
func (w *world) login(person party) credential {
	send := func(verb, p string) (bool, error) {
		method := map[string]string{"download": "GET", "put": "POST"}[verb]
		got, err := w.console(w.office.user(person), method, url.URL{Path: "/" + verb + w.shared(p)}, "")
		return got.ok, err
	}
	return credential{"the login", person, requests(send, "download", "put")}
}

// judgeCredentials tries all keys and tokens, and one person's login. Those of a removed user must
// do nothing, and are then forgotten.
func (w *world) judgeCredentials() error {
	all := slices.Clone(w.credentials)
	if person := persons[len(w.taken)%len(persons)]; !w.isGone(person) {
		all = append(all, w.login(person))
	}
	for _, c := range all {
		if err := w.judgeCredential(c); err != nil {
			return err
		}
	}
	w.credentials = slices.DeleteFunc(w.credentials, func(c credential) bool { return w.isGone(c.person) })
	return nil
}

func (w *world) judgeCredential(c credential) error {
	files := slices.DeleteFunc(w.intent.paths(), func(p string) bool { return w.intent[p].isDir })
	folders := slices.DeleteFunc(w.intent.paths(), func(p string) bool { return !w.intent[p].isDir })
	want, err := w.readable(c.person, files)
	if err != nil {
		return err
	}
	changeable, err := w.changeable(c.person, folders)
	if err != nil {
		return err
	}
	if len(changeable) > 0 && len(w.taken)%3 > 0 {
		folders = changeable
	}
	dir := folders[len(w.taken)%len(folders)]
	role := w.office.roles[c.person]
	mayCreate := slices.Contains(changeable, dir) && role != roleViewer
	switch {
	case w.isGone(c.person):
		want, mayCreate = nil, false
	case c.kind == "the login" && role != roleUser:
		want, mayCreate = files, role == roleAdministrator
	}

	probe := path.Join(dir, "probe")
	readable, creates, err := c.use(files, probe)
	if err == nil && creates {
		err = await(w.timeout, func() error { return os.Remove(w.onMount(probe)) })
	}
	switch {
	case err != nil:
		return fmt.Errorf("%s of %s: %w", c.kind, c.person, err)
	case !slices.Equal(readable, want):
		return faultf("credentials: "+c.kind+" reads other files than its user after "+w.kind(),
			"%s, a %s, may read %q, and reads %q", c.person, role, want, readable)
	case creates != mayCreate:
		return faultf("credentials: "+c.kind+" changes other folders than its user after "+w.kind(),
			"%s, a %s, creates %s: %v", c.person, role, probe, creates)
	}
	return nil
}
