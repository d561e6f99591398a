// Package hosttest is the conformance suite for [wake.Host]. Three implementations must behave as
// the same filesystem: the node's, the worker's proxy for it, and the in-memory one that users test
// their functions with.
//
// Each file in testdata is a transcript that starts from an empty root directory. A line has a
// request, an arrow and the expected response. Linux is the reference: TestLinux replays the
// transcripts on a local disk. With WAKEFS_REWRITE=1, a run records the responses that it got;
// review each change before you commit it.
package hosttest

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/wakefs/wakefs/triggers/wake"
)

// Files has the methods of a wake.Host that Linux has too.
type Files interface {
	Stat(path string, follow bool) (wake.Attr, error)
	ReadDir(path, after string, limit int) ([]wake.Attr, error)
	Open(path string, flag wake.OpenFlag, perm fs.FileMode) (wake.HostFile, wake.Attr, error)
	Mkdir(path string, perm fs.FileMode) error
	Remove(path string) error
	Rename(oldPath, newPath string) error
	Symlink(target, path string) error
	Readlink(path string) (string, error)
	Link(oldPath, newPath string) error
	SetAttr(path string, change wake.Change) error
	GetXattr(path, name string) ([]byte, error)
	SetXattr(path, name string, value []byte, flag wake.XattrFlag) error
	ListXattr(path string) ([]string, error)
	RemoveXattr(path, name string) error
}

// Run replays every transcript in dir, each on a new Host. dir is the path from the caller to this
// package's testdata.
func Run(t *testing.T, dir string, newHost func(t *testing.T) Files) {
	files, err := filepath.Glob(filepath.Join(dir, "*.txt"))
	if err != nil || len(files) == 0 {
		t.Fatal(files, err)
	}
	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".txt"), func(t *testing.T) {
			text, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			s := &session{
				Files: newHost(t), files: map[string]wake.HostFile{}, inos: map[uint64]int{}, versions: map[uint64]uint64{},
			}
			var out strings.Builder
			for i, line := range strings.Split(strings.TrimSuffix(string(text), "\n"), "\n") {
				request, want, _ := strings.Cut(line, arrow)
				request = strings.TrimRight(request, " ")
				if request != "" && !strings.HasPrefix(request, "#") {
					got := s.run(request)
					if s.versionless {
						want = strings.ReplaceAll(want, "! ", " ")
					}
					if got != want {
						t.Errorf("%s:%d: %s\n got %s\nwant %s", filepath.Base(file), i+1, request, got, want)
					}
					line = request + " " + arrow + got
				}
				out.WriteString(line + "\n")
			}
			for _, f := range s.files {
				f.Close()
			}
			if os.Getenv("WAKEFS_REWRITE") == "1" {
				if err := os.WriteFile(file, []byte(out.String()), 0o644); err != nil {
					t.Fatal(err)
				}
			}
		})
	}
}

const arrow = "→ "

// session is the state of one transcript.
type session struct {
	Files
	files    map[string]wake.HostFile // open files, by the names that the transcript gives them
	inos     map[uint64]int           // inode numbers, renumbered in order of appearance
	versions map[uint64]uint64        // last seen version of each inode
	// versionless is set if the filesystem does not report inode versions.
	versionless bool
}

var repeated = regexp.MustCompile(`\((\w+)\*(\d+)\)`)

// run executes a request and returns its result or error as text. In a request, (x*3) stands for
// xxx, and quoted words are Go string literals, so "" is an empty argument.
func (s *session) run(request string) string {
	words := strings.Fields(request)
	for i, w := range words {
		w = repeated.ReplaceAllStringFunc(w, func(r string) string {
			m := repeated.FindStringSubmatch(r)
			n, _ := strconv.Atoi(m[2])
			return strings.Repeat(m[1], n)
		})
		if q, err := strconv.Unquote(w); err == nil && w[0] == '"' {
			w = q
		}
		words[i] = w
	}
	// trailing arguments are optional
	text, err := s.do(words[0], append(words[1:], "", "", "", ""))
	if err != nil && text != "" {
		return text + ", " + word(err)
	}
	if err != nil {
		return word(err)
	}
	if text == "" {
		return "ok"
	}
	return text
}

func (s *session) do(verb string, a []string) (string, error) {
	switch verb {
	case "write":
		f, _, err := s.Open(a[0], wake.OpenWrite|wake.OpenCreate|wake.OpenTrunc, 0o644)
		if err != nil {
			return "", err
		}
		_, err = f.WriteAt([]byte(a[1]), 0)
		return "", errors.Join(err, f.Close())
	case "read":
		f, at, err := s.Open(a[0], wake.OpenRead, 0)
		if err != nil {
			return "", err
		}
		b := make([]byte, at.Size+1)
		n, err := f.ReadAt(b, 0)
		if err == io.EOF {
			err = nil
		}
		return strconv.Quote(string(b[:n])), errors.Join(err, f.Close())
	case "mkdir":
		return "", s.Mkdir(a[0], 0o755)
	case "remove":
		return "", s.Remove(a[0])
	case "rename":
		return "", s.Rename(a[0], a[1])
	case "link":
		return "", s.Link(a[0], a[1])
	case "symlink":
		return "", s.Symlink(a[0], a[1])
	case "readlink":
		return s.Readlink(a[0])
	case "stat", "lstat":
		at, err := s.Stat(a[0], verb == "stat")
		if err != nil {
			return "", err
		}
		return s.describe(&at), nil
	case "list":
		limit, _ := strconv.Atoi(a[2])
		page, err := s.ReadDir(a[0], a[1], max(limit, 1))
		var names []string
		for i := range page {
			names = append(names, fmt.Sprintf("%q %s", page[i].Name, s.describe(&page[i])))
		}
		if len(names) == 0 && err == nil {
			return "nothing", nil
		}
		return strings.Join(names, "; "), err
	case "getxattr", "setxattr", "listxattr", "removexattr":
		return s.xattr(verb, a)
	case "open", "readat", "writeat", "close":
		return s.file(verb, a)
	}
	return s.setAttr(verb, a)
}

