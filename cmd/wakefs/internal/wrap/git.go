package wrap

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// A function's folder is meant for git. A file is secluded if it is hidden, if other users cannot
// read it, or if git ignores it, unless git tracks it anyway. Git must ignore the copy of such a
// file, and the record, which has contents and words of all copies.

// findSecluded sets Secluded and Ignored.
func (b *builder) findSecluded() error {
	here, err := unix.Getwd() // without links
	if err != nil {
		return err
	}

	// Git does not follow a link, so both its name and its target are asked about.
	byDir := map[string][]string{}
	sourcesOf := map[string][]string{}
	for local := range b.sources {
		target, err := filepath.EvalSymlinks(local)
		dir, dirErr := filepath.EvalSymlinks(filepath.Dir(local))
		if err := errors.Join(err, dirErr); err != nil {
			return err
		}
		for _, p := range slices.Compact([]string{target, filepath.Join(dir, filepath.Base(local))}) {
			byDir[filepath.Dir(p)] = append(byDir[filepath.Dir(p)], filepath.Base(p))
			sourcesOf[p] = append(sourcesOf[p], local)
		}
	}

	for dir, names := range byDir {
		ignored, tracked := ignoredByGit(dir, names), trackedByGit(dir, names)
		for _, name := range names {
			p := filepath.Join(dir, name)
			mode, err := modeOfCopyIn(here, p)
			if err != nil {
				return err
			}
			// A hidden file often has passwords, and its line in .gitignore may come later.
			isPrivate := mode&0o004 == 0 || name[0] == '.'
			if slices.Contains(ignored, name) || (isPrivate && !slices.Contains(tracked, name)) {
				b.Secluded = append(b.Secluded, sourcesOf[p]...)
			}
		}
	}
	slices.Sort(b.Secluded)
	b.Secluded = slices.Compact(b.Secluded)

	for _, name := range slices.Sorted(maps.Keys(b.Files)) {
		isCopy := !b.inPlace && slices.Contains(b.Secluded, b.origins[name])
		if isCopy || (name == b.Record && len(b.Secluded) > 0) {
			b.Ignored = append(b.Ignored, name)
		}
	}
	return nil
}

// isInRepository reports whether a directory or one above it has a .git.
func isInRepository(dir string) bool {
	return exists(filepath.Join(dir, ".git")) || (dir != "/" && isInRepository(filepath.Dir(dir)))
}

// askGit returns the names that a git command prints in a directory.
func askGit(dir, input string, args ...string) ([]string, error) {
	git := exec.Command("git", append([]string{"-C", dir}, args...)...)
	git.Stdin = strings.NewReader(input)
	out, err := git.Output()
	return strings.FieldsFunc(string(out), func(r rune) bool { return r == 0 }), err
}

// ignoredByGit returns those of the names in a directory that git ignores, or all if git cannot
// tell.
func ignoredByGit(dir string, names []string) []string {
	if !isInRepository(dir) {
		return ignoredLater(dir, names)
	}

	return checkIgnore(dir, names)
}

func checkIgnore(dir string, names []string, options ...string) []string {
	const noneIgnored = 1 // the exit code
	ignored, err := askGit(dir, "./"+strings.Join(names, "\x00./"), append(options, "check-ignore", "-z", "--stdin")...)
	if exit, ok := errors.AsType[*exec.ExitError](err); err != nil && (!ok || exit.ExitCode() != noneIgnored) {
		return names
	}
	return mapped(ignored, filepath.Clean)
}

// ignoredLater is ignoredByGit for a directory that may become a part of a repository.
func ignoredLater(dir string, names []string) []string {
	top := ""
	for at := dir; at != "/"; at = filepath.Dir(at) {
		if exists(filepath.Join(at, ".gitignore")) {
			top = at
		}
	}
	if top == "" {
		return nil
	}

	empty, err := os.MkdirTemp("", "wakefs-git")
	if err != nil {
		return names
	}
	defer os.RemoveAll(empty)
	if exec.Command("git", "init", "-q", "--bare", empty).Run() != nil {
		return names
	}
	return checkIgnore(dir, names, "--git-dir", empty, "--work-tree", top)
}

// trackedByGit returns those of the paths below a directory that git is known to track.
func trackedByGit(dir string, names []string) []string {
	if !isInRepository(dir) {
		return nil
	}
	tracked, _ := askGit(dir, "", append([]string{"--literal-pathspecs", "ls-files", "-z", "--"}, names...)...)
	return tracked
}

// checkUntracked refuses to write secluded content into a file that git tracks, and so would not
// ignore. An earlier release has put its own copies there already.
func (f *Function) checkUntracked() error {
	isNew := func(local string) bool { return f.asked.Earlier[local] != f.sources[local] }
	if !slices.ContainsFunc(f.Secluded, isNew) {
		return nil
	}

	dir, err := filepath.Abs(f.name)
	if err != nil {
		return err
	}
	tracked := trackedByGit(filepath.Dir(dir), mapped(f.Ignored, func(name string) string { return filepath.Join(f.name, name) }))
	if len(tracked) == 0 {
		return nil
	}
	return fmt.Errorf("git tracks files that would get private content from %s; in %s, first run: git rm --cached -- %s",
		ShellLine(f.Secluded), ShellWord(filepath.Dir(dir)), ShellLine(tracked))
}

// CheckPublishing refuses a folder of functions as the place for a function with secluded content,
// if git would add it there.
func (o *Origin) CheckPublishing(dir, name string) error {
	dir, err := filepath.Abs(dir)
	if err != nil || len(o.Secluded) == 0 || !isInRepository(dir) {
		return err
	}

	if ignored, _ := askGit(dir, name+"/", "check-ignore", "-z", "--stdin"); len(ignored) > 0 {
		return nil
	}
	return fmt.Errorf("git would add the private content of %s from %s; make git ignore that folder, "+
		"or repeat `wakefs function new` with --secret NAME and --without FILE", ShellLine(o.Secluded), ShellWord(filepath.Join(dir, name)))
}

// These are the lines of a function's .gitignore.
const (
	ignoredNames  = "# These name private files of the function's author.\n/*" + namesEnding + "\n/" + originFile + "\n"
	ignoredCopies = "# These have content of private files. `wakefs function new` writes this list.\n"
)

var (
	listOfCopies = regexp.MustCompile(regexp.QuoteMeta(ignoredCopies) + `(?:/.*\n)*\n?`)
	gitSyntax    = regexp.MustCompile(`[\\*?\[ ]`)
)

// writeGitignore makes git ignore the private files in the function's folder. It keeps other lines.
func (f *Function) writeGitignore() error {
	file := filepath.Join(f.name, ".gitignore")
	old, err := os.ReadFile(file)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}

	text := listOfCopies.ReplaceAllString(string(old), "")
	if text != "" && !strings.HasSuffix(text, "\n") {
		text += "\n"
	}
	if !strings.Contains(text, ignoredNames) {
		text += ignoredNames
	}
	if len(f.Ignored) > 0 {
		text += ignoredCopies
		for _, name := range f.Ignored {
			text += "/" + gitSyntax.ReplaceAllString(name, `\$0`) + "\n"
		}
		text += "\n"
	}

	if err := os.MkdirAll(f.name, 0o755); err != nil {
		return err
	}
	return os.WriteFile(file, []byte(text), 0o644)
}
