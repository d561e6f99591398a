package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"time"
)

// debian unpacks Debian's packages of an architecture.
type debian struct {
	arch, dir string
	lists     []string // options of apt for lists of packages of its own
}

// listsLast is how long package lists are cached. A kernel that has been replaced can no longer be
// downloaded.
const listsLast = 12 * time.Hour

// foreign makes apt know the packages of another architecture, without this machine having it.
func (d *debian) foreign() error {
	if d.arch == runtime.GOARCH || d.lists != nil {
		return nil
	}
	state := filepath.Join(d.dir, "apt")
	lists := filepath.Join(state, "lists")
	options := []string{
		"-o", "APT::Architecture=" + d.arch, "-o", "APT::Architectures=" + d.arch,
		"-o", "Dir::State::Lists=" + lists, "-o", "Dir::Cache=" + state, "-o", "APT::Sandbox::User=root",
	}
	if st, err := os.Stat(lists); err != nil || time.Since(st.ModTime()) > listsLast {
		if err := os.MkdirAll(filepath.Join(lists, "partial"), 0o755); err != nil {
			return err
		}
		if out, err := exec.Command("apt-get", append(options, "update")...).CombinedOutput(); err != nil {
			return fmt.Errorf("apt-get update for %s: %w: %s", d.arch, err, out)
		}
		if err := os.Chtimes(lists, time.Time{}, time.Now()); err != nil {
			return err
		}
	}
	d.lists = options
	return nil
}

// fetch returns the folder with the unpacked package that name is, or the kernel that it depends
// on.
func (d *debian) fetch(name string) (string, error) {
	if err := d.foreign(); err != nil {
		return "", err
	}
	out, err := exec.Command("apt-cache", append(d.lists, "depends", name)...).Output()
	if err != nil {
		return "", fmt.Errorf("apt-cache does not know it (try apt-get update): %w", err)
	}
	for line := range strings.Lines(string(out)) {
		if dep, ok := strings.CutPrefix(strings.TrimSpace(line), "Depends: linux-image-"); ok {
			name = "linux-image-" + dep
		}
	}
	root := filepath.Join(d.dir, name)
	if _, err := os.Stat(root); err == nil {
		return root, nil
	}
	part := root + ".part"
	if err := errors.Join(os.RemoveAll(part), os.MkdirAll(part, 0o755)); err != nil {
		return "", err
	}
	get := exec.Command("apt-get", append(d.lists, "download", name)...)
	get.Dir = part
	if out, err := get.CombinedOutput(); err != nil {
		return "", fmt.Errorf("%w: %s", err, out)
	}
	debs, err := filepath.Glob(filepath.Join(part, "*.deb"))
	if err != nil || len(debs) != 1 {
		return "", fmt.Errorf("%d packages were downloaded: %w", len(debs), err)
	}
	if out, err := exec.Command("dpkg-deb", "-x", debs[0], part).CombinedOutput(); err != nil {
		return "", fmt.Errorf("%w: %s", err, out)
	}
	return root, errors.Join(os.Remove(debs[0]), os.Rename(part, root))
}
