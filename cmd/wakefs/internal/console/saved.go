package console

import (
	"errors"
	"fmt"
	iofs "io/fs"
	"maps"
	"net/http"
	"path"
	"slices"
	"strings"
	"testing/fstest"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/triggers/deploy"
	"github.com/wakefs/wakefs/triggers/layout"
	"github.com/wakefs/wakefs/triggers/script"
)

// A savedFunction is the folder of a function as the user sees it. It is the io/fs.FS in which
// package layout finds the function's files, and its paths start at root.
type savedFunction struct {
	layout.Function // as last found
	r               *request
	root, main      string
	owner           fs.Cred            // of the script
	attrs           map[string]fs.Attr // of the files that were read
	drafts          map[string]string  // texts in place of those of files
}

var errLargeSource = refusal{http.StatusBadRequest, fmt.Errorf("%w; shorten it on a mount", layout.ErrTooLarge)}

// savedAt returns the function whose script is, or will be, at a path.
func (r *request) savedAt(name, at string) *savedFunction {
	s := &savedFunction{r: r, root: deploy.Dir, attrs: map[string]fs.Attr{}, drafts: map[string]string{}}
	if !script.Within(at, s.root) { // the folder of the scripts is a link
		s.root = path.Dir(path.Dir(at))
	}
	s.Name, s.main = name, strings.TrimPrefix(at[len(s.root):], "/")
	return s
}

// openFunction finds the saved files of one of the user's functions.
func (r *request) openFunction(f *admin.FunctionDetail) (*savedFunction, error) {
	if f.Script == "" {
		return nil, missing("the function's script has been removed")
	}
	if from, err := r.user.files.Xattr(r.Context(), f.Script, deploy.PublishedAttr); err == nil {
		return nil, invalid("the script is published from %s: edit it there", from)
	}
	s := r.savedAt(f.Name, f.Script)
	if _, err := s.text(s.main); err != nil {
		return nil, err
	}
	s.owner = fs.Cred{UID: s.attrs[s.main].UID, GID: s.attrs[s.main].GID}
	if !r.user.owns(s.owner.UID) { // a trial runs as the owner
		return nil, forbidden("the script belongs to another user now")
	}
	return s, s.find()
}

// isRolledBack reports whether a function's saved files are those of a version that a rollback has
// left. Files that are not deployed yet, or were refused, are not.
func isRolledBack(f *admin.FunctionDetail, saved map[string]string) bool {
	if f.Version == "" || f.Refused != "" || maps.Equal(saved, f.Files) {
		return false
	}
	spec, err := script.Parse(f.Name, saved)
	return err == nil && slices.ContainsFunc(f.Versions, func(v admin.Version) bool { return v.Version == spec.Version })
}

// find lists the function's files. A draft can change which they are.
func (s *savedFunction) find() error {
	f, err := layout.Open(s, s.main)
	f.Name = s.Name
	s.Function = f
	return err
}

// read returns the files that find has listed.
func (s *savedFunction) read() (map[string]string, error) {
	files, err := s.Read(s)
	if errors.Is(err, layout.ErrTooLarge) {
		return nil, errLargeSource
	}
	if err != nil {
		return nil, err
	}
	for _, p := range s.Paths {
		if err := s.checkOwner(p); err != nil {
			return nil, err
		}
	}
	return files, nil
}

// checkOwner refuses a file that was read and is another user's, as the deployer does.
func (s *savedFunction) checkOwner(p string) error {
	if a := s.attrs[p]; a.UID != s.owner.UID && a.UID != 0 {
		return invalid("%s belongs to user %d and %s to user %d: all files of a function must have the same owner",
			s.path(p), a.UID, s.path(s.main), s.owner.UID)
	}
	return nil
}

func (s *savedFunction) path(p string) string { return path.Join(s.root, p) }

// text returns the content of a file, or the draft in its place.
func (s *savedFunction) text(p string) (string, error) {
	if text, ok := s.drafts[p]; ok {
		return text, nil
	}
	a, b, err := s.r.user.files.Head(s.r.Context(), s.path(p), script.MaxSource)
	if err != nil {
		return "", err
	}
	if a.Size > script.MaxSource {
		return "", errLargeSource
	}
	return string(b), s.remember(p, a)
}

// ReadHead implements layout.HeadFS. A build is larger than any source, and only its first line
// belongs to the function's version.
func (s *savedFunction) ReadHead(p string, n int) ([]byte, error) {
	a, b, err := s.r.user.files.Head(s.r.Context(), s.path(p), int64(n))
	if err != nil {
		return nil, err
	}
	return b, s.remember(p, a)
}

// remember keeps the attributes of a file that was read.
func (s *savedFunction) remember(p string, a fs.Attr) error {
	if old, seen := s.attrs[p]; seen && old.UID != a.UID {
		return invalid("%s has just got another owner; try again", s.path(p))
	}
	s.attrs[p] = a
	return nil
}

// Open implements iofs.FS, for regular files.
func (s *savedFunction) Open(p string) (iofs.File, error) {
	text, err := s.text(p)
	if err != nil {
		return nil, err
	}
	return fstest.MapFS{path.Base(p): {Data: []byte(text)}}.Open(path.Base(p))
}

// ReadDir implements iofs.ReadDirFS. Its entries have only names and types.
func (s *savedFunction) ReadDir(dir string) ([]iofs.DirEntry, error) {
	const pageSize = 1000
	folder := fstest.MapFS{}
	for after, more := "", true; more; {
		var list []fs.Dirent
		var err error
		if list, more, err = s.r.user.files.List(s.r.Context(), s.path(dir), after, pageSize); err != nil {
			return nil, err
		}
		for _, e := range list {
			f := &fstest.MapFile{}
			if e.Attr.IsDir() {
				f.Mode = iofs.ModeDir
			} else if !e.Attr.IsRegular() {
				f.Mode = iofs.ModeIrregular
			}
			folder[e.Name], after = f, e.Name
		}
	}
	return folder.ReadDir(".")
}
