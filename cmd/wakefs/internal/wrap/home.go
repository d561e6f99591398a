package wrap

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"unicode"

	"github.com/wakefs/wakefs/triggers/command/terminal"
)

// This file decides what the function gets of the user's home folder.

// homeFolder returns the user's home folder, or "" if she has none.
func homeFolder() string {
	home := filepath.Clean(os.Getenv("HOME"))
	if _, err := os.ReadDir(home); err != nil || !filepath.IsAbs(home) || home == "/" {
		return ""
	}
	return home
}

// homeIsHere reports whether the command is typed in the home folder, which is to last.
func (b *builder) homeIsHere() bool {
	return b.roots[0] == b.home && b.record.Home != terminal.Temporary
}

// isShared reports whether a directory is one in the home folder that all programs look into.
func (b *builder) isShared(local string) bool {
	name, inHome := strings.CutPrefix(local, b.home+"/")
	return b.home != "" && inHome && slices.Contains(terminal.SharedFolders, name)
}

// homeWords are the ways to name the home folder, in several languages.
var homeWords = []string{"~/", `"~"`, `'~'`, "HOME", "home()", "homedir()", "user.home", "Dir.home"}

// addFromHome adds the files in the home folder that a text seems to name.
func (b *builder) addFromHome(m *mentions) error {
	var paths []string
	usesHome := false
	for _, word := range homeWords {
		for _, after := range strings.Split(m.text, word)[1:] {
			line, _, _ := strings.Cut(after, "\n")
			addOnce(&paths, b.followInHome(line))
			usesHome = true
		}
	}
	if b.home == "" || !usesHome {
		return nil
	}

	entries, err := os.ReadDir(b.home)
	if err != nil {
		return err
	}
	for _, e := range entries {
		if e.Name()[0] == '.' && !e.IsDir() && m.has(e.Name(), false) {
			addOnce(&paths, filepath.Join(b.home, e.Name()))
		}
	}
	return b.suggestAll(paths)
}

func (b *builder) suggestAll(paths []string) error {
	for _, local := range paths {
		if err := b.suggest(local); err != nil {
			return err
		}
	}
	return nil
}

// followInHome returns the existing path to which the first words of a line lead.
func (b *builder) followInHome(line string) string {
	at := b.home
	isSeparator := func(r rune) bool {
		return !unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune("._-", r)
	}
	for name := range strings.FieldsFuncSeq(line, isSeparator) {
		if strings.Trim(name, ".") == "" || !exists(at+"/"+name) {
			break
		}
		at += "/" + name
	}
	return at
}

// suggest brings along a path of the home folder that a text names. Of a folder with her documents
// the function gets only the names.
func (b *builder) suggest(local string) error {
	label := b.labelOf(local)
	name := strings.TrimPrefix(local, b.home+"/")
	info, err := os.Stat(local)
	switch {
	case err != nil || label == "" || b.record.Owns(label):
	case name == ".cache" || b.isShared(local):
	case b.inWakefs(b.home) == "" && b.staysInWakefs(local):
	case environmentOf(local) != "":
		return b.link(local)
	case (!info.IsDir() || name[0] == '.') && b.leavesOutKeys(local):
	case strings.HasPrefix(label, terminal.Current):
		_, err := b.addNamed(local, false)
		return err
	case info.IsDir() && name[0] != '.':
		b.noteFolders(label + "/")
	default:
		b.wishFor(label, local)
	}
	return nil
}
