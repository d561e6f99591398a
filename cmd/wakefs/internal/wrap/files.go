package wrap

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/mountpoint"
	"github.com/wakefs/wakefs/triggers/layout"
	"github.com/wakefs/wakefs/triggers/script"
)

// room is how many bytes the copies may have. The Go file takes the rest.
const room = script.MaxSource - 32<<10

func exists(p string) bool {
	_, err := os.Stat(p)
	return err == nil
}

func sameFile(a, b string) bool {
	first, errFirst := os.Stat(a)
	second, errSecond := os.Stat(b)
	return errFirst == nil && errSecond == nil && os.SameFile(first, second)
}

// headOf returns the beginning of a regular file, or "" if it cannot be read.
func headOf(file string) string {
	if info, err := os.Stat(file); err != nil || !info.Mode().IsRegular() {
		return ""
	}
	f, err := os.Open(file)
	if err != nil {
		return ""
	}
	defer f.Close()

	head, err := io.ReadAll(io.LimitReader(f, 64<<10))
	if err != nil {
		return ""
	}
	return string(head)
}

// addArguments adds the local files that the command and the options name.
func (b *builder) addArguments() (err error) {
	for _, word := range b.o.With {
		if err := b.addWith(word); err != nil {
			return fmt.Errorf("--with %s: %w", ShellWord(word), err)
		}
	}
	for i, variable := range b.o.Env {
		if b.o.Env[i], err = b.addArgument(variable); err != nil {
			return err
		}
	}
	if b.o.Script != "" {
		return nil
	}

	code := inlineCode(b.Command)
	for i := 1; i < len(b.Command) && err == nil; i++ {
		switch word := b.Command[i]; {
		case code[i] != nil:
			err = b.addMentioned(b.roots[0], ".", word, "")
		case b.Command[i-1] == "-m" && is(pythons, b.Command[0]):
			err = b.addMentioned(b.roots[0], ".", "import "+word, "")
		default:
			b.Command[i], err = b.addArgument(word)
		}
	}
	return err
}

func (b *builder) addWith(word string) error {
	local, err := filepath.Abs(word)
	if err != nil {
		return err
	}
	if _, err := os.Stat(local); err != nil {
		return err
	}
	if err := checkOutsideMounts(local); err != nil {
		return err
	}

	if path.IsAbs(word) || !withinAny(local, b.roots) {
		return b.link(local)
	}
	name, err := b.addNamed(local, false)
	if _, copied := b.Files[name]; err != nil || copied || slices.Contains(b.declared, name+"/") {
		return err
	}
	return b.link(local)
}

func checkOutsideMounts(local string) error {
	if hint := mountpoint.PathHint(local); hint != "" {
		return usagef("%s, and pass its folder with --read or --write", hint)
	}
	return nil
}

var optionAndValue = regexp.MustCompile(`(?s)^([\w-]+=)?(.*)$`)

// addArgument adds the local path in a word, if there is one. It returns the word for the sandbox.
func (b *builder) addArgument(word string) (string, error) {
	parts := optionAndValue.FindStringSubmatch(word)
	option, value := parts[1], parts[2]
	isAbs := path.IsAbs(value)
	isElsewhere := isAbs && (b.o.sees(value) || isShown(value) || withinAny(value, []string{"/dev", "/proc"}))
	if isElsewhere || strings.Trim(value, "./") == "" || path.Clean(value) == "/tmp" {
		return word, nil
	}

	if !exists(value) {
		switch isFixed := len(placeholdersIn(value)) == 0; {
		case isAbs && !strings.HasSuffix(value, "/"):
			b.warn("the command will not see %s; if it is in wakefs, pass its folder with --read or --write", ShellWord(value))
		case isFixed && isCode(value, ""):
			b.warn("there is no file %s here; run this in the folder where the command works", ShellWord(value))
		}
		return word, nil
	}

	local, err := filepath.Abs(value)
	if err != nil {
		return "", err
	}
	isScript := isCode(local, headOf(local))
	isOutside := !withinAny(local, b.roots)
	if !isScript && mountpoint.PathHint(b.roots[0]+"/") == "" {
		if err := checkOutsideMounts(local); err != nil {
			return "", err
		}
	}

	switch {
	case isInstalled(local):
		return option + local, b.link(local)
	case isOutside && !isScript && isAbs && isReadableInPlace(local):
		return word, b.link(local)
	case value == b.o.Name && !isScript: // a subcommand, and the folder of an earlier run
		return word, nil
	case isOutside:
		b.roots = append(b.roots, filepath.Dir(local))
	}

	name, err := b.addNamed(local, isScript)
	if strings.Contains("/"+path.Dir(name), "/.") && path.Dir(name) != "." && slices.Contains(b.linked, local) {
		return option + local, err // a function cannot have its hidden folder
	}
	if name == path.Clean(value) {
		return word, err
	}
	return option + "./" + name, err
}

