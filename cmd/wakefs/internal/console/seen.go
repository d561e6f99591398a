package console

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"net/http"

	"github.com/wakefs/wakefs/fs"
)

// A form acts on what its page showed. The page puts a digest of that into the field "seen", and
// the handler calls expect with the digest of the present. A question repeats the field, so the
// rule also holds until its confirmation. A request without the field has seen no page.

// A sight is a digest of what a page shows of a user, a file or a function.
type sight string

const seenField = "seen"

// sightOf returns the digest of values that have no pointers.
func sightOf(facts ...any) sight {
	sum := sha256.Sum256(fmt.Appendf(nil, "%#v", facts))
	return sight(hex.EncodeToString(sum[:8]))
}

// expect returns an error if the request comes from a page that showed something else than now.
// subject begins the message.
func (r *request) expect(subject string, now sight) error {
	if r.Method != http.MethodPost {
		return nil
	}
	if seen := sight(r.field(seenField)); seen != "" && seen != now {
		return refusal{http.StatusConflict, fmt.Errorf(
			"%s has changed since this page was loaded, so nothing was done; load the page again, and check it", subject)}
	}
	r.Form.Set(seenField, string(now))
	r.PostForm.Set(seenField, string(now))
	return nil
}

// sightOfFiles tells files and their versions apart. A folder stays the same whatever arrives in
// it, and so does a log that grows.
func sightOfFiles(files ...fs.Attr) sight {
	var facts []any
	for _, a := range files {
		facts = append(facts, a.Ino)
		if a.IsRegular() && !a.Appended {
			facts = append(facts, a.DataVersion)
		}
	}
	return sightOf(facts...)
}

// Seen returns the sight of the page's own file or folder.
func (x place) Seen() sight { return sightOfFiles(x.Attr) }

// expectFiles is expect for the files and folders of a selection.
func (r *request) expectFiles(s selection) error {
	if !s.fitsForm() { // wholeFolder has compared them
		return nil
	}
	var files []fs.Attr
	for _, p := range s.paths {
		a, err := r.user.files.Stat(r.Context(), p)
		if err != nil {
			return err
		}
		files = append(files, a)
	}

	subject := s.String()
	if len(files) > 1 {
		subject = "one of " + subject
	}
	return r.expect(subject, sightOfFiles(files...))
}
