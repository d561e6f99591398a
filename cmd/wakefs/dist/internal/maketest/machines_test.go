// Package maketest tests the Makefile and its scripts on machines with other programs than ours.
package maketest

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// A machine is a folder that is the whole PATH.
type machine struct {
	t   *testing.T
	bin string
}

// newMachine returns a machine with what the Makefile needs, and with the programs named.
func newMachine(t *testing.T, programs ...string) machine {
	m := machine{t, t.TempDir()}
	for _, name := range append(programs, "bash", "make", "sed", "sort", "grep", "tr", "paste", "id", "nproc") {
		file, err := exec.LookPath(name)
		if err != nil {
			t.Skip("needs", name)
		}
		if err := os.Symlink(file, filepath.Join(m.bin, name)); err != nil {
			t.Fatal(err)
		}
	}
	return m
}

// install adds a program, which is a line of shell.
func (m machine) install(name, line string) {
	file := filepath.Join(m.bin, name)
	if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
		m.t.Fatal(err)
	}
	if err := os.WriteFile(file, []byte("#!/bin/sh\n"+line+"\n"), 0o755); err != nil {
		m.t.Fatal(err)
	}
}

// run runs a command at the top of the checkout.
func (m machine) run(command string) (string, error) {
	cmd := exec.Command(filepath.Join(m.bin, "bash"), "-c", command)
	cmd.Dir = "../../../../.."
	cmd.Env = []string{"PATH=" + m.bin}
	out, err := cmd.CombinedOutput()
	return string(out), err
}

func TestUnfitGoIsNamed(t *testing.T) {
	for version, want := range map[string]string{
		"":         "there is no go in PATH: install Go 1.27 or later",
		"go1.9.7":  "go1.9.7 is too old: install Go 1.27 or later",
		"go1.26.8": "go1.26.8 is too old: install Go 1.27 or later",
	} {
		m := newMachine(t)
		if version != "" {
			m.install("go", `[ "$1" != version ] || echo go version `+version+" linux/amd64")
		}

		out, err := m.run("make toolchain")
		if first, _, _ := strings.Cut(out, "\n"); err == nil || !strings.Contains(first, want) {
			t.Errorf("with %q: %v: %s", version, err, out)
		}
	}
}

func TestAnyPatchReleaseOfGoFits(t *testing.T) {
	for _, version := range []string{"go1.27.0", "go1.27.12", "go1.28.0"} {
		m := newMachine(t)
		m.install("go", `[ "$1" != version ] || echo go version `+version+" linux/amd64")
		if out, err := m.run("make toolchain"); err != nil {
			t.Errorf("with %s: %v: %s", version, err, out)
		}
	}
}

func TestMakeCallsTheToolchainItself(t *testing.T) {
	m := newMachine(t)
	m.install("go", `[ "$*" = "env GOROOT" ] && echo `+m.bin+"/new")
	m.install("new/bin/go", `echo new "$1"`)

	out, err := m.run(`make --eval 'both: ; @$(GOTESTSUM); go test' both`)
	if err != nil || out != "new run\nnew test\n" {
		t.Errorf("%v: %s", err, out)
	}
}

func TestProgramsCountWithoutDpkg(t *testing.T) {
	m := newMachine(t)
	m.install("fusermount3", "")
	m.install("curl", "")

	if out, err := m.run(".ci/deps curl python3"); err == nil || !strings.Contains(out, "this needs python3 (") {
		t.Errorf("%v: %s", err, out)
	}
}