// addNamed adds a path below one of the roots, and returns its name in the function.
func (b *builder) addNamed(local string, isScript bool) (string, error) {
	root := b.roots[slices.IndexFunc(b.roots, func(root string) bool { return script.Within(local, root) })]
	name, err := filepath.Rel(root, local)
	if err != nil {
		return "", err
	}
	if err := b.add(root, name); err != nil || !isScript {
		return name, err
	}
	return name, b.addMentioned(root, path.Dir(name), "", path.Base(name))
}

var errUnfit = errors.New("a version cannot hold it")

// add adds a file, or a directory as a whole, and what these mention.
func (b *builder) add(root, name string) error {
	local := filepath.Join(root, name)
	switch first := b.origins[name]; {
	case first == local:
		return nil
	case first != "":
		return fmt.Errorf("%s and %s would both be %s in the function; rename one", first, local, name)
	}
	b.origins[name] = local
	if isEnvironment(local) {
		return b.link(local)
	}

	added, err := b.read(root, name)
	if errors.Is(err, errUnfit) || errors.Is(err, fs.ErrPermission) {
		return b.addInParts(root, name)
	}
	if err != nil || len(added) == 0 {
		return err
	}

	if _, isFile := added[name]; !isFile {
		name += "/"
	}
	b.declared = append(b.declared, name)
	for p, text := range added {
		b.size += len(text) - len(b.Files[p])
		b.Files[p] = text
		b.origins[p] = filepath.Join(root, p)
		if b.modes[p], err = modeOfCopy(b.origins[p]); err != nil {
			return err
		}
	}

	// A relative path starts at the file that has it, or at the working directory.
	for _, p := range slices.Sorted(maps.Keys(added)) {
		for _, dir := range slices.Compact([]string{path.Dir(path.Clean(name)), "."}) {
			if err := b.addMentioned(root, dir, added[p], ""); err != nil {
				return err
			}
		}
	}
	return nil
}

// addInParts handles a path that does not fit whole. Scripts in a folder are still copied, since
// they may mention further files and programs.
func (b *builder) addInParts(root, name string) error {
	const most = 50
	local := filepath.Join(root, name)
	entries, err := b.neighbors(local)
	hasCode := slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return isCode(e.Name(), "") })
	if err != nil || !hasCode || len(entries) > most || name[0] == '.' {
		return b.addUnfit(local, name)
	}

	for _, e := range entries {
		if e.Name()[0] == '.' {
			continue
		}
		if err := b.add(root, path.Join(name, e.Name())); err != nil {
			return err
		}
	}
	return nil
}

