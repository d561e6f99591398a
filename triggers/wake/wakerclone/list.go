package wakerclone

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strings"
	"time"
)

// With these messages rclone leaves an entry out of a listing, and still succeeds.
const (
	droppedText = "Ignoring item with bad status" // WebDAV, at the level DEBUG
	linkText    = "Can't follow symlink"          // a folder of the node
)

var errLink = errors.New("it is a symbolic link, which is not followed")

func (r *Remote) listCommand(folder string) []string {
	return []string{"lsjson", "-R", "--files-only", "--no-mimetype", r.at(folder)}
}

// List returns the files below a folder, sorted by name. It does not enter the folders whose names
// match a glob in skip. It fails if it cannot enter another, unlike Scan.
func (r *Remote) List(folder string, skip ...string) ([]File, error) {
	args := r.listCommand(folder)
	if patterns := splitPatterns(strings.Join(skip, ",")); len(patterns) > 0 {
		args = append(args, "--exclude", anyFolder(patterns))
	}

	res, err := r.run(args...)
	if err != nil {
		return nil, err
	}
	if res.failed {
		return nil, r.failure(folder, res)
	}
	return r.files(folder, res)
}

// anyFolder returns one rule for several folders, since each costs half as much as the listing.
func anyFolder(patterns []string) string { return "{" + strings.Join(patterns, ",") + "}/**" }

// Scan returns the files below a folder, sorted by name, and the paths that it could not read. It
// leaves out the folders that the filter does. Ask [Filter.Takes] about each file.
func (r *Remote) Scan(folder string, filter *Filter) ([]File, Failures, error) {
	args := append(r.listCommand(folder), filter.flags()...)
	if r.server.Kind == "webdav" {
		args = append(args, "--log-level", "DEBUG")
	}
	res, err := r.run(args...)
	if err != nil {
		return nil, nil, err
	}

	unread, err := r.unreadPaths(folder, res)
	if err != nil {
		return nil, nil, err
	}
	for name, reason := range unread {
		if filter.skips(name) || errors.Is(reason, fs.ErrNotExist) { // it has just been removed
			delete(unread, name)
		}
	}

	r.reached = true
	files, err := r.files(folder, res)
	return filter.withoutSkippedFolders(files), unread, err
}

// unreadPaths returns what a listing lacks, or an error if it has failed as a whole.
func (r *Remote) unreadPaths(folder string, res *output) (Failures, error) {
	unread := Failures{}
	explained := false
	for _, entry := range res.log {
		switch {
		case !fs.ValidPath(entry.Object):
		case strings.HasPrefix(entry.Msg, linkText):
			unread[entry.Object] = errLink
		case strings.HasPrefix(entry.Msg, droppedText):
			unread[entry.Object] = errors.New("the server lists it with the status" + entry.Msg[len(droppedText):])
		case entry.isError() && !strings.HasSuffix(entry.ObjectType, ".Fs"):
			reason, err := r.reasonForPath(folder, entry)
			if err != nil {
				return nil, err
			}
			unread[entry.Object] = reason
			explained = true
		}
	}

	hasEnded := res.mentions("Failed to lsjson") // its last words, unless it has crashed
	if res.failed && !(explained && hasEnded) {
		return nil, r.failure(folder, res)
	}
	return unread, nil
}

// Lookup returns those of the named files that exist, by name, and the names for which it cannot
// tell. The server resolves each name, so a file is found even if it is listed under another.
func (r *Remote) Lookup(folder string, names []string) (map[string]File, Failures, error) {
	res, failed, err := r.runOn(folder, names, r.listCommand(folder)...)
	if err != nil {
		return nil, nil, err
	}
	files, err := r.files(folder, res)
	if err != nil {
		return nil, nil, err
	}

	found := map[string]File{}
	for _, f := range files {
		found[f.Name] = f
		delete(failed, f.Name)
	}
	for _, name := range names {
		if failed[name] != ErrPassedOver {
			continue
		}
		delete(failed, name)
		if !res.listed {
			continue
		}

		// The server has been reached, so this uses no listing.
		one, unknown, err := r.Lookup(folder, []string{name})
		if err != nil {
			return nil, nil, err
		}
		maps.Copy(found, one)
		maps.Copy(failed, unknown)
	}
	return found, failed, nil
}

// Stat is like Lookup, but fails if it cannot tell whether a file with a valid name exists.
func (r *Remote) Stat(folder string, names []string) (map[string]File, error) {
	found, unknown, err := r.Lookup(folder, names)
	for _, name := range names {
		if unknown[name] != nil && r.server.CheckName(name) == nil {
			return nil, unknown[name]
		}
	}
	return found, err
}

// files returns the result of lsjson.
func (r *Remote) files(folder string, res *output) (files []File, err error) {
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
	res, err := r.run("lsf", "--dirs-only", "--dir-slash=false", r.at(folder))
	if err != nil {
		return nil, err
	}
	if res.failed {
		return nil, r.failure(folder, res)
	}
	return strings.FieldsFunc(string(res.out), func(r rune) bool { return r == '\n' }), nil
}
