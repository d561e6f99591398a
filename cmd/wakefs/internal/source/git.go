package source

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/triggers/script"
)

// protocols are those that git may use. Others, such as ext, run commands.
var protocols = []string{"https", "ssh", "http", "git", "file"}

// gitSettings keep a fetch to one pack file, and keep it from running anything else.
var gitSettings = []string{
	"--git-dir=git", "-c", "core.hooksPath=/dev/null", "-c", "fetch.unpackLimit=1", "-c", "gc.auto=0",
	"-c", "maintenance.auto=false",
}

func (d *download) git(input string, maxOutput int64, args ...string) ([]byte, error) {
	return d.run(input, maxOutput, nil, "git", slices.Concat(gitSettings, args)...)
}

// repository fetches one commit, and returns a folder with its files. It reads them from git's
// objects, because a checkout would apply the repository's attributes and so run filters.
func (d *download) repository(url, ref string) (dir, commit string, err error) {
	ref = cmp.Or(ref, "HEAD")
	revision, err := d.fetch("sha1", url, ref)
	if err != nil && d.usesSHA256(url) {
		revision, err = d.fetch("sha256", url, ref)
	}
	if err != nil {
		return "", "", err
	}
	out, err := d.git("", shortOutput, "rev-parse", "--verify", revision+"^{commit}")
	if err != nil {
		return "", "", err
	}
	commit, dir = string(bytes.TrimSpace(out)), filepath.Join(d.temp, "files")
	entries, err := d.listTree(commit)
	if err == nil {
		err = d.extract(dir, entries)
	}
	return dir, commit, err
}

const shortOutput = 4096 // bytes

// abbreviatedID matches what may be the beginning of a commit's ID.
var abbreviatedID = regexp.MustCompile(`^[0-9a-f]{7,39}$`)

// fetch makes a new repository that has ref, and returns what that is called there. It always gives
// a depth, which rules out git's dumb HTTP protocol: nothing would bound its many files.
func (d *download) fetch(hash, url, ref string) (revision string, err error) {
	if err := os.RemoveAll(filepath.Join(d.temp, "git")); err != nil {
		return "", err
	}
	create := slices.Concat(gitSettings, []string{"init", "--quiet", "--bare", "--template="})
	if _, err := d.run("", shortOutput, []string{"GIT_DEFAULT_HASH=" + hash}, "git", create...); err != nil {
		return "", err
	}
	fetch := func(depth string, refs ...string) error {
		args := []string{"fetch", "--quiet", "--depth=" + depth, "--no-tags", "--no-recurse-submodules", "--", url}
		_, err := d.git("", shortOutput, append(args, refs...)...)
		return err
	}
	err = fetch("1", ref)
	if err == nil || !abbreviatedID.MatchString(ref) {
		return "FETCH_HEAD", err
	}
	const wholeHistory = "2147483647" // a server takes only whole IDs
	return ref, fetch(wholeHistory, "refs/heads/*:refs/fetched/heads/*", "refs/tags/*:refs/fetched/tags/*")
}

// usesSHA256 reports whether a repository is known to name its objects by SHA-256.
func (d *download) usesSHA256(url string) bool {
	const hexDigits = 64
	out, err := d.git("", shortOutput, "ls-remote", "--", url, "HEAD")
	return err == nil && bytes.IndexByte(out, '\t') == hexDigits
}

// A treeEntry is a file in a commit.
type treeEntry struct {
	path, id string
	size     int64
	regular  bool // neither a link nor a submodule
}

// wanted reports whether the file can be part of a function.
func (e *treeEntry) wanted() bool { return e.regular && e.size <= script.MaxSource }

// listTree returns the files of a commit, except hidden ones.
func (d *download) listTree(commit string) (entries []treeEntry, err error) {
	const perFile = 256 // bytes of output
	out, err := d.git("", int64(d.limits.Files)*perFile, "ls-tree", "-r", "-l", "-z", commit)
	if err != nil {
		return nil, err
	}
	total := int64(0)
	for line := range strings.FieldsFuncSeq(string(out), func(r rune) bool { return r == 0 }) {
		var e treeEntry
		var head, mode, typ string
		head, e.path, _ = strings.Cut(line, "\t")
		_, err := fmt.Sscan(head, &mode, &typ, &e.id, &e.size) // a submodule has no size
		e.regular = err == nil && typ == "blob" && strings.HasPrefix(mode, "100")
		if !fs.ValidPath(e.path) {
			return nil, fmt.Errorf("it has a file %q; a path must be UTF-8, and stay within the repository", e.path)
		}
		if strings.Contains("/"+e.path, "/.") {
			continue
		}
		entries = append(entries, e)
		if e.wanted() {
			total += e.size
		}
		if total > d.limits.Bytes || len(entries) > d.limits.Files {
			return nil, d.tooLarge()
		}
	}
	return entries, nil
}

// extract writes the entries into a new folder. A link or submodule becomes a link to nothing, and
// a large file a hole, which is enough for a function that has one to be refused.
func (d *download) extract(dir string, entries []treeEntry) error {
	var ids strings.Builder
	for _, e := range entries {
		if e.wanted() {
			ids.WriteString(e.id + "\n")
		}
	}
	contents, err := d.git(ids.String(), d.limits.Bytes+2*int64(ids.Len()), "cat-file", "--batch")
	if err := errors.Join(err, os.Mkdir(dir, 0o700)); err != nil {
		return err
	}
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer root.Close()
	for _, e := range entries {
		if err := cmp.Or(d.ctx.Err(), root.MkdirAll(path.Dir(e.path), 0o700)); err != nil {
			return err
		}
		var text []byte
		if e.wanted() { // git prints a header line, the content and a line end
			_, contents, _ = bytes.Cut(contents, []byte("\n"))
			if int64(len(contents)) <= e.size {
				return fmt.Errorf("git has not returned the file %q", e.path)
			}
			text, contents = contents[:e.size], contents[e.size+1:]
		}
		if err := create(root, &e, text); err != nil {
			return err
		}
	}
	return nil
}

func create(root *os.Root, e *treeEntry, text []byte) error {
	if !e.regular {
		return root.Symlink("/nothing", e.path)
	}
	f, err := root.OpenFile(e.path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write(text)
	return errors.Join(err, f.Truncate(min(e.size, script.MaxSource+1)), f.Close())
}
