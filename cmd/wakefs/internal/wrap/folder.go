package wrap

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs/acl"
	"github.com/wakefs/wakefs/triggers/script"
)

// modeOfCopy returns the mode for a copy that will move to other directories and groups. It is
// private unless every user can reach and read the source.
func modeOfCopy(source string) (fs.FileMode, error) { return modeOfCopyIn("/", source) }

// modeOfCopyIn is modeOfCopy for a copy that stays in a directory. The folders at and above that
// guard the source and the copy alike, so they do not count.
func modeOfCopyIn(dir, source string) (fs.FileMode, error) {
	at, err := filepath.EvalSymlinks(source)
	if err != nil {
		return 0, err
	}
	file, err := os.Stat(at)
	if err != nil {
		return 0, err
	}
	mode := file.Mode()&0o755 | 0o600

	for need := fs.FileMode(0o044); !script.Within(dir, at); need = 0o011 {
		info, err := os.Stat(at)
		if err != nil {
			return 0, err
		}
		_, noACL := unix.Getxattr(at, acl.Access, nil)
		if info.Mode()&need != need || noACL == nil {
			return mode & 0o700, nil
		}
		at = filepath.Dir(at)
	}
	return mode, nil
}

// The Go file ends with checksums of itself and of the copies, which tell whether they were edited.
const sealFormat = "\n// As written by wakefs: %s %s\n"

var seal = regexp.MustCompile(`(?s)^(.*)` + fmt.Sprintf(sealFormat, `(\w+)`, `(\w+)`) + `$`)

func checksum[T string | map[string]string](content T) string {
	return fmt.Sprintf("%.6x", sha256.Sum256(fmt.Appendf(nil, "%q", content)))
}

// checksumOfCopies leaves out the private names, which a published function lacks.
func checksumOfCopies(files map[string]string) string {
	files = maps.Clone(files)
	DropPrivate(files)
	return checksum(files)
}

var notInName = regexp.MustCompile(`[^\pL\pN_-]+|_(test)$`)

// NameFor returns the name of a function for the one that a user has given it, which may be that of
// its script. The function's folder needs a name that no file has.
func NameFor(given string) string {
	name := filepath.Base(given)
	if isCode(name, "") {
		name = strings.TrimSuffix(name, filepath.Ext(name))
	}
	name = strings.TrimLeft(notInName.ReplaceAllString(name, "-$1"), "-_")

	if info, err := os.Lstat(name); name == "testdata" || (err == nil && !info.IsDir()) {
		return name + "-function"
	}
	return name
}

// IsWritten reports whether Write has made a function, given the files of a version.
func IsWritten(name string, files map[string]string) bool { return seal.MatchString(files[name+".go"]) }

// IsUnedited is like IsWritten, and also requires that no file has been edited since.
func IsUnedited(name string, files map[string]string) bool {
	main := files[name+".go"]
	globs := script.CompanionsOf([]byte(main)).Globs
	copies := maps.Clone(files)
	maps.DeleteFunc(copies, func(name, _ string) bool { return !script.Declares(globs, name) })

	parts := seal.FindStringSubmatch(main)
	return parts != nil && parts[2] == checksum(parts[1]) && parts[3] == checksumOfCopies(copies)
}

