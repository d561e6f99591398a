package wording

import (
	"cmp"
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	iofs "io/fs"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/triggers/install"
)

// refusalOf returns the installer's error for an action on a function whose files were edited.
func refusalOf(t *testing.T, action funcapi.Action) error {
	edited := &install.Present{Lock: &funcapi.Lock{SHA256: "of other files"}}
	_, err := install.Decide(&funcapi.InstallRequest{Action: action, Name: "f"}, edited, 0)
	if err == nil {
		t.Fatalf("%s is not refused", action)
	}
	return err
}

// messages are the strings of the packages whose errors reach the console. Most of those errors
// need a cluster in trouble, so the tests take their texts from the sources.
type messages []string

func messagesInSources(t *testing.T) (all messages) {
	collect := func(name string, _ iofs.DirEntry, err error) error {
		isProduct := strings.HasSuffix(name, ".go") && !strings.HasSuffix(name, "_test.go")
		if err != nil || !isProduct || strings.Contains(name, "testdata") {
			return err
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		ast.Inspect(file, func(n ast.Node) bool {
			text, isString := stringOf(n)
			if isString {
				all = append(all, text)
			}
			return !isString
		})
		return nil
	}
	for _, dir := range []string{"fs", "meta", "mount/s3", "triggers", "cmd/wakefs/internal/node"} {
		if err := filepath.WalkDir(filepath.Join("../../../../../..", dir), collect); err != nil {
			t.Fatal(err)
		}
	}
	return all
}

// stringOf returns the value of a string literal, or of a sum of them.
func stringOf(n ast.Node) (text string, isString bool) {
	switch n := n.(type) {
	case *ast.BasicLit:
		text, err := strconv.Unquote(n.Value)
		return text, err == nil
	case *ast.BinaryExpr:
		left, isLeftString := stringOf(n.X)
		right, isRightString := stringOf(n.Y)
		return left + right, n.Op == token.ADD && isLeftString && isRightString
	}
	return "", false
}

// find returns the first message that has a text, as an error.
func (all messages) find(t *testing.T, text string) error {
	t.Helper()
	i := slices.IndexFunc(all, func(message string) bool { return strings.Contains(message, text) })
	if i < 0 {
		t.Fatalf("no message has %q", text)
	}
	return errors.New(all[i])
}

// A message that is reworded must not lose its advice unnoticed.
func TestEachCounterpartAnswersAMessage(t *testing.T) {
	testkit.Slow(t)
	sources := messagesInSources(t)
	for _, c := range counterparts {
		getsAdvice := func(message string) bool {
			return strings.Contains(message, c.mention) && strings.HasSuffix(Advice(message, true), c.advice)
		}
		if !slices.ContainsFunc(sources, getsAdvice) {
			t.Errorf("no message with %q gets the advice %q", c.mention, c.advice)
		}
	}
}

func TestOf(t *testing.T) {
	testkit.Slow(t)
	sources := messagesInSources(t)
	denied := fs.E("unlink", fs.KindAccess, "/a_b --force", nil)
	for _, c := range []struct {
		err         error
		admin, user string // user is empty if it is the same
	}{
		{denied, "you may not do this with /a_b --force (permission denied): " +
			"ask its owner or an administrator", ""},
		{fs.KindIsDir, "it is a folder: name a file", ""},
		{
			fmt.Errorf("2 of 3 were moved: %w", fs.E("rename", fs.KindExists, "/b", nil)),
			"2 of 3 were moved: /b already exists: choose another name", "",
		},
		{
			fs.E("commit", fs.KindExists, "daily", errors.New("snapshot daily: already exists")),
			"“daily” already exists: choose another name", "",
		},
		{
			fs.E("put", fs.KindNoSpace, "/a",
				fs.E("store stripe", fs.KindNoSpace, "", sources.find(t, "the disks are full; see"))),
			"there is no space left for /a: the disks are full; Overview says what to do",
			"there is no space left for /a: the disks are full; ask an administrator",
		},
		{
			fs.E("", fs.KindCorrupt, "", sources.find(t, "its uses differ from its live bytes; run")),
			"it has corrupt data: its uses differ from its live bytes; run `wakefs fsck --repair`",
			"it has corrupt data: its uses differ from its live bytes; ask an administrator",
		},
		{
			refusalOf(t, funcapi.Install),
			"f: the function exists; choose another name, or upgrade it on its page", "",
		},
		{
			refusalOf(t, funcapi.Upgrade),
			"f: its files were edited after they were installed; " +
				"install the sample under another name, or change the function in the editor", "",
		},
	} {
		for admin, want := range map[bool]string{true: c.admin, false: cmp.Or(c.user, c.admin)} {
			if got := Of(c.err, admin); got != want {
				t.Errorf("%v, for an administrator %v:\n got %s\nwant %s", c.err, admin, got, want)
			}
		}
	}
}
