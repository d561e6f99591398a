package wrap

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/mountpoint"
	"github.com/wakefs/wakefs/triggers/command/terminal"
	"github.com/wakefs/wakefs/triggers/layout"
	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/wake"
)

// room is how many bytes the copies may have. The Go file takes the rest.
const room = script.MaxSource - 32<<10

func exists(p string) bool {
	_, err := os.Stat(p)
	return err == nil
}

func isFolder(p string) bool {
	info, err := os.Stat(p)
	return err == nil && info.IsDir()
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

// addArguments adds the local files that the command and its variables name.
func (b *builder) addArguments() (err error) {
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

// locate returns the local path for the value of --with or --without. The messages of a call name
// paths as a script has them, which may be in another folder than this one.
func (b *builder) locate(word string) (string, error) {
	if name, ok := strings.CutPrefix(word, terminal.Home); ok && b.home != "" {
		return filepath.Join(b.home, name), nil
	}
	for _, root := range b.roots {
		if !path.IsAbs(word) && !exists(word) && exists(filepath.Join(root, word)) {
			return filepath.Join(root, word), nil
		}
	}
	return filepath.Abs(word)
}

func (b *builder) addWithout() error {
	b.record.Home = cmp.Or(terminal.HomeKind(b.o.Home), terminal.Lasting)
	if b.record.Home != terminal.Lasting && b.record.Home != terminal.Temporary {
		return usagef("--home %s: write lasting or temporary", ShellWord(b.o.Home))
	}

	if b.o.WithoutNetwork {
		b.record.Without = append(b.record.Without, terminal.Network)
	}
	for _, word := range b.o.Without {
		local, err := b.locate(word)
		if err != nil {
			return err
		}
		b.without = append(b.without, local)
		label := b.labelOf(local)
		if filepath.IsLocal(word) && !strings.HasPrefix(word, terminal.Home) && path.Clean(word) != "." {
			label = terminal.Current + path.Clean(word)
		}
		if label == "" && path.IsAbs(word) && !withinAny(b.roots[0], []string{local}) && local != b.home {
			b.record.Without = append(b.record.Without, local)
			continue
		}
		if label == "" {
			return usagef("--without %s: name a path below this folder or your home folder, or another by its whole path", ShellWord(word))
		}

		b.record.Own = append(b.record.Own, label)
		if b.homeIsHere() {
			b.record.Own = append(b.record.Own, terminal.Home+label[len(terminal.Current):])
		}
	}
	return nil
}

func (b *builder) addWith() error {
	for _, word := range b.o.With {
		if err := b.bring(word); err != nil {
			return fmt.Errorf("--with %s: %w", ShellWord(word), err)
		}
	}
	return nil
}

func (b *builder) bring(word string) error {
	local, err := b.locate(word)
	if err != nil {
		return err
	}
	if _, err := os.Stat(local); err != nil {
		return err
	}
	if inside := b.inWakefs(local); b.staysInWakefs(local) {
		if !b.o.sees(inside) {
			b.o.Read = append(b.o.Read, inside)
		}
		return nil
	}

	b.named = append(b.named, local)
	switch label := b.labelOf(local); {
	case label == "" && slices.Contains(b.roots, local) && !path.IsAbs(word):
		return b.addInParts(local, ".")
	case label == "" || environmentOf(local) != "":
		return b.link(local)
	case strings.HasPrefix(label, terminal.Home):
		b.wishFor(label, local)
	default:
		if _, err := b.addNamed(local, false); err != nil {
			return err
		}
	}

	// The command may have this very path in its text, where the sandbox has a folder of its own.
	isSettings := strings.Contains(strings.TrimPrefix(local, b.home), "/.")
	if path.IsAbs(word) && isCovered(local) && !isSettings && isReadableInPlace(local) {
		return b.link(local)
	}
	return nil
}

// cutOption splits a word such as --config=FILE after its equals sign.
func cutOption(word string) (option, value string) {
	name, value, ok := strings.Cut(word, "=")
	if !ok || name == "" || strings.ContainsAny(name, "/. ") {
		return "", word
	}
	return name + "=", value
}

// addArgument adds the local path in a word, if there is one. It returns the word for the sandbox.
func (b *builder) addArgument(word string) (string, error) {
	option, value := cutOption(word)
	isAbs := path.IsAbs(value)
	if local, err := mountpoint.Abs(value); err == nil && b.namesWakefs(value, local) {
		if b.o.FromRoot {
			return option + b.inWakefs(local) + value[len(strings.TrimRight(value, "/")):], nil
		}
		if !b.keepsSpelling(value) {
			return option + local, nil
		}
		return word, nil
	}
	isElsewhere := isAbs && (b.o.sees(value) || isShown(value) || withinAny(value, []string{"/dev", "/proc"}))
	if isElsewhere || strings.Trim(value, "./") == "" || path.Clean(value) == "/tmp" {
		return word, nil
	}

	if !exists(value) {
		switch isFixed := len(placeholdersIn(value)) == 0; {
		case isAbs && !strings.HasSuffix(value, "/"):
			b.checkArgumentPath(value)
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

	b.named = append(b.named, local)
	name, err := b.addNamed(local, isScript)
	if b.sharedDir != "" && !withinAny(local, b.roots[:1]) {
		return option + path.Join(wake.FilesDir, name), err
	}
	if name == path.Clean(value) {
		return word, err
	}
	return option + "./" + name, err
}

// namesWakefs reports whether an argument is a path in wakefs. In a current folder there, any word
// leads into wakefs, so only an existing name counts.
func (b *builder) namesWakefs(value, local string) bool {
	isPath := exists(value) || (strings.Contains(value, "/") && value[0] != '{')
	return isPath && b.staysInWakefs(local)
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
	if b.staysInWakefs(local) {
		return nil
	}
	b.origins[name] = local
	if isEnvironment(local) {
		return b.link(local)
	}

	if b.withholdsKey(local) {
		b.refuseKey(local)
		return nil
	}

	added, err := b.read(root, name)
	if errors.Is(err, errUnfit) || errors.Is(err, fs.ErrPermission) {
		return errors.Join(b.addInParts(root, name), b.addRecordedScript(root, name))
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
		b.sources[b.origins[p]] = checksum(text)
		if b.modes[p], err = modeOfCopy(b.origins[p]); err != nil {
			return err
		}
	}

	for _, p := range slices.DeleteFunc(slices.Sorted(maps.Keys(added)), listsHandledFiles) {
		if err := b.addMentionedBy(root, name, added[p]); err != nil {
			return err
		}
	}
	return nil
}

// addMentionedBy adds what a text at or below a name mentions. A relative path starts beside that
// name, or at the working directory.
func (b *builder) addMentionedBy(root, name, text string) error {
	for _, dir := range slices.Compact([]string{path.Dir(path.Clean(name)), "."}) {
		if err := b.addMentioned(root, dir, text, ""); err != nil {
			return err
		}
	}
	return nil
}

// addRecordedScript reads a script that is hidden or not in UTF-8, so that only the record can hold
// it. What follows a NUL is an archive that the script carries.
func (b *builder) addRecordedScript(root, name string) error {
	text, isSmall := readSmall(filepath.Join(root, name))
	text, _, _ = strings.Cut(text, "\x00")
	if !isSmall || !isCode(name, text) {
		return nil
	}

	b.recorded[name] = strings.ToValidUTF8(text, "_")
	return b.addMentionedBy(root, name, b.recorded[name])
}

// listsHandledFiles reports whether a file is a table, a log or a database. Those name the inputs
// of earlier runs, which must not be published with the function.
func listsHandledFiles(name string) bool {
	return slices.Contains([]string{".csv", ".tsv", ".log", ".jsonl", ".db", ".sqlite"}, strings.ToLower(path.Ext(name)))
}

// addInParts handles a path that does not fit whole. Scripts in a folder are still copied, since
// they may mention further files and programs.
func (b *builder) addInParts(root, name string) error {
	const most = 50
	local := filepath.Join(root, name)
	entries, err := b.neighbors(local)
	hasCode := slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return isCode(e.Name(), "") })
	if name != "." && (err != nil || !hasCode || len(entries) > most || name[0] == '.') {
		if b.sharedDir == "" || !isFolder(local) {
			b.wishFor(terminal.Current+name, local)
		}
		return nil
	}

	for _, e := range entries {
		isLeftOut := b.record.Owns(terminal.Current+path.Join(name, e.Name())) || b.withholdsKey(filepath.Join(local, e.Name()))
		if e.Name()[0] == '.' || isLeftOut {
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
		case p != name && b.staysInWakefs(filepath.Join(root, p)):
			return skip(e)
		case e.IsDir() || p != name && (e.Name()[0] == '.' || b.record.Owns(terminal.Current+p)):
			return nil
		case b.withholdsKey(filepath.Join(root, p)):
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

// skip makes fs.WalkDir go on with the next name.
func skip(e fs.DirEntry) error {
	if e.IsDir() {
		return fs.SkipDir
	}
	return nil
}

func isPrintable(text string) bool {
	return utf8.ValidString(text) && !strings.ContainsFunc(text, func(r rune) bool { return !unicode.IsPrint(r) })
}

// isReadableInPlace reports whether a program, which has a user of its own, can read a path.
func isReadableInPlace(local string) bool {
	info, err := os.Stat(local)
	return err == nil && info.Mode()&0o004 != 0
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

// finishFiles adds what scripts load without naming it, and settles what the function declares.
func (b *builder) finishFiles() error {
	if err := b.addImplied(); err != nil {
		return err
	}

	for _, w := range b.wishes {
		b.grant(w)
	}
	b.InResults = len(b.Files) == 0 && !b.usesSharedDir && !slices.ContainsFunc(b.wishes, func(w wish) bool {
		return strings.HasPrefix(w.label, terminal.Current)
	})

	b.NodePaths = slices.Clone(b.linked)
	for _, p := range b.env.paths {
		addOnce(&b.NodePaths, p)
	}
	for _, p := range b.NodePaths {
		if !isPrintable(p) {
			return fmt.Errorf("the command needs %q, whose name a function cannot declare; rename it", p)
		}
	}

	b.warnOfVenvs()
	b.warnOfKeys()
	return b.writeRecord()
}
