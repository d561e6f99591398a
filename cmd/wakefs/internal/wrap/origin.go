package wrap

import (
	"encoding/json"
	"encoding/json/jsontext"
	jsonv2 "encoding/json/v2"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/mountpoint"
	"github.com/wakefs/wakefs/triggers/script"
)

// originFile, in a function's folder, has its Origin. It is no part of the function.
const originFile = ".origin"

// An Origin says what a function's folder was written from, so that it can be written again.
type Origin struct {
	Dir      string // the working directory
	Options  Options
	Sources  map[string]string // the checksum of each local file that was copied
	Copies   map[string]string // the names of those that are files of the folder
	Mounts   []string          // of wakefs, at that time
	Links    map[string]string // the folder of wakefs to which each local path has led
	Named    []string          // the local paths that the user has named
	Listings map[string]string // a checksum of the names in each directory with Sources
	Archive  *Archive          // nil without an image
	Secluded []string          // see Function

	Format    int    // 0 up to release 0.9.0, and 1 in 0.10.0
	Variables string // a checksum of those that decide what the function gets
	Folder    uint64 // its inode number, which a copy from elsewhere does not have
	Replaced  bool   // JSON has replaced bytes that are not UTF-8, such as those of an option

	isOwn bool      // only this user can have written it
	now   *Function // see present
}

// decisive are the variables that New goes by, apart from the language and the user's name.
var decisive = strings.Fields(`HOME PATH TZ VIRTUAL_ENV CONDA_PREFIX LD_LIBRARY_PATH PYTHONPATH PYTHONUSERBASE
	NODE_PATH PERL5LIB RUBYLIB GEM_HOME GEM_PATH R_LIBS R_LIBS_USER PYENV_VERSION`)

func variablesOf(o *Options) string {
	all, names := terminalVariables(), slices.Concat(decisive, o.Env)
	if o.Image != "" {
		all, names = nil, o.Env
	}
	for _, name := range names {
		all = append(all, os.Getenv(name))
	}
	return checksum(strings.Join(all, "\x00"))
}

// writeOrigin is called when the function's folder has its files.
func (f *Function) writeOrigin() (err error) {
	var folder unix.Stat_t
	if err := unix.Stat(f.name, &folder); err != nil {
		return &fs.PathError{Op: "stat", Path: f.name, Err: err}
	}
	o := Origin{Options: f.asked, Sources: f.sources, Variables: variablesOf(&f.asked), Folder: folder.Ino, Format: 2}
	o.Copies, o.Mounts = map[string]string{}, f.mounts
	for name, local := range f.origins {
		o.Copies[local] = name
	}
	o.Links, o.Archive, o.Secluded = f.links(), f.archive, f.Secluded
	o.Named, o.Listings = f.named, listingsOf(f.sources)
	if o.Dir, err = os.Getwd(); err != nil {
		return err
	}

	_, err = jsonv2.Marshal(o, json.DefaultOptionsV1(), jsontext.AllowInvalidUTF8(false))
	o.Replaced = err != nil // any other error comes again below
	text, err := json.Marshal(o)
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(f.name, originFile), text, 0o600)
}

// ReadOrigin returns the origin of a folder that lies where Write has put it, or else nil.
func ReadOrigin(folder string) *Origin {
	file := filepath.Join(folder, originFile)
	text, ok := readSmall(file)
	o := new(Origin)
	if !ok || json.Unmarshal([]byte(text), o) != nil || !sameFile(folder, filepath.Join(o.Dir, o.Options.Name)) {
		return nil
	}

	o.Options.FromRoot = o.Options.FromRoot || o.Format == 0 // its script may rely on those paths
	if o.Format < 2 {
		o.Options.Earlier = map[string]string{}
		maps.Copy(o.Options.Earlier, o.Sources)
	}

	var dir, info unix.Stat_t
	if errors.Join(unix.Stat(folder, &dir), unix.Lstat(file, &info)) == nil {
		o.isOwn = dir.Ino == o.Folder && int(info.Uid) == os.Geteuid() && info.Mode&0o077 == 0
	}
	// Up to release 0.10.0, only this escape showed a replaced byte.
	o.isOwn = o.isOwn && !o.Replaced && !strings.Contains(text, `\ufffd`)
	return o
}

// readSmall returns the content of a regular file that a version could hold.
func readSmall(file string) (text string, ok bool) {
	if info, err := os.Stat(file); err != nil || !info.Mode().IsRegular() || info.Size() > script.MaxSource {
		return "", false
	}
	content, err := os.ReadFile(file)
	return string(content), err == nil
}

// Changed returns the local files that differ from their copies. See also AddedOrRemoved.
func (o *Origin) Changed() (scripts, data []string) {
	for _, local := range slices.Sorted(maps.Keys(o.Sources)) {
		text, _ := readSmall(local) // one that has grown too large has changed
		copied, hasCopy := readSmall(filepath.Join(o.Dir, o.Options.Name, o.Copies[local]))
		switch name := strings.TrimPrefix(local, o.Dir+"/"); {
		case !exists(local) || checksum(text) == o.Sources[local]:
		case hasCopy && copied == text: // the user has brought it up to date
		case isCode(local, text):
			scripts = append(scripts, name)
		default:
			data = append(data, name)
		}
	}
	return scripts, data
}

// Repeat calls write with the options of the first time, in that working directory. It refuses if
// the function could get other programs or libraries than then.
func (o *Origin) Repeat(write func(Options) error) error {
	switch {
	case !o.isOwn:
		return errors.New("another user may have written it")
	case o.Variables != variablesOf(&o.Options):
		return errors.New("this terminal has another environment than the one in which it was written")
	}

	mounted := mountpoint.All()
	for _, dir := range o.Mounts {
		if !slices.Contains(mounted, dir) {
			return fmt.Errorf("wakefs is no longer mounted at %q", dir)
		}
	}

	back, err := os.Getwd()
	if err != nil {
		return err
	}
	if err := changeDir(o.Dir); err != nil {
		return err
	}
	return errors.Join(write(o.Options), changeDir(back))
}

func changeDir(dir string) error { return errors.Join(os.Chdir(dir), os.Setenv("PWD", dir)) }

// Line returns the shell command that writes the folder again.
func (o *Origin) Line() string { return fmt.Sprintf("cd %s && %s", ShellWord(o.Dir), o.Options.Line) }

// DifferingScripts is for a folder without an Origin, as earlier releases have written it. It
// returns the scripts in it that differ from their namesakes beside it.
func DifferingScripts(folder string) (names []string) {
	main, _ := readSmall(filepath.Join(folder, filepath.Base(folder)+".go"))
	if !seal.MatchString(main) {
		return nil
	}

	copies, _ := readDeclared(folder, script.CompanionsOf([]byte(main)).Globs) // only advice
	for _, name := range slices.Sorted(maps.Keys(copies)) {
		text, ok := readSmall(filepath.Join(folder, "..", name))
		if ok && isCode(name, text) && text != copies[name] {
			names = append(names, name)
		}
	}
	return names
}
