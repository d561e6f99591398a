package wrap

import (
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/wakefs/wakefs/triggers/command/terminal"
	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/wake"
)

// This file writes the record of the terminal: the files that come along and that a version cannot
// hold as they are, and the names of all that is left out. A label is a path in that record.

const (
	// roomForNames is the part of a version that copies in the record leave free, in bytes.
	roomForNames = 256 << 10
	// smallFolder is the most names that a folder has whose files are recorded one by one.
	smallFolder = 200
	// manyNames is the most names in a folder that comes along, and the number of entries from
	// which on no further small folder is recorded.
	manyNames = 2000
)

// recordFile returns the name of the record among a function's files.
func recordFile(function string) string { return function + ".terminal" }

// A wish is a local path that is to come along in the record.
type wish struct{ label, local string }

// wishFor notes a path that is hidden, binary or large, or in the home folder.
func (b *builder) wishFor(label, local string) {
	if !slices.Contains(b.wishes, wish{label, local}) {
		b.wishes = append(b.wishes, wish{label, local})
	}
}

// enter adds an entry, unless its path has one.
func (b *builder) enter(e terminal.Entry) {
	if _, known := b.entries[e.Path]; known {
		return
	}
	b.entries[e.Path] = e
	b.size += len(e.String())
	b.noteFolders(e.Path)
}

func (b *builder) noteFolders(label string) {
	for strings.Contains(label, "/") {
		label = label[:strings.LastIndexByte(label, '/')]
		b.folders[label] = true
	}
}

// has reports whether the function has something at a label.
func (b *builder) has(label string) bool {
	_, inRecord := b.entries[label]
	_, inVersion := b.Files[strings.TrimPrefix(label, terminal.Current)]
	return inRecord || inVersion && strings.HasPrefix(label, terminal.Current)
}

// A found is a path at or below another one.
type found struct {
	below string // empty, or with a slash at the start
	info  fs.FileInfo
}

// tree returns the files and folders at and below a path, without caches and ways into wakefs. It
// returns nil if there are more than most, or if one is unreadable or no plain folder.
func (b *builder) tree(local string, most int) (list []found) {
	err := fs.WalkDir(os.DirFS(filepath.Dir(local)), filepath.Base(local), func(p string, e fs.DirEntry, err error) error {
		below := strings.TrimPrefix(p, filepath.Base(local))
		switch {
		case err != nil:
			return err
		case len(list) == most || e.IsDir() && isEnvironment(local+below):
			return errUnfit
		case below != "" && (terminal.IsCache(e.Name()) || (!e.Type().IsRegular() && b.entersWakefs(local+below))):
			return skip(e)
		}

		info, err := os.Stat(local + below)
		if err == nil && info.IsDir() && !e.IsDir() {
			return errUnfit
		}
		if err == nil && (info.IsDir() || info.Mode().IsRegular()) {
			list = append(list, found{below, info})
		}
		return nil
	})
	if err != nil {
		return nil
	}
	return list
}

// grant copies a wish into the record. One that is too large is used where it lies, but only if the
// user has named it: the script may as well write the file that it mentions.
func (b *builder) grant(w wish) {
	files := b.tree(w.local, manyNames)
	if b.copyAll(w, files) {
		return
	}

	name := ShellWord(strings.TrimPrefix(w.label, terminal.Current))
	switch {
	case !withinAny(w.local, b.named):
		addOnce(&b.TooLarge, name)
	case !isReadableInPlace(w.local) || b.inWakefs(w.local) != "":
		b.await(w)
	default:
		addOnce(&b.linked, w.local)
		b.linkAll(w, files)
		if files == nil || strings.HasPrefix(headOf(w.local), "SQLite format") {
			b.warn("%s is read-only for the command. If that writes to it, give it a copy:\n  %s", name, b.copyCommand(w))
		}
	}
}

func (b *builder) copyAll(w wish, files []found) bool {
	left := int64(room - roomForNames - b.size)
	var entries []terminal.Entry
	for _, f := range files {
		if b.withholdsKey(w.local + f.below) {
			continue
		}

		e := terminal.Entry{Kind: terminal.Folder, Path: w.label + f.below}
		if !f.info.IsDir() {
			left -= f.info.Size()*4/3 + int64(len(e.String()))
			if left < 0 {
				return false
			}
			data, err := os.ReadFile(w.local + f.below)
			if err != nil {
				return false
			}
			e.Kind, e.Data, e.ModTime = terminal.Copy, string(data), f.info.ModTime().Unix()
		}
		if e.Kind == terminal.Copy && f.info.Mode()&0o100 != 0 && isProgram(e.Data) {
			e.Kind = terminal.Program
		}
		entries = append(entries, e)
	}

	for _, e := range entries {
		if !b.has(e.Path) && (e.Path == w.label || !b.record.Owns(e.Path)) {
			b.enter(e)
			if e.Kind != terminal.Folder {
				b.sources[w.local+e.Path[len(w.label):]] = checksum(e.Data)
			}
		}
	}
	if files != nil {
		addOnce(&b.Copied, ShellWord(strings.TrimPrefix(w.label, terminal.Current)))
	}
	return files != nil
}

