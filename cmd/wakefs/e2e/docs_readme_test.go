package e2e

import (
	"context"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/wakefs/wakefs/fs/testkit"
)

const scriptSection = "\n## A script that you have\n"

// indentedBlock matches a block of commands in the README, with its indentation.
var indentedBlock = regexp.MustCompile(`(?m)^\n(    .*\n(?:\n*    .*\n)*)`)

// readmeUser follows the README in a directory that stands in for a clone in which bin/wakefs is
// built already.
type readmeUser struct {
	t    *testing.T
	dir  string
	env  []string
	stop func() // ends the node in the first terminal
}

func newReadmeUser(t *testing.T) *readmeUser {
	t.Helper()
	testkit.NeedFUSE(t)
	u := &readmeUser{t: t, dir: t.TempDir(), stop: func() {}}
	// GO=true makes the build do nothing, and port 0 keeps the node off the machine's own ports.
	u.env = []string{beWakefs + "=1", "PATH=" + os.Getenv("PATH"), "HOME=" + u.dir, "TERM=dumb",
		"GO=true", "WEB=127.0.0.1:0", "S3=127.0.0.1:0"}
	exe, exeErr := os.Executable()
	root, rootErr := filepath.Abs(repoRoot)
	err := errors.Join(exeErr, rootErr, os.Mkdir(u.path("bin"), 0o755), os.Symlink(exe, u.path("bin/wakefs")))
	for _, name := range []string{"Makefile", "go.mod", ".ci", "docs"} {
		err = errors.Join(err, os.Symlink(filepath.Join(root, name), u.path(name)))
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { u.stop() })
	return u
}

func (u *readmeUser) path(name string) string { return filepath.Join(u.dir, name) }

// follow runs all blocks of text in order, and returns what they printed.
func (u *readmeUser) follow(text string) string {
	u.t.Helper()
	if strings.Contains(text, "```") {
		u.t.Fatal("the README has a fenced block, and this test pastes only indented ones")
	}
	var out strings.Builder
	for _, m := range indentedBlock.FindAllStringSubmatch(text, -1) {
		block := m[1]
		switch {
		case strings.HasPrefix(block, "    make run"):
			u.run(block)
		case block == "    make test\n": // this test is part of it
			makefile, err := os.ReadFile(u.path("Makefile"))
			if err != nil || !strings.Contains(string(makefile), "\ntest:") {
				u.t.Errorf("the Makefile has no target test (%v)", err)
			}
		default:
			out.WriteString(u.paste(block))
		}
	}
	return out.String()
}

// run starts a block that stays in the foreground, and waits until its node is ready.
func (u *readmeUser) run(block string) {
	t := u.t
	t.Helper()
	var log logBuffer
	sh := exec.Command("bash", "-c", block)
	sh.Dir, sh.Env, sh.Stdout, sh.Stderr = u.dir, u.env, &log, &log
	sh.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	sh.WaitDelay = timeout
	if err := sh.Start(); err != nil {
		t.Fatal(err)
	}
	u.stop = func() {
		u.stop = func() {}
		_ = syscall.Kill(-sh.Process.Pid, syscall.SIGINT) // ^C
		_ = sh.Wait()                                     // make reports the signal
		if detach(u.path("mnt")) {
			t.Errorf("^C left the mount behind:\n%s", &log)
		}
	}
	testkit.Eventually(t, "the node is ready", func() error {
		if !strings.Contains(log.String(), "\nready\n") {
			return errors.New(log.String())
		}
		return nil
	})
}

// paste types a block, all at once and with its indentation, into an interactive shell on a
// terminal. It returns the standard output, which does not have the echo of the commands.
func (u *readmeUser) paste(block string) string {
	t := u.t
	t.Helper()
	screen, terminal := newTerminal(t)
	defer screen.Close()
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	var out logBuffer
	sh := exec.CommandContext(ctx, "bash", "--norc", "-e", "-o", "pipefail", "-i")
	sh.Dir, sh.Env, sh.Stdin, sh.Stdout, sh.Stderr = u.dir, u.env, terminal, &out, terminal
	sh.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
	if err := errors.Join(sh.Start(), terminal.Close()); err != nil {
		t.Fatal(err)
	}
	_, typeErr := io.WriteString(screen, block+"exit\n")
	shown, _ := io.ReadAll(screen) // ends with an error when the shell has exited
	if err := errors.Join(typeErr, sh.Wait()); err != nil {
		t.Fatalf("%v\n%s\n%s", err, shown, &out)
	}
	return out.String()
}

func readme(t *testing.T) string {
	t.Helper()
	return manualPages(t, repoRoot)[repoRoot+"/README.md"]
}

// TestReadme follows the README as far as it runs no programs.
func TestReadme(t *testing.T) {
	u := newReadmeUser(t)
	text, _, ok := strings.Cut(readme(t), scriptSection)
	if !ok {
		t.Fatalf("the README has no section %q", scriptSection)
	}

	out := u.follow(text)
	for _, want := range []string{`{"name": "Ada", "age": "36"}`, "\nflow.png\n", "\nHELLO\n", "made by shout"} {
		if !strings.Contains(out, want) {
			t.Errorf("%q is not in the output:\n%s", want, out)
		}
	}
	if _, err := os.Stat(u.path("mnt/outbox/hello.txt")); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the result after the undo: %v", err)
	}
	if done := u.paste(`bin/wakefs function list | awk '$1 == "shout" {print $4}'` + "\n"); done != "1\n" {
		t.Errorf("one arrival woke the new function %q times", done)
	}
}

// TestReadmeScript follows all of the README.
func TestReadmeScript(t *testing.T) {
	allowRun(t, "bash")
	u := newReadmeUser(t)
	if out := u.follow(readme(t)); !strings.Contains(out, "\n2 words\n") {
		t.Errorf("the script's result is not in the output:\n%s", out)
	}
}
