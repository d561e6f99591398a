// Keeps a SHA256SUMS manifest in each folder below In, which sha256sum -c can verify. Only users
// who can read every file that has been in a folder can read its manifest.
//
// A new manifest also lists the files that were in its folder before, except those that are not
// ready or cannot be read. That may take several calls, and one event waits for the last.
//
//wake:on ready,remove,rename,attrib ${In}/** !${In}/**/SHA256SUMS
//wake:on rename,folder ${In}/**/SHA256SUMS
//wake:batch 1000 20ms
//wake:allow write ${In}
//wake:budget cpu=60s wall=300s memory=256MiB read=64GiB write=16MiB ops=1000000
//wake:concurrency 8
package checksum

import (
	"errors"
	"io/fs"
	"maps"
	"path"
	"slices"
	"sort"
	"strings"

	"github.com/wakefs/wakefs/triggers/wake"
)

var (
	// The folder whose files get checksums.
	//
	//wake:param folder
	In = "/data"
)

const manifest = "SHA256SUMS"

// partialAttr marks a new manifest that does not cover its folder yet.
const partialAttr = "user.checksum.partial"

// batchBytes is how much a call reads before it leaves its other files to the next call.
const batchBytes = 1 << 30

// How many older files a call adds to new manifests. Calls for new events run side by side, and
// would all read the same files.
const (
	olderFilesAtFirst = 100
	olderFilesResumed = 2000
)

// changes are what a batch has found in one folder.
type changes struct {
	sums    map[string]string // by path; "" for a file that has gone
	touched []string          // files whose permissions may have changed
	moved   bool              // the manifest has moved here with its folder

	isChecked bool // the next two are known
	isNew     bool // the manifest was missing or partial before this call
	isPartial bool // a further call must look for files that it lacks
}

// A batch is the state of one call.
type batch struct {
	*wake.Context
	arrived map[string]bool // by path
	read    int64           // bytes
	room    int             // for older files
}

// mayRead reports whether a file fits into the call, and counts the file if so.
func (b *batch) mayRead(size int64) bool {
	if b.read > 0 && b.read+size > batchBytes {
		return false
	}
	b.read += size
	return true
}

// HandleBatch updates the lines of the files to match their current state. It rewrites each
// manifest only once.
func HandleBatch(c *wake.Context, events []wake.Event) error {
	folders := map[string]*changes{}
	in := func(dir string) *changes {
		if folders[dir] == nil {
			folders[dir] = &changes{sums: map[string]string{}}
		}
		return folders[dir]
	}
	b := &batch{Context: c, arrived: map[string]bool{}, room: olderFilesAtFirst}
	if c.Resumed() {
		b.room = olderFilesResumed
	}
	for _, e := range events {
		b.arrived[e.Path] = b.arrived[e.Path] || e.Type == wake.Arrive
	}

	for _, e := range events {
		file := e.Path
		if e.Type == wake.Rename && e.Name == manifest && isInside(file) {
			in(path.Dir(file)).moved = true
			continue
		}
		if e.Type == wake.Rename {
			file = e.OldPath // the new path gets its own arrive event
		}
		if !isInside(file) || path.Base(file) == manifest {
			continue
		}

		found := in(path.Dir(file))
		if e.Type == wake.Attrib {
			found.touched = append(found.touched, file)
			continue
		}
		mustWait, err := b.cover(file, found)
		if err != nil {
			return err
		}
		if mustWait || e.Type == wake.Arrive && !b.mayRead(e.Size) {
			if err := c.Postpone(e, 0, ""); err != nil {
				return err
			}
			continue
		}

		sum, err := c.SHA256(file)
		if err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, wake.ErrIsDir) {
			return err
		}
		found.sums[file] = sum
	}

	for dir, found := range folders {
		if err := update(c, dir, found); err != nil {
			return err
		}
		if err := mark(c, path.Join(dir, manifest), found); err != nil {
			return err
		}
	}
	return nil
}

// cover fills the manifest beside a file, if that manifest is partial or the file would begin it.
// It reports whether the file's event must wait, so that a further call continues.
func (b *batch) cover(file string, found *changes) (mustWait bool, err error) {
	if found.isChecked {
		return false, nil
	}

	list := path.Join(path.Dir(file), manifest)
	isMissing := isIrregular(b.Context, list)
	if isMissing && !b.Exists(file) {
		return false, nil // a new manifest would get in the way of rm -r
	}
	_, err = b.GetXattr(list, partialAttr)
	if err != nil && !isMissing && !errors.Is(err, wake.ErrNoXattr) {
		return false, err
	}
	found.isChecked, found.isNew = true, isMissing || err == nil

	switch {
	case !found.isNew:
		return false, nil
	case !isMissing && !b.Resumed():
		found.isPartial = true
		return true, nil
	}
	err = b.fill(path.Dir(file), found)
	return found.isPartial, err
}

