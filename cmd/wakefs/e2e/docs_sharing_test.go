package e2e

import (
	"errors"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

const sharingSection = "Share a function"

// sharingTutorial returns the files and the commands of the tutorial about sharing.
func sharingTutorial(t *testing.T) (files map[string]string, commands []consoleCommand) {
	files = make(map[string]string)
	for _, b := range blocksOf(t, "testdata/sharing.md") {
		switch {
		case b.section != sharingSection || b.note == noteByHand:
		case b.lang == "console":
			commands = append(commands, consoleCommands(b)...)
		default:
			files[b.note] = b.text
		}
	}
	if len(files) == 0 || len(commands) == 0 {
		t.Fatal("the tutorial has no section " + sharingSection)
	}
	return files, commands
}

// TestSharingTutorial follows a function from its author's cluster through git to another.
func TestSharingTutorial(t *testing.T) {
	files, commands := sharingTutorial(t)
	home, shop := startNode(t, allowRun(t, "python3")...), startNode(t, allowRun(t, "python3")...)
	saveFiles(t, home.dir, files)
	if err := errors.Join(os.Symlink(shop.mnt, home.dir+"/shop"), os.Symlink(shop.data, home.dir+"/shop-data")); err != nil {
		t.Fatal(err)
	}
	shell := home.shell("GIT_CONFIG_GLOBAL="+os.DevNull, "EMAIL=ada@example.com", "GIT_AUTHOR_NAME=ada", "GIT_COMMITTER_NAME=ada")
	user := regexp.MustCompile(`(runs as +)user \d+`)
	asInTutorial := func(line string) string {
		return user.ReplaceAllString(strings.ReplaceAll(shell(line), home.dir, "/home/ada"), "${1}root")
	}
	for _, c := range commands {
		typeIn(t, asInTutorial, c)
	}
	home.stop()
	shop.stop()
}

func TestSharingTutorialGoTest(t *testing.T) {
	files, _ := sharingTutorial(t)
	byName := make(map[string]string)
	for name, text := range files {
		byName[path.Base(name)] = text
	}
	goTest(t, byName)
}

// saveFiles writes files and their folders below dir.
func saveFiles(t *testing.T, dir string, files map[string]string) {
	t.Helper()
	for name, text := range files {
		p := filepath.Join(dir, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(p), 0o755), os.WriteFile(p, []byte(text), 0o644)); err != nil {
			t.Fatal(err)
		}
	}
}
