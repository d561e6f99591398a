package console

import (
	"net/http"
	"path"
	"strings"

	"golang.org/x/text/unicode/norm"
)

// A name with an accent has two spellings that look the same: macOS may send é as two characters.
// The console makes no second entry of the same visible name, and no entry without a visible name.

// spell returns the path at which to store what a user has named p. A name that exists keeps its
// spelling, and a new name is composed, as by an upload link.
func (r *request) spell(p string) (string, error) {
	if p == "/" {
		return p, nil
	}
	dir, err := r.spell(path.Dir(p))
	if err != nil {
		return "", err
	}

	name := path.Base(p)
	composed, decomposed := norm.NFC.String(name), norm.NFD.String(name)
	if composed == decomposed && composed == name && !isBlank(name) {
		return path.Join(dir, name), nil
	}
	for _, spelling := range []string{name, composed, decomposed} {
		_, err := r.user.files.Stat(r.Context(), path.Join(dir, spelling))
		if err == nil {
			return path.Join(dir, spelling), nil
		}
		if statusOf(err) >= http.StatusInternalServerError { // the action itself reports a refusal
			return "", err
		}
	}
	return path.Join(dir, composed), checkName(composed)
}

func isBlank(name string) bool { return strings.TrimSpace(name) == "" }