// fill finds the sums of the files that a manifest lacks, and that have not arrived in this batch.
func (b *batch) fill(dir string, found *changes) error {
	listed, err := load(b.Context, path.Join(dir, manifest))
	if err != nil {
		return err
	}
	entries, err := b.ReadDir(dir)
	if err != nil {
		return err
	}

	for _, info := range entries {
		name := info.Name()
		file := path.Join(dir, name)
		if listed[escaper.Replace(name)] != "" || b.arrived[file] || name == manifest || info.IsDir() {
			continue
		}
		if info.Size() > b.Budget().Read {
			b.Logf("%q is left out, because it exceeds the budget for reading", file)
			continue
		}

		var sum string
		isReady, err := b.IsReady(file)
		if isReady {
			if b.room == 0 || !b.mayRead(info.Size()) {
				found.isPartial = true
				return nil
			}
			b.room--
			sum, err = b.SHA256(file)
		}
		switch {
		case sum != "":
			found.sums[file] = sum
		case errors.Is(err, fs.ErrPermission):
			b.Logf("%q is left out: %v", file, err)
		case err != nil && !errors.Is(err, fs.ErrNotExist):
			return err
		}
	}
	return nil
}

func isIrregular(c *wake.Context, name string) bool {
	info, err := c.Lstat(name)
	return err != nil || !info.Mode().IsRegular()
}

func isInside(file string) bool { return strings.HasPrefix(file, strings.TrimSuffix(In, "/")+"/") }

// escaper escapes a name as sha256sum does. The line of an escaped name starts with a backslash.
var escaper = strings.NewReplacer("\\", `\\`, "\n", `\n`, "\r", `\r`)

var unescaper = strings.NewReplacer(`\\`, "\\", `\n`, "\n", `\r`, "\r")

// update applies the changes of a folder to its manifest.
func update(c *wake.Context, dir string, found *changes) error {
	list := path.Join(dir, manifest)
	if len(found.sums) == 0 && !found.moved {
		return narrow(c, list, found.touched)
	}
	sums, err := load(c, list)
	if err != nil {
		return err
	}

	isChanged := found.moved && prune(c, dir, sums)
	sources := []string{list}
	for _, file := range slices.Sorted(maps.Keys(found.sums)) {
		name, sum := escaper.Replace(path.Base(file)), found.sums[file]
		switch {
		case sums[name] == sum:
			found.touched = append(found.touched, file)
			continue
		case sum == "":
			delete(sums, name)
		default:
			sums[name] = sum
			sources = append(sources, file)
		}
		isChanged = true
	}

	if isChanged {
		if err := save(c, list, sums, sources); err != nil {
			return err
		}
	}
	return narrow(c, list, found.touched)
}

// mark records whether a new manifest is still partial.
func mark(c *wake.Context, list string, found *changes) error {
	if !found.isNew || isIrregular(c, list) {
		return nil
	}
	if found.isPartial {
		return c.SetXattr(list, partialAttr, []byte("1"))
	}
	if err := c.RemoveXattr(list, partialAttr); !errors.Is(err, wake.ErrNoXattr) {
		return err
	}
	return nil
}

// narrow closes a manifest to those who cannot read one of its files. A folder protects its
// manifest by itself.
func narrow(c *wake.Context, list string, files []string) error {
	files = slices.DeleteFunc(files, func(file string) bool { return isIrregular(c, file) })
	if len(files) == 0 || isIrregular(c, list) {
		return nil
	}
	return c.Inherit(list, append([]string{list}, files...)...)
}

// prune removes the lines of missing files, whose events were for the folder's old place. It
// reports whether there were any.
func prune(c *wake.Context, dir string, sums map[string]string) bool {
	before := len(sums)
	for name := range sums {
		if !c.Exists(path.Join(dir, unescaper.Replace(name))) {
			delete(sums, name)
		}
	}
	return len(sums) < before
}

func save(c *wake.Context, list string, sums map[string]string, from []string) error {
	if len(sums) == 0 {
		return c.Remove(list)
	}

	names := make([]string, 0, len(sums))
	for n := range sums {
		names = append(names, n)
	}
	sort.Strings(names)
	var out strings.Builder
	for _, n := range names {
		if strings.Contains(n, "\\") {
			out.WriteString("\\")
		}
		out.WriteString(sums[n] + "  " + n + "\n")
	}
	return c.WriteFileFrom(list, []byte(out.String()), from...)
}

func load(c *wake.Context, file string) (map[string]string, error) {
	sums := map[string]string{}
	info, err := c.Lstat(file)
	if errors.Is(err, fs.ErrNotExist) || err == nil && info.Type() == fs.ModeSymlink {
		return sums, nil // ignore a symbolic link; the new manifest replaces it
	}
	if err != nil {
		return nil, err
	}
	data, err := c.ReadFile(file)
	if err != nil {
		return nil, err
	}
	for _, line := range strings.Split(string(data), "\n") {
		line = strings.TrimPrefix(line, "\\")
		if tagged, ok := strings.CutPrefix(line, "SHA256 ("); ok { // from sha256sum --tag
			if name, sum, ok := strings.CutLast(tagged, ") = "); ok {
				sums[name] = sum
			}
		} else if sum, name, ok := strings.Cut(line, " "); ok && len(name) > 1 {
			sums[name[1:]] = sum // after a space or *, which is the mode
		}
	}
	return sums, nil
}