func (s *session) setAttr(verb string, a []string) (string, error) {
	var ch wake.Change
	n, _ := strconv.ParseInt(a[1], 0, 64)
	switch verb {
	case "truncate":
		ch.Size = &n
	case "chmod":
		mode := fs.FileMode(n)
		if strings.HasPrefix(a[2], "u") {
			mode |= fs.ModeSetuid
		}
		if strings.HasSuffix(a[2], "t") {
			mode |= fs.ModeSticky
		}
		ch.Mode = &mode
	case "chown":
		uid := uint32(n)
		ch.UID, ch.GID = &uid, &uid
	case "touch":
		at := time.Unix(n, 5)
		ch.AccessTime, ch.ModTime = &at, &at
	case "times":
		at, err := s.Stat(a[0], true)
		return fmt.Sprintf("%d.%09d %d.%09d", at.AccessTime.Unix(), at.AccessTime.Nanosecond(), at.ModTime.Unix(),
			at.ModTime.Nanosecond()), err
	case "owner":
		at, err := s.Stat(a[0], true)
		return fmt.Sprint(at.UID, " ", at.GID), err
	default:
		return "", fmt.Errorf("unknown request %s", verb)
	}
	return "", s.SetAttr(a[0], ch)
}

func (s *session) xattr(verb string, a []string) (string, error) {
	switch verb {
	case "getxattr":
		v, err := s.GetXattr(a[0], a[1])
		if err != nil {
			return "", err
		}
		return fmt.Sprintf("%d bytes %.10q", len(v), v), nil
	case "setxattr":
		flag := map[string]wake.XattrFlag{"create": wake.XattrCreate, "replace": wake.XattrReplace}[a[3]]
		return "", s.SetXattr(a[0], a[1], []byte(a[2]), flag)
	case "listxattr":
		names, err := s.ListXattr(a[0])
		if err != nil {
			return "", err
		}
		return fmt.Sprintf("%q", names), nil
	}
	return "", s.RemoveXattr(a[0], a[1])
}

// openFlags maps the letters of an open request to flags.
var openFlags = map[rune]wake.OpenFlag{
	'r': wake.OpenRead, 'w': wake.OpenWrite, 'c': wake.OpenCreate, 'x': wake.OpenExcl, 't': wake.OpenTrunc,
}

func (s *session) file(verb string, a []string) (string, error) {
	if verb == "open" { // NAME PATH FLAGS
		var flag wake.OpenFlag
		for _, r := range a[2] {
			flag |= openFlags[r]
		}
		f, at, err := s.Open(a[1], flag, 0o640)
		if err != nil {
			return "", err
		}
		s.files[a[0]] = f
		return s.describe(&at), nil
	}
	f := s.files[a[0]]
	if f == nil {
		return "", errors.New("file is not open")
	}
	off, _ := strconv.ParseInt(a[1], 0, 64)
	switch verb {
	case "readat": // NAME OFFSET LENGTH
		n, _ := strconv.Atoi(a[2])
		b := make([]byte, n)
		n, err := f.ReadAt(b, off)
		return strconv.Quote(string(b[:n])), err
	case "writeat": // NAME OFFSET TEXT
		n, err := f.WriteAt([]byte(a[2]), off)
		return fmt.Sprint(n), err
	}
	delete(s.files, a[0])
	return "", f.Close()
}

// describe formats the attributes that every Host must agree on. Inodes are numbered in order of
// appearance. An exclamation mark means that the inode changed since it was last seen.
func (s *session) describe(a *wake.Attr) string {
	s.versionless = a.Version == 0
	n := s.inos[a.Ino]
	if n == 0 {
		n = len(s.inos) + 1
		s.inos[a.Ino] = n
	}
	changed := ""
	if before, ok := s.versions[a.Ino]; ok && a.Version > before {
		changed = "!"
	}
	s.versions[a.Ino] = a.Version
	return fmt.Sprintf("#%d%s %v, %d names, %d bytes", n, changed, a.Mode, a.Nlink, a.Size)
}

// known lists the errors that scripts can test for, with their spelling in transcripts.
var known = []struct {
	err  error
	word string
}{
	{io.EOF, "end"}, {wake.ErrNotEmpty, "not empty"}, {wake.ErrIsDir, "is a directory"}, {wake.ErrNotDir, "not a directory"},
	{wake.ErrNoSpace, "no space"},
	{wake.ErrQuota, "quota"}, {wake.ErrNameTooLong, "name too long"}, {wake.ErrFileTooLarge, "too large"},
	{wake.ErrNoXattr, "no attribute"}, {wake.ErrReadOnly, "read only"},
	{wake.ErrLoop, "loop"}, {wake.ErrNotSupported, "not supported"}, {fs.ErrNotExist, "not there"},
	{fs.ErrExist, "there already"}, {fs.ErrPermission, "not permitted"},
	{fs.ErrInvalid, "invalid"}, {fs.ErrClosed, "closed"}, {wake.ErrIO, "input/output error"},
}

func word(err error) string {
	for _, k := range known {
		if errors.Is(err, k.err) {
			return k.word
		}
	}
	return "unknown error " + err.Error()
}