// read returns the files at and below a name, or errUnfit.
func (b *builder) read(root, name string) (map[string]string, error) {
	found := map[string]string{}
	size := b.size
	err := fs.WalkDir(os.DirFS(root), name, func(p string, e fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case e.IsDir() && p != name && (e.Name() == "__pycache__" || e.Name()[0] == '.' || isEnvironment(root+"/"+p)):
			return fs.SkipDir
		case e.IsDir() || p != name && e.Name()[0] == '.':
			return nil
		}

		local := filepath.Join(root, p)
		info, err := os.Stat(local)
		if err != nil {
			return err
		}
		size += int(info.Size())
		full := size > room || len(b.Files)+len(found) >= layout.MaxFiles-2
		if full || !info.Mode().IsRegular() || !isPrintable(p) || !script.Declares([]string{"**"}, p) {
			return errUnfit
		}

		text, err := os.ReadFile(local)
		if err == nil && (!utf8.Valid(text) || slices.Contains(text, 0)) {
			return errUnfit
		}
		found[p] = string(text)
		return err
	})
	return found, err
}

func isPrintable(text string) bool {
	return utf8.ValidString(text) && !strings.ContainsFunc(text, func(r rune) bool { return !unicode.IsPrint(r) })
}

// isReadableInPlace reports whether a program, which has a user of its own, can read a path.
func isReadableInPlace(local string) bool {
	info, err := os.Stat(local)
	return err == nil && info.Mode()&0o004 != 0
}

// addUnfit handles a path that is hidden, binary or too large for a version. A function of --run
// does not come to depend on this machine for it, since it did not in release 0.6.0.
func (b *builder) addUnfit(local, name string) error {
	b.State = path.Join("/state", b.o.Name)
	copyIt := fmt.Sprintf("install -d -m 700 MOUNT%s", b.State)
	target := ShellWord("MOUNT" + path.Join(b.State, path.Dir(name)) + "/")
	if path.Dir(name) != "." {
		copyIt += " " + target
	}
	copyIt += fmt.Sprintf(" && cp -r %s %s", ShellWord(local), target)

	if b.o.Script != "" || !isReadableInPlace(local) || mountpoint.PathHint(local) != "" {
		b.warn("%s is left out, since it is hidden, binary or too large for a version. If the script needs it, "+
			"it finds it beside itself after:\n  %s", ShellWord(local), copyIt)
		return nil
	}
	if strings.HasPrefix(headOf(local), "SQLite format") {
		b.warn("the database %s is read-only for the command. If that writes to it, give it a copy:\n  %s", ShellWord(local), copyIt)
	}
	return b.link(local)
}

// link makes the function use a local path where it lies, with the environment that holds it.
func (b *builder) link(local string) error {
	env := environmentOf(local)
	if env == "" {
		addOnce(&b.linked, local)
		return nil
	}

	addOnce(&b.linked, env)
	_, err := b.env.use(env + "/bin/python")
	return err
}

// keepFolders puts a file into each folder that would have only links, and so would not exist.
func (b *builder) keepFolders() {
	for _, name := range slices.Sorted(maps.Keys(b.origins)) {
		dir, _ := path.Split(name)
		note := dir + "about.txt"
		hasFile := slices.ContainsFunc(b.declared, func(p string) bool { return strings.HasPrefix(p, dir) })
		if _, copied := b.Files[name]; copied || hasFile || !script.Declares([]string{"**"}, note) {
			continue
		}

		b.Files[note] = "The command finds paths of //wake:allow path in this folder.\n"
		b.modes[note] = 0o644
		b.declared = append(b.declared, note)
	}
}

// finishFiles adds what scripts load without naming it, and settles what the function declares.
func (b *builder) finishFiles() error {
	if err := b.addImplied(); err != nil {
		return err
	}

	b.NodePaths = slices.Clone(b.linked)
	for _, p := range b.env.paths {
		addOnce(&b.NodePaths, p)
	}
	for _, p := range b.NodePaths {
		if !isPrintable(p) {
			return fmt.Errorf("the command needs %q, whose name a function cannot declare; rename it", p)
		}
	}

	b.keepFolders()
	if len(b.Files) > 0 {
		b.State = path.Join("/state", b.o.Name)
	}
	return b.noteUnmentioned()
}
