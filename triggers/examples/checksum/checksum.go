// Keeps a SHA256SUMS manifest in each folder below In, which sha256sum -c can verify. Only users
// who can read every file that has been in a folder can read its manifest.
//
//wake:on ready,remove,rename,attrib ${In}/** !${In}/**/SHA256SUMS
//wake:on rename,folder ${In}/**/SHA256SUMS
//wake:allow write ${In}
//wake:budget cpu=60s wall=300s memory=64MiB read=64GiB write=16MiB ops=1000000
//wake:concurrency 8
package checksum

import (
	"errors"
	"io/fs"
	"path"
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

// Handle updates a file's line in its folder's manifest to match the file's current state.
func Handle(c *wake.Context, e wake.Event) error {
	file := e.Path
	if e.Type == wake.Rename && e.Name == manifest && isInside(file) {
		return prune(c, path.Dir(file))
	}
	if e.Type == wake.Rename {
		file = e.OldPath // the new path gets its own arrive event
	}
	if !isInside(file) || path.Base(file) == manifest {
		return nil
	}
	if e.Type == wake.Attrib {
		return narrow(c, file)
	}

	sum, err := c.SHA256(file)
	if err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, wake.ErrIsDir) {
		return err
	}
	return update(c, file, sum)
}

func isInside(file string) bool { return strings.HasPrefix(file, strings.TrimSuffix(In, "/")+"/") }

// narrow closes a manifest to those who cannot read one of its files. A folder protects its
// manifest by itself.
func narrow(c *wake.Context, file string) error {
	list := path.Join(path.Dir(file), manifest)
	for _, name := range []string{file, list} {
		if info, err := c.Lstat(name); err != nil || !info.Mode().IsRegular() {
			return nil
		}
	}
	return c.Inherit(list, list, file)
}

// prune removes the lines of missing files from a manifest that has moved with its folder. Their
// events were for the old place.
func prune(c *wake.Context, dir string) error {
	list := path.Join(dir, manifest)
	sums, err := load(c, list)
	if err != nil {
		return err
	}

	before := len(sums)
	for name := range sums {
		if !c.Exists(path.Join(dir, unescaper.Replace(name))) {
			delete(sums, name)
		}
	}
	if len(sums) == before {
		return nil
	}
	return save(c, list, sums, list)
}

// escaper escapes a name as sha256sum does. The line of an escaped name starts with a backslash.
var escaper = strings.NewReplacer("\\", `\\`, "\n", `\n`, "\r", `\r`)

var unescaper = strings.NewReplacer(`\\`, "\\", `\n`, "\n", `\r`, "\r")

// update sets a file's checksum in its folder's manifest. An empty sum removes the file's line.
func update(c *wake.Context, file, sum string) error {
	dir, name := path.Split(file)
	sums, err := load(c, dir+manifest)
	if err != nil {
		return err
	}
	name = escaper.Replace(name)
	switch {
	case sums[name] == sum:
		return narrow(c, file)
	case sum == "":
		delete(sums, name)
		return save(c, dir+manifest, sums, dir+manifest)
	}
	sums[name] = sum
	return save(c, dir+manifest, sums, dir+manifest, file)
}

func save(c *wake.Context, list string, sums map[string]string, from ...string) error {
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
		if sum, name, ok := strings.Cut(line, "  "); ok {
			sums[name] = strings.TrimPrefix(sum, "\\")
		}
	}
	return sums, nil
}