// Write writes the function's folder into the working directory, and returns the files' paths. It
// replaces a function that it has written before, unless that would lose an edit.
func (f *Function) Write() (written []string, err error) {
	main := f.name + ".go"
	files := maps.Clone(f.Files)
	delete(files, main)
	if f.inPlace {
		files = map[string]string{f.Record: files[f.Record], namesFile(f.name): files[namesFile(f.name)]}
	}
	files[main] = f.Files[main] + fmt.Sprintf(sealFormat, checksum(f.Files[main]), checksumOfCopies(files))

	old, err := f.replaceable()
	if err != nil {
		return nil, err
	}
	names := slices.Sorted(maps.Keys(files))
	for _, name := range names {
		at := filepath.Join(f.name, name)
		if _, err := os.Lstat(at); err == nil && !slices.Contains(old, name) {
			return nil, fmt.Errorf("%s already exists: choose another name or directory, or remove it", at)
		}
	}

	if err := f.checkUntracked(); err != nil {
		return nil, err
	}
	if err := f.writeGitignore(); err != nil { // before git can see a copy
		return nil, err
	}
	for _, name := range old {
		if err := os.Remove(filepath.Join(f.name, name)); err != nil {
			return nil, err
		}
	}
	for _, name := range names {
		at := filepath.Join(f.name, name)
		if err := os.MkdirAll(filepath.Dir(at), 0o755); err != nil {
			return nil, err
		}
		if err := os.WriteFile(at, []byte(files[name]), f.modeOf(name)); err != nil {
			return nil, err
		}
		if !isNamesFile(name) {
			written = append(written, at)
		}
	}
	return written, f.writeOrigin()
}

// isPrivate reports whether one of the function's files is for its owner alone, besides the record.
func (f *Function) isPrivate() bool {
	for name, mode := range f.modes {
		if mode&0o004 == 0 && name != f.Record && !isNamesFile(name) {
			return true
		}
	}
	return false
}

// modeOf returns the mode of a file. The Go file has words from the copies, so it is as private.
func (f *Function) modeOf(name string) fs.FileMode {
	if mode, isCopy := f.modes[name]; isCopy {
		return mode
	}
	if f.isPrivate() {
		return 0o600
	}
	return 0o644
}

// ErrEdited says that Write has left a Go file alone, which it has not written in that form.
var ErrEdited = errors.New("already exists, and may have been edited")

// replaceable returns the files that an earlier Write has left in the function's folder.
func (f *Function) replaceable() ([]string, error) {
	main := f.name + ".go"
	text, err := os.ReadFile(filepath.Join(f.name, main))
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, nil
	case errors.Is(err, unix.ENOTDIR):
		return nil, fmt.Errorf("%s already exists, and the function needs a folder of that name: choose another name", f.name)
	case err != nil:
		return nil, err
	}

	parts := seal.FindStringSubmatch(string(text))
	if parts == nil || parts[2] != checksum(parts[1]) {
		return nil, fmt.Errorf("%s/%s %w: choose another name, or remove the folder", f.name, main, ErrEdited)
	}
	if f.inPlace {
		isMissing := func(name string) bool { return !exists(filepath.Join(f.name, name)) }
		return slices.DeleteFunc([]string{main, f.Record, namesFile(f.name)}, isMissing), nil
	}
	if parts[3] == checksum(map[string]string{}) {
		return []string{main}, nil
	}

	copies, err := readDeclared(f.name, script.CompanionsOf(text).Globs)
	if err != nil {
		return nil, err
	}
	names := slices.Sorted(maps.Keys(copies))
	edited := parts[3] != checksumOfCopies(copies)
	for _, name := range names {
		at := filepath.Join(f.name, name)
		if edited && name != f.Record && !isNamesFile(name) && copies[name] != f.Files[name] {
			return nil, fmt.Errorf("a copy was edited, and %s differs from its original; copy it back, or remove it", at)
		}
		if slices.ContainsFunc(slices.Collect(maps.Values(f.origins)), func(source string) bool { return sameFile(source, at) }) {
			return nil, fmt.Errorf("%s is the function's own copy; name its original in the command", at)
		}
	}
	return append(names, main), nil
}

// readDeclared returns the files of a directory that the globs of //wake:files select.
func readDeclared(dir string, globs []string) (map[string]string, error) {
	files := map[string]string{}
	err := fs.WalkDir(os.DirFS(dir), ".", func(name string, e fs.DirEntry, err error) error {
		if err != nil || !e.Type().IsRegular() || !script.Declares(globs, name) {
			return err
		}
		text, err := os.ReadFile(filepath.Join(dir, name))
		files[name] = string(text)
		return err
	})
	return files, err
}
