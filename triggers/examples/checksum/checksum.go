// A manifest SHA256SUMS in each folder below /data, in the form that sha256sum -c checks. Who may not read all files that have
// been in a folder may not read its manifest.
//
//wake:on arrive,remove,rename,folder /data/** !/data/**/SHA256SUMS !temporary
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

const manifest = "SHA256SUMS"

// Handle makes the line of a file in the manifest of its folder like the file that is there now.
func Handle(c *wake.Context, e wake.Event) error {
	file := e.Path
	if e.Type == wake.Rename {
		file = e.OldPath // at its new path it arrives
	}
	if !strings.HasPrefix(file, "/data/") || path.Base(file) == manifest {
		return nil
	}
	sum, err := c.SHA256(file)
	if err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, wake.ErrIsDir) {
		return err
	}
	return update(c, file, sum)
}

// escaper writes a name into one line, as sha256sum does. A line with a backslash in its name begins with another.
var escaper = strings.NewReplacer("\\", `\\`, "\n", `\n`, "\r", `\r`)

// update sets the sum of one file in the manifest of its folder, or removes it.
func update(c *wake.Context, file, sum string) error {
	dir, name := path.Split(file)
	sums, err := load(c, dir+manifest)
	if err != nil {
		return err
	}
	if name = escaper.Replace(name); sums[name] == sum {
		return nil
	}
	if sum == "" {
		delete(sums, name)
	} else {
		sums[name] = sum
	}
	if len(sums) == 0 {
		return c.Remove(dir + manifest)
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
	if sum == "" {
		return c.WriteFileFrom(dir+manifest, []byte(out.String()), dir+manifest)
	}
	return c.WriteFileFrom(dir+manifest, []byte(out.String()), dir+manifest, file)
}

func load(c *wake.Context, file string) (map[string]string, error) {
	sums := map[string]string{}
	info, err := c.Lstat(file)
	if errors.Is(err, fs.ErrNotExist) || err == nil && info.Type() == fs.ModeSymlink {
		return sums, nil // a link is no manifest; the new one replaces it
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
