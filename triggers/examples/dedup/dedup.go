// Deduplicates files below In. A file with the same contents, owner, permissions and extended
// attributes as an earlier one is replaced with a hard link to it, and so gets its times. Use this
// only for files that no longer change: editing one of the links in place changes them all.
//
//wake:on ready,rename ${In}/** !${In}/.by-hash/**
//wake:allow write ${In}
//wake:budget cpu=60s wall=300s memory=64MiB read=64GiB write=16MiB ops=1000000
package dedup

import (
	"errors"
	"io/fs"
	"maps"
	"path"
	"strings"

	"github.com/wakefs/wakefs/triggers/wake"
)

var (
	// The folder whose identical files become hard links.
	//
	//wake:param folder
	In = "/archive"
)

const notes = ".by-hash" // the folder in In that has the paths of the first copies

// Handle replaces the new file with a link to an identical one, or records it as the first copy.
func Handle(c *wake.Context, e wake.Event) error {
	// The rule has rename, so that a renamed file arrives again and its new path gets into the notes.
	if e.Type == wake.Rename {
		return nil
	}
	if len(e.Chain) > 0 && e.Chain[len(e.Chain)-1] == c.Trigger() {
		return nil // the event is for a link that this script created
	}
	if e.Size == 0 {
		return nil // no space to save, and the file may be about to be written
	}
	sum, err := c.SHA256(e.Path)
	if err != nil {
		return err
	}
	// Record paths, not hard links, which would keep the data after all copies are removed. A note
	// has one for each owner and set of permissions, with NUL between them.
	note := path.Join(In, notes, sum[:2], sum[2:])
	noted, err := c.ReadFile(note)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}

	var firsts []string
	for _, first := range strings.Split(string(noted), "\x00") {
		if !strings.HasPrefix(first, strings.TrimSuffix(In, "/")+"/") {
			continue
		}
		info, err := c.Lstat(first)
		if errors.Is(err, fs.ErrNotExist) || errors.Is(err, wake.ErrNotDir) {
			continue
		}
		if err != nil {
			return err
		}

		same, err := equal(c, first, e.Path, sum)
		switch {
		case err != nil:
			return err
		case same && info.Ino() == e.Ino:
			return nil
		case same:
			c.Logf("%s is a link to %s: saved %d bytes", e.Path, first, e.Size)
			return errors.Join(c.Remove(e.Path), c.Link(first, e.Path))
		}
		firsts = append(firsts, first)
	}
	return errors.Join(hideNotes(c), c.WriteFile(note, []byte(strings.Join(append(firsts, e.Path), "\x00"))))
}

// hideNotes makes the notes folder private, because the notes reveal the hash of each file.
func hideNotes(c *wake.Context) error {
	dir := path.Join(In, notes)
	if info, err := c.Stat(dir); err == nil && info.Mode().Perm() == 0o700 {
		return nil
	}
	return errors.Join(c.MkdirAll(dir), c.Chmod(dir, 0o700))
}

// equal reports whether first can replace second.
func equal(c *wake.Context, first, second, sum string) (bool, error) {
	a, err := c.Lstat(first)
	if err != nil {
		return false, err
	}
	b, err := c.Lstat(second)
	if err != nil {
		return false, err
	}
	if a.Size() != b.Size() || a.Mode() != b.Mode() || a.UID() != b.UID() || a.GID() != b.GID() {
		return false, nil
	}
	ofFirst, err := attributes(c, first)
	if err != nil {
		return false, err
	}
	ofSecond, err := attributes(c, second)
	if err != nil || !maps.Equal(ofFirst, ofSecond) {
		return false, err
	}
	now, err := c.SHA256(first) // it may have changed since it was recorded
	return now == sum, err
}

// attributes returns the extended attributes of a file, which include its ACL.
func attributes(c *wake.Context, name string) (map[string]string, error) {
	list, err := c.ListXattr(name)
	if err != nil {
		return nil, err
	}
	values := map[string]string{}
	for _, attr := range list {
		value, err := c.GetXattr(name, attr)
		if err != nil {
			return nil, err
		}
		values[attr] = string(value)
	}
	return values, nil
}