func isProgram(data string) bool {
	return strings.HasPrefix(data, "#!") || strings.HasPrefix(data, "\x7fELF")
}

// linkAll links each file by itself, so that the command can write into their folders.
func (b *builder) linkAll(w wish, files []found) {
	for _, f := range files {
		if f.info.IsDir() {
			b.enter(terminal.Entry{Kind: terminal.Folder, Path: w.label + f.below})
		} else {
			b.enter(terminal.Entry{Kind: terminal.Link, Path: w.label + f.below, Data: w.local + f.below})
		}
	}
	if files == nil {
		b.enter(terminal.Entry{Kind: terminal.Link, Path: w.label, Data: w.local})
	}
}

func (b *builder) await(w wish) {
	b.enter(terminal.Entry{Kind: terminal.Awaited, Path: w.label})
	b.record.Own = append(b.record.Own, w.label)
	b.warn("%s is too large to be copied, and cannot be read where it lies. The command finds it after:\n  %s",
		ShellWord(w.local), b.copyCommand(w))
}

// copyCommand returns the line that copies a wish into the function's state.
func (b *builder) copyCommand(w wish) string {
	line := "install -d -m 700 MOUNT" + b.State
	dir := path.Dir(strings.Replace(w.label, "~", ".home", 1))
	target := ShellWord("MOUNT" + path.Join(b.State, dir) + "/")
	if dir != "." {
		line += " " + target
	}
	return fmt.Sprintf("%s && cp -r %s %s", line, ShellWord(w.local), target)
}

// linkNodePaths shows the paths that are used where they lie under their names in the terminal.
// The two folders cannot be at their own paths if such a path would hide what has come along.
func (b *builder) linkNodePaths() {
	b.record.InPlace = !b.o.FromRoot
	for _, local := range b.NodePaths {
		switch label := b.labelOf(local); {
		case label == "" || b.entries[label].Kind == terminal.Link:
		case b.has(label) || b.folders[label]:
			b.record.InPlace = false
		default:
			b.enter(terminal.Entry{Kind: terminal.Link, Path: label, Data: local})
		}
	}
}

// survey records the names in a local directory that the function does not have.
func (b *builder) survey(prefix, dir string) error {
	entries, err := b.neighbors(dir)
	if err != nil {
		return err
	}

	for _, e := range entries {
		label, local := prefix+e.Name(), filepath.Join(dir, e.Name())
		info, err := os.Stat(local)
		switch {
		case err != nil || terminal.IsCache(e.Name()):
		case !e.Type().IsRegular() && b.entersWakefs(local) && !b.has(label) && !b.folders[label]:
			b.enter(b.linkTo(label, local))
		case info.IsDir():
			if err := b.surveyFolder(label, local); err != nil {
				return err
			}
		case info.Mode().IsRegular() && !b.has(label) && !b.record.Owns(label):
			b.enter(terminal.Entry{Kind: terminal.LeftOut, Path: label, Size: info.Size(), ModTime: info.ModTime().Unix()})
		}

		if b.size > room {
			return usagef("%s has too many names to record them; run this in a folder of its own, "+
				"or name what the command does not need, as in --without '%s*.csv'", dir, strings.TrimPrefix(prefix, terminal.Current))
		}
	}
	return nil
}

func (b *builder) surveyFolder(label, local string) error {
	switch kind := b.entries[label].Kind; {
	case kind != "" && kind != terminal.Folder:
		return nil
	case b.record.Owns(label):
		b.enter(terminal.Entry{Kind: terminal.Folder, Path: label})
		return nil
	case b.folders[label] || b.isShared(local) || len(b.entries) < manyNames && b.tree(local, smallFolder) != nil:
		b.enter(terminal.Entry{Kind: terminal.Folder, Path: label})
		return b.survey(label+"/", local)
	}
	b.enter(terminal.Entry{Kind: terminal.LeftOutFolder, Path: label})
	return nil
}

