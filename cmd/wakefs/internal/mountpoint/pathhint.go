package mountpoint

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// Paths in scripts start at the root of wakefs. Users often write the host path below the mount
// point instead, and such a rule matches nothing.

// PathHint suggests a correction for a path or glob that starts with a local mount point of wakefs.
// It returns "" for any other.
func PathHint(path string) string {
	mounts, err := wakefsMounts()
	if err != nil {
		return "" // it is only advice
	}
	for _, m := range mounts {
		mount := m.Mountpoint
		rest, ok := strings.CutPrefix(path, mount+"/")
		if !ok {
			continue
		}
		if _, err := os.Lstat(mount + mount); err == nil {
			return "" // wakefs really has such a directory
		}
		return fmt.Sprintf("%s is a host path below the mount point %s; write /%s, from the root of the file system",
			path, mount, rest)
	}
	return ""
}

// A Table has the folder of wakefs that each local mount point shows. A bind mount may show any.
type Table map[string]string

// ReadTable returns the mounts of wakefs on this machine.
func ReadTable() (Table, error) {
	mounts, err := wakefsMounts()
	t := Table{}
	for _, m := range mounts {
		t[m.Mountpoint] = m.Root
	}
	return t, err
}

// Locate returns the path in wakefs to which an absolute host path leads, and the mount point on
// its way. Both are empty if it leads elsewhere. The path need not exist.
func (t Table) Locate(name string) (inside, mountPoint string) {
	if len(t) == 0 {
		return "", ""
	}

	name = resolved(name)
	for dir := name; dir != "/"; dir = filepath.Dir(dir) {
		if folder, ok := t[dir]; ok {
			return filepath.Join(folder, name[len(dir):]), dir
		}
	}
	return "", ""
}

// Spell returns the host path at which a mount point shows a path of wakefs, or "" if it does not.
func (t Table) Spell(mountPoint, inside string) string {
	below, err := filepath.Rel(t[mountPoint], inside)
	if err != nil || !filepath.IsLocal(below) {
		return ""
	}
	return filepath.Join(mountPoint, below)
}

// Find returns the host path of an existing file of wakefs in the first mount that has it, or "".
func (t Table) Find(inside string) string {
	for _, mountPoint := range slices.Sorted(maps.Keys(t)) {
		if _, err := os.Stat(t.Spell(mountPoint, inside)); err == nil {
			return t.Spell(mountPoint, inside)
		}
	}
	return ""
}

// Split divides a host path into the local mount point of wakefs that contains it and the path
// below that, which begins with a slash. Both are empty if it is in no mount. The path need not
// exist. Symbolic links are followed, except for a last element inside the mount.
func Split(name string) (mountPoint, below string, err error) {
	mounts, err := wakefsMounts()
	if err != nil {
		return "", "", err
	}
	abs, err := Abs(name)
	if err != nil {
		return "", "", err
	}
	for _, path := range []string{filepath.Join(resolved(filepath.Dir(abs)), filepath.Base(abs)), resolved(abs)} {
		for _, m := range mounts {
			if rest, ok := strings.CutPrefix(path+"/", m.Mountpoint+"/"); ok && len(m.Mountpoint) > len(mountPoint) {
				mountPoint, below = m.Mountpoint, filepath.Clean("/"+rest)
			}
		}
		if mountPoint != "" {
			break
		}
	}
	return mountPoint, below, nil
}

// Abs is like filepath.Abs, but ".." leads where the kernel takes it: to the parent of a symbolic
// link's target, also if the link is part of $PWD.
func Abs(name string) (abs string, err error) {
	abs = "/"
	if !filepath.IsAbs(name) {
		abs, err = os.Getwd()
		if err != nil {
			return "", err
		}
	}
	for element := range strings.SplitSeq(name, "/") {
		if element == ".." {
			abs = resolved(abs)
		}
		abs = filepath.Join(abs, element)
	}
	return abs, nil
}

// resolved follows the symbolic links in an absolute path, as far as it exists.
func resolved(path string) string {
	if real, err := filepath.EvalSymlinks(path); err == nil {
		return real
	}
	if path == "/" || path == "." {
		return path
	}
	return filepath.Join(resolved(filepath.Dir(path)), filepath.Base(path))
}
