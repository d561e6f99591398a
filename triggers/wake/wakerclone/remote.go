package wakerclone

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/wakefs/wakefs/triggers/wake"
)

// A Remote is a server during one call. Each method runs rclone, which logs in anew, so pass many
// files at once. A folder is a path on the server, and begins with the share or the bucket. A name
// is a path below a folder.
//
// An error means that the whole operation has failed, although it may have had some of its effects.
// It matches fs.ErrNotExist if the folder is missing.
type Remote struct {
	c       *wake.Context
	server  Server
	env     []string      // nil until the first command
	age     time.Duration // of the event
	reached bool          // a command has succeeded
}

// A File is a file on a server.
type File struct {
	Name    string
	Size    int64  // bytes
	Version string // changes with the size and the modification time
}

// Failures has the reason for each name that an operation has not handled.
type Failures map[string]error

var (
	// ErrBusy means that another program has the file open, and does not share it.
	ErrBusy = errors.New("another program has it open")
	// ErrPassedOver means that the file is missing, or for Move that its new name is taken.
	ErrPassedOver = errors.New("it was not found")
)

// CheckName returns an error if a name cannot stay as it is, on the way to or from the server.
func (s Server) CheckName(name string) error {
	const notOnWindows = `<>:"\|?*`
	switch {
	case !utf8.ValidString(name) || strings.ContainsRune(name, utf8.RuneError):
		return errors.New("its name is not UTF-8; rename it")
	case !fs.ValidPath(name) || strings.ContainsFunc(name, unicode.IsControl):
		return errors.New(`its path has a control character, an empty part or ".."; rename it`)
	case s.Kind == "smb" && strings.ContainsAny(name, notOnWindows):
		return errors.New("SMB allows none of " + notOnWindows + " in a name; rename it")
	}
	return nil
}

func onServer(folder string) string { return remoteName + ":" + folder }

// List returns the files below a folder, sorted by name. It does not enter the folders whose names
// match a glob in skip.
func (r *Remote) List(folder string, skip ...string) ([]File, error) {
	args := []string{"lsjson", "-R", "--files-only", "--no-mimetype", onServer(folder)}
	var patterns []string
	for _, name := range skip {
		name = strings.TrimSpace(name)
		if name != "" {
			patterns = append(patterns, name)
		}
	}
	if len(patterns) > 0 { // each rule costs half as much as the listing, so there is only one
		args = append(args, "--exclude", "{"+strings.Join(patterns, ",")+"}/**")
	}

	res, err := r.run(nil, args...)
	if err != nil {
		return nil, err
	}
	return r.files(folder, res)
}

// Stat returns those of the named files that exist, by name.
func (r *Remote) Stat(folder string, names []string) (map[string]File, error) {
	found := map[string]File{}
	names = slices.DeleteFunc(slices.Clone(names), func(name string) bool { return r.server.CheckName(name) != nil })
	if len(names) == 0 {
		return found, nil
	}

	res, err := r.runOn(folder, names, "lsjson", "-R", "--files-only", "--no-mimetype", onServer(folder))
	if err != nil {
		return nil, err
	}
	files, err := r.files(folder, res)
	for _, f := range files {
		found[f.Name] = f
	}
	return found, err
}

// files returns the result of lsjson.
func (r *Remote) files(folder string, res *output) (files []File, err error) {
	if res.failed {
		return nil, r.failure(folder, res)
	}

	for line := range bytes.Lines(res.out) { // each file has one, between those of the brackets
		if line[0] != '{' {
			continue
		}
		var f struct {
			Path    string
			Size    int64
			ModTime time.Time
		}
		if err := json.Unmarshal(bytes.TrimRight(line, ",\n"), &f); err != nil {
			return nil, fmt.Errorf("the listing of %q: %w", folder, err)
		}
		if r.server.Kind == "s3" { // only its listings have fractions
			f.ModTime = f.ModTime.Truncate(time.Second)
		}
		files = append(files, File{f.Path, f.Size, fmt.Sprint(f.Size, " ", f.ModTime.UnixNano())})
	}
	slices.SortFunc(files, func(a, b File) int { return strings.Compare(a.Name, b.Name) })
	return files, nil
}

// Folders returns the names of the folders in a folder.
func (r *Remote) Folders(folder string) ([]string, error) {
	res, err := r.run(nil, "lsf", "--dirs-only", "--dir-slash=false", onServer(folder))
	if err == nil && res.failed {
		err = r.failure(folder, res)
	}
	if err != nil {
		return nil, err
	}
	return strings.FieldsFunc(string(res.out), func(r rune) bool { return r == '\n' }), nil
}

// Download copies files of the server into a folder of wakefs, which must exist.
func (r *Remote) Download(folder string, names []string, to string) (Failures, error) {
	return r.runEach(folder, names, "Copied", "copy", "--no-check-dest", onServer(folder), to)
}

// Upload copies files from a folder of wakefs to the server, where they are seen while they grow.
func (r *Remote) Upload(from string, names []string, folder string) (Failures, error) {
	return r.runEach(folder, names, "Copied", "copy", "--no-check-dest", from, onServer(folder))
}

// Move renames files into another folder. S3 has no rename, and copies and deletes them. A file
// whose new name is taken stays where it is, unless replace is set.
//
// A file that an importer takes at once may be reported as failed, so only its absence from the
// first folder tells that it has moved.
func (r *Remote) Move(folder string, names []string, to string, replace bool) (Failures, error) {
	ifTaken := "--ignore-existing"
	if replace {
		ifTaken = "--ignore-times"
	}
	return r.runEach(folder, names, "Moved",
		"move", ifTaken, "--server-side-across-configs", onServer(folder), secondName+":"+to)
}

// Delete removes files.
func (r *Remote) Delete(folder string, names []string) (Failures, error) {
	return r.runEach(folder, names, "Deleted", "delete", onServer(folder))
}

// RemoveAll removes a folder with everything in it. It returns nil if the folder is missing.
func (r *Remote) RemoveAll(folder string) error {
	if top := strings.Trim(path.Clean(folder), "/"); top == "" || top == "." {
		return errors.New("RemoveAll needs a folder below the top of the server")
	}

	res, err := r.run(nil, "purge", onServer(folder))
	if err == nil && res.failed {
		err = r.failure(folder, res)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}
