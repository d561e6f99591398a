// Package source fetches a function from the library, a folder, a git repository or a Go module.
//
// A source is not trusted. Nothing in it is run, a repository is never checked out, links are never
// followed, and a download is bounded in time and size. The result is the function's files in
// memory, so what the user reviews cannot change before it is installed.
package source

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode"

	"golang.org/x/mod/semver"

	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/triggers/examples"
	"github.com/wakefs/wakefs/triggers/script"
)

// A Source names a function to fetch.
type Source struct {
	Text     string // a sample, ./folder, ./script.go, a git URL, or module/path@version
	Ref      string // a tag, branch or commit, or a module's version; empty for the newest
	Function string // which one, if there are several

	atLeast string // the installed version of a module whose latest one is wanted
}

// A Package is a fetched function.
type Package struct {
	Name  string            // the name that it suggests
	Files map[string]string // keyed for Name, without values
	Lock  funcapi.Lock

	Private bool // see IsPrivate
}

// Limits bound a download.
type Limits struct {
	Time  time.Duration
	Bytes int64 // of the download, and of a repository's files
	Files int   // in a repository
}

// DefaultLimits are far above what a repository of functions needs.
var DefaultLimits = Limits{Time: 2 * time.Minute, Bytes: 64 << 20, Files: 20_000}

type kind int

const (
	sample kind = iota
	folder
	repository
	module
)

var (
	sshAddress = regexp.MustCompile(`^[^/]+:`)
	refName    = regexp.MustCompile(`^[\pL\pN_][\pL\pN_./+@-]*$`)
)

// parse checks a source, and returns its kind and its canonical form.
func (s Source) parse() (kind, Source, error) {
	if s.Text == "" || s.Text[0] == '-' || strings.ContainsFunc(s.Text, unicode.IsControl) {
		return 0, s, fmt.Errorf("%q is no source: give a sample's name, ./FOLDER, a git URL or MODULE@VERSION", s.Text)
	}
	k, err := sample, error(nil)
	scheme, _, isURL := strings.Cut(s.Text, "://")
	switch {
	case s.Text[0] == '.' || s.Text[0] == '/':
		k = folder
		s.Text, err = filepath.Abs(s.Text)
		if s.Ref != "" && strings.HasSuffix(s.Text, ".go") {
			return k, s, fmt.Errorf("the script %s has no versions to choose from; leave out --ref", s.Text)
		}
		if s.Ref != "" || strings.HasSuffix(s.Text, ".git") {
			k, s.Text = repository, (&url.URL{Scheme: "file", Path: s.Text}).String()
		}
	case strings.Contains(scheme, "::") || isURL && !slices.Contains(protocols, scheme):
		err = fmt.Errorf("this kind of git URL is not allowed; use one of %s", strings.Join(protocols, ", "))
	case isURL || sshAddress.MatchString(s.Text):
		k = repository
	case strings.ContainsAny(s.Text, "/@"):
		k = module
		path, version, _ := strings.Cut(s.Text, "@")
		if version != "" && s.Ref != "" {
			err = errors.New("give either @VERSION or --ref")
		}
		s.Text, s.Ref = path, cmp.Or(version, s.Ref, "latest")
	case s.Ref != "":
		err = fmt.Errorf("the sample %s has no versions to choose from; leave out --ref", s.Text)
	}
	if err == nil && s.Ref != "" && !refName.MatchString(s.Ref) {
		err = fmt.Errorf("%q is not the name of a tag, a branch, a commit or a version", s.Ref)
	}
	return k, s, err
}

// Again returns the source of an installation's next version. An empty ref means the tag or branch
// that it was installed from, or a module's latest version.
func Again(l *funcapi.Lock, ref string) Source {
	s := Source{Text: l.Source, Ref: ref, Function: l.Function}
	if l.Commit != "" {
		s.Ref = cmp.Or(ref, l.Ref)
	} else if ref == "" {
		s.atLeast = l.Ref
	}
	return s
}

// IsSample reports whether a source is in the built-in library.
func (s Source) IsSample() bool {
	k, _, err := s.parse()
	return err == nil && k == sample
}

// IsFolder reports whether a source is a local folder or script.
func (s Source) IsFolder() bool {
	k, _, err := s.parse()
	return err == nil && k == folder
}

// Fetch returns the function.
func (s Source) Fetch(ctx context.Context, limits Limits) (p *Package, err error) {
	k, s, err := s.parse()
	switch {
	case err != nil:
		return nil, err
	case k == sample:
		return fromLibrary(s.Text)
	case k == folder:
		return open(s.Text, funcapi.Lock{Source: s.Text, Function: s.Function})
	}
	temp, err := os.MkdirTemp("", "wakefs-fetch-")
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(temp)) }()
	ctx, cancel := context.WithTimeoutCause(ctx, limits.Time, fmt.Errorf("it takes longer than %v", limits.Time))
	defer cancel()
	d := &download{ctx: ctx, temp: temp, limits: limits}
	lock := funcapi.Lock{Source: withoutCredentials(s.Text), Function: s.Function, Ref: s.Ref}
	var dir string
	if k == repository {
		dir, lock.Commit, err = d.repository(s.Text, s.Ref)
	} else {
		dir, lock.Ref, err = d.module(s.Text, s.Ref)
	}
	if err != nil {
		return nil, fmt.Errorf("cannot fetch %s: %s", lock.Source, withoutCredentials(err.Error()))
	}
	if k == module && semver.Compare(lock.Ref, s.atLeast) < 0 {
		return nil, fmt.Errorf("the latest release of %s is %s, which is older than the installed %s; "+
			"choose a branch or a version with --ref", lock.Source, lock.Ref, s.atLeast)
	}

	if p, err = open(dir, lock); err != nil {
		return nil, err
	}
	p.Private = false // the modes are those of the temporary files
	return p, nil
}

var (
	// A token may stand in place of the user, except for ssh, which needs the user's name.
	httpUser  = regexp.MustCompile(`\b(https?|git|file)://[^/]*@`)
	password  = regexp.MustCompile(`(ssh://[^/:@]*):[^/]*@`)
	httpQuery = regexp.MustCompile(`\b(https?://[^\s?]*)\?[^\s']*`)
)

// withoutCredentials removes passwords and tokens from the URLs in a text.
func withoutCredentials(text string) string {
	text = httpUser.ReplaceAllString(text, "$1://")
	text = password.ReplaceAllString(text, "$1@")
	return httpQuery.ReplaceAllString(text, "$1")
}

func fromLibrary(name string) (*Package, error) {
	var known []string
	for _, s := range examples.All() {
		if s.Name == name {
			return &Package{Name: name, Files: s.Files(), Lock: funcapi.Lock{Source: name}}, nil
		}
		known = append(known, s.Name)
	}
	return nil, fmt.Errorf("the library has no sample %q%s; a folder begins with ./, and the samples are %s",
		name, script.DidYouMean(name, known), strings.Join(known, ", "))
}
