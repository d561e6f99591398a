package mountpoint

import (
	"fmt"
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

// Roots returns the local mount points that show the root of a wakefs.
func Roots() (dirs []string, err error) {
	mounts, err := wakefsMounts()
	for _, m := range mounts {
		if m.Root == "/" {
			dirs = append(dirs, m.Mountpoint)
		}
	}
	slices.Sort(dirs)
	return slices.Compact(dirs), err
}

// Inside returns the path in wakefs for a host path below one of the Roots, unless it may mean that
// very path in wakefs.
func Inside(name string) (inside string, ok bool) {
	abs, err := Abs(name)
	if name == "" || err != nil || PathHint(abs) == "" {
		return "", false
	}

	roots, _ := Roots() // PathHint has just listed them
	for _, root := range slices.Backward(roots) {
		if rest, ok := strings.CutPrefix(abs, root+"/"); ok {
			return "/" + rest, true
		}
	}
	return "", false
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
	if path == "/" {
		return path
	}
	return filepath.Join(resolved(filepath.Dir(path)), filepath.Base(path))
}