// writeRecord adds the record to the function's files.
func (b *builder) writeRecord() error {
	for name := range b.Files {
		b.noteFolders(terminal.Current + name)
	}
	b.linkNodePaths()
	b.prepareHome()
	b.addKeep()
	if err := b.addStamps(); err != nil {
		return err
	}
	above := b.surveyAbove()
	b.linkVolumes()
	b.record.Users, b.record.Groups = b.namedAccounts("/etc/passwd"), b.namedAccounts("/etc/group")

	needed := maps.Clone(b.folders)
	for label := range b.entries {
		needed[label] = true
	}
	private := terminal.Record{Home: b.record.Home, Above: above, Machine: b.surveyMachine(), Programs: b.surveyPrograms()}

	for i, root := range b.roots {
		if i == 0 && b.sharedDir != "" && !b.InResults { // the command gets the folder itself
			continue
		}
		if err := b.survey(terminal.Current, root); err != nil {
			return err
		}
	}
	if b.record.Home == terminal.Lasting && b.home != "" {
		if err := b.survey(terminal.Home, b.home); err != nil {
			return err
		}
	}

	private.Entries = b.splitEntries(needed)
	b.record.Names = namesFile(b.o.Name)
	b.Files[b.record.Names], b.modes[b.record.Names] = private.String(), 0o600

	b.Record = recordFile(b.o.Name)
	b.Files[b.Record], b.modes[b.Record] = b.record.String(), 0o600
	return nil
}

// addStamps records the times of the copies among the function's own files.
func (b *builder) addStamps() error {
	const restOfLine = 60 // bytes
	for _, name := range slices.Sorted(maps.Keys(b.Files)) {
		info, err := os.Stat(b.origins[name])
		if err != nil {
			return err
		}

		b.record.Stamps = append(b.record.Stamps, terminal.Stamp{
			Path: terminal.Current + name, ModTime: info.ModTime().UnixNano(), Digest: terminal.Digest([]byte(b.Files[name])),
		})
		b.size += len(name) + restOfLine
	}
	return nil
}

// surveyAbove returns the first names in the folder above the current one.
func (b *builder) surveyAbove() (names []string) {
	entries, _ := os.ReadDir(filepath.Dir(b.roots[0])) // the command cannot list it either
	for _, e := range entries[:min(len(entries), smallFolder)] {
		local := filepath.Join(filepath.Dir(b.roots[0]), e.Name())
		if b.entersWakefs(local) && strings.Contains(b.allCode(), "../"+e.Name()) {
			b.addVolume(local)
		}
		if !terminal.IsCache(e.Name()) {
			names = append(names, e.Name())
			b.size += len(strconv.Quote(e.Name())) + len("above \n")
		}
	}
	return names
}

// namedAccounts returns the users or groups of a file like passwd(5) that the command or its
// settings name, as for chown.
func (b *builder) namedAccounts(file string) (accounts []terminal.Account) {
	words := moduleName.FindAllString(b.allTexts(), -1)
	text, _ := os.ReadFile(file) // without it the terminal has no names either
	for line := range strings.Lines(string(text)) {
		fields := strings.Split(line+"::", ":")
		if id, err := strconv.ParseUint(fields[2], 10, 32); err == nil && slices.Contains(words, fields[0]) {
			accounts = append(accounts, terminal.Account{Name: fields[0], ID: uint32(id)})
		}
	}
	return accounts
}

// surveyPrograms returns the first names in the directories of PATH.
func (b *builder) surveyPrograms() string {
	const most = 48 << 10 // bytes

	var names strings.Builder
	seen := map[string]bool{}
	for _, dir := range terminalPath() {
		entries, _ := os.ReadDir(dir) // PATH may have one that does not exist
		for _, e := range entries {
			if name := e.Name(); !seen[name] && names.Len() < most && script.CheckProgramName(name) == nil {
				seen[name] = true
				names.WriteString(name + " ")
			}
		}
	}

	b.size += names.Len()
	return strings.TrimSpace(names.String())
}

// prepareHome settles the kind of the home folder, and what it has besides the terminal's names.
func (b *builder) prepareHome() {
	b.record.CurrentPath, b.record.HomePath = b.roots[0], b.home
	prefix := terminal.Home
	if b.homeIsHere() && !b.InResults {
		b.record.Home, prefix = terminal.Same, terminal.Current
	}

	// A script must find the same files as ./NAME and as ~/FOLDER/NAME.
	if below, ok := strings.CutPrefix(b.roots[0], b.home+"/"); ok && b.home != "" && !b.InResults {
		b.enter(terminal.Entry{Kind: terminal.Link, Path: terminal.Home + below, Data: wake.FilesDir})
	}
	if b.record.Home != terminal.Temporary {
		for _, name := range append([]string{".cache"}, terminal.SharedFolders...) {
			b.enter(terminal.Entry{Kind: terminal.Folder, Path: prefix + name})
		}
	}
}

// labelOf returns the label of a path below one of the roots or the home folder, or "".
func (b *builder) labelOf(local string) string {
	inHome := b.home != "" && script.Within(local, b.home)
	for _, root := range b.roots {
		isBelow := local != root && script.Within(local, root)
		if isBelow && (!inHome || root != b.home && script.Within(root, b.home) || b.homeIsHere()) {
			return terminal.Current + strings.TrimPrefix(local[len(root):], "/")
		}
	}
	if inHome && local != b.home {
		return terminal.Home + local[len(b.home)+1:]
	}
	return ""
}
