package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"
)

// sandboxTests is the package whose tests need more programs than BusyBox has.
const sandboxTests = "triggers/command"

// programPackages are Debian's packages with those programs.
var programPackages = []string{
	"base-files", "bash", "coreutils", "dash", "findutils", "grep", "libc-bin", "perl-base", "python3",
	"sed", "tar", "util-linux",
}

// fetchPrograms returns the folder in which programPackages and all that they need are unpacked.
func (d *debian) fetchPrograms() (string, error) {
	if err := d.foreign(); err != nil {
		return "", err
	}
	root := filepath.Join(d.dir, "programs")
	if _, err := os.Stat(root); err == nil {
		return root, nil
	}

	part, cache := root+".part", root+".debs"
	defer os.RemoveAll(cache)
	if err := errors.Join(os.RemoveAll(part), os.MkdirAll(filepath.Join(cache, "partial"), 0o755)); err != nil {
		return "", err
	}

	// With an empty status, apt takes no package for installed.
	args := slices.Concat(d.lists, []string{
		"-o", "Dir::State::status=/dev/null", "-o", "Dir::Cache::archives=" + cache, "-o", "Debug::NoLocking=1",
		"install", "--download-only", "--no-install-recommends", "--yes",
	}, programPackages)
	if out, err := exec.Command("apt-get", args...).CombinedOutput(); err != nil {
		return "", fmt.Errorf("download the programs for %s: %w: %s", d.arch, err, out)
	}

	debs, err := filepath.Glob(filepath.Join(cache, "*.deb"))
	if err != nil {
		return "", err
	}
	for _, deb := range debs {
		if out, err := exec.Command("dpkg-deb", "-x", deb, part).CombinedOutput(); err != nil {
			return "", fmt.Errorf("unpack %s: %w: %s", deb, err, out)
		}
	}

	// An emulated Python would take minutes to compile its library in each sandbox.
	compile := exec.Command("/usr/bin/python3", "-m", "compileall", "-q", "-s", part, "-p", "/", part+"/usr/lib")
	if out, err := compile.CombinedOutput(); err != nil {
		return "", fmt.Errorf("compile Python's library (package python3): %w: %s", err, out)
	}
	return root, os.Rename(part, root)
}

// addTree adds what is below root, with its permissions, except for documentation and translations.
func (a *archive) addTree(root string) error {
	unneeded := []string{"usr/share/doc", "usr/share/info", "usr/share/locale", "usr/share/man"}
	return fs.WalkDir(os.DirFS(root), ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if slices.Contains(unneeded, name) {
			return fs.SkipDir
		}

		info, err := d.Info()
		if err != nil {
			return err
		}
		e := entry{name: name, mode: int(info.Sys().(*syscall.Stat_t).Mode)}
		switch path := filepath.Join(root, name); {
		case d.IsDir():
			a.dirs[name] = true
		case d.Type().IsRegular():
			e.path = path
		default:
			e.text, err = os.Readlink(path)
		}
		a.entries = append(a.entries, e)
		return err
	})
}
