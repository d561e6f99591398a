package main

import (
	"fmt"
	"io/fs"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
)

// sandboxTests is the package whose tests need more programs than BusyBox has.
const sandboxTests = "triggers/internal/command"

var libraryPath = regexp.MustCompile(`(?m)(/\S+) \(0x`)

// addPrograms copies this machine's Python, chrt and env into the archive, with their libraries.
func (a *archive) addPrograms() error {
	const python = "/usr/bin/python3"
	out, err := exec.Command(python, "-c", "import sysconfig; print(sysconfig.get_path('stdlib'))").Output()
	if err != nil {
		return fmt.Errorf("%s: %w (package python3)", python, err)
	}

	files := map[string]bool{}
	linked := []string{python, "/usr/bin/chrt", "/usr/bin/env"}
	for _, name := range linked {
		files[name] = true
	}

	err = filepath.WalkDir(strings.TrimSpace(string(out)), func(name string, d fs.DirEntry, err error) error {
		if err != nil || !d.Type().IsRegular() || strings.HasSuffix(name, ".a") {
			return err
		}
		files[name] = true
		if filepath.Base(filepath.Dir(name)) == "lib-dynload" {
			linked = append(linked, name)
		}
		return nil
	})
	if err != nil {
		return err
	}

	if out, err = exec.Command("ldd", linked...).Output(); err != nil {
		return fmt.Errorf("ldd: %w", err)
	}
	for _, match := range libraryPath.FindAllSubmatch(out, -1) {
		files[string(match[1])] = true
	}
	for name := range files {
		a.file(strings.TrimPrefix(name, "/"), name)
	}
	return nil
}
