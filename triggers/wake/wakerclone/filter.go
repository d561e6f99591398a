package wakerclone

import (
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/bmatcuk/doublestar/v4"

	"github.com/wakefs/wakefs/triggers/internal/filenames"
)

// Aside is a folder at the top of a source, into which files are renamed before they are deleted.
// A filter for moving treats a file in it as if it were still in its place.
const Aside = ".wakefs-moving.part"

// serverFolders are the recycle bins, snapshots and other folders that are not a user's.
var serverFolders = []string{
	".recycle", "#recycle", "@recycle", "$recycle.bin", "recycler",
	".trash", ".trash-*", ".trashes", "network trash folder",
	".snapshot", ".snapshots", "~snapshot", "#snapshot", "@recently-snapshot", "@gmt-*", ".zfs",
	"@eadir", "lost+found", "system volume information", ".wakefs-*.part",
}

// A Filter chooses files by their names, whatever their case. It is immutable.
type Filter struct {
	match, skip []string // in lower case; one that begins with a slash holds only at the top
	moving      bool
}

// NewFilter returns a filter for the files below a folder. Match and skip have globs with commas
// between them, each for a name or for the end of a path, which may include the folder. The filter
// takes the files that match, or all if match is empty. It leaves out:
//
//   - the files and folders in skip, and the recycle bins and snapshots of servers;
//   - temporary files, unless a glob in match names them, as *.tmp does;
//   - if moving is set, SFTP's symbolic links and the hidden folders; also the hidden files at the
//     top, unless a glob in match begins with a dot.
//
// It returns an error for a glob that cannot have the effect that was meant.
func NewFilter(folder, match, skip string, moving bool) (*Filter, error) {
	f := &Filter{splitPatterns(strings.ToLower(match)), splitPatterns(strings.ToLower(skip)), moving}
	for _, pattern := range f.skip {
		if flaw := flawOf(pattern); flaw != "" {
			return nil, fmt.Errorf("%q in Skip %s", pattern, flaw)
		}
	}

	for _, pattern := range f.match {
		if flaw := flawOf(pattern); flaw != "" {
			return nil, fmt.Errorf("%q in Match %s", pattern, flaw)
		}
		if slices.Contains(f.skip, pattern) || !f.enters(path.Dir(pattern)) {
			return nil, fmt.Errorf("%q in Match names only what is left out, by Skip or as a hidden folder; "+
				"name such a folder in From", pattern)
		}
	}

	folder = strings.ToLower(path.Clean("/" + folder))
	f.match = append(f.match, withoutFolder(f.match, folder)...)
	f.skip = slices.Concat(f.skip, withoutFolder(f.skip, folder), withoutWildcard(f.skip))
	return f, nil
}

// withoutFolder returns the rest of each glob that begins with the end of a folder's path, or with
// a longer path to it. The server's names are relative to that folder.
func withoutFolder(patterns []string, folder string) (rests []string) {
	for _, pattern := range patterns {
		names := strings.Split(strings.TrimPrefix(pattern, "**/"), "/")
		for i := 1; i < len(names); i++ {
			head := "/" + path.Join(names[:i]...)
			if strings.HasSuffix(folder, head) || strings.HasSuffix(head, folder) {
				rests = append(rests, "/"+path.Join(names[i:]...))
			}
		}
	}
	return rests
}

// withoutWildcard returns /keep for */keep, since the asterisk may be meant for the folder itself.
// It leaves */*.csv to the subfolders.
func withoutWildcard(patterns []string) (rests []string) {
	for _, pattern := range patterns {
		if rest, ok := strings.CutPrefix(pattern, "*/"); ok && !strings.HasPrefix(rest, "*") {
			rests = append(rests, "/"+rest)
		}
	}
	return rests
}

var (
	listItem       = regexp.MustCompile(`(\{[^}]*\}|[^,])+`)
	otherSeparator = regexp.MustCompile(`[;|]|\.\w+ +\*`)
	windowsPath    = regexp.MustCompile(`\\[\pL\d]`)
)

// splitPatterns splits a list at the commas outside braces.
func splitPatterns(list string) (patterns []string) {
	for _, item := range listItem.FindAllString(list, -1) {
		if pattern := strings.TrimSpace(item); pattern != "" {
			patterns = append(patterns, pattern)
		}
	}
	return patterns
}

// flawOf returns what is wrong with a glob, or "".
func flawOf(pattern string) string {
	switch {
	case !doublestar.ValidatePattern(pattern):
		return "is no valid glob; close its brackets"
	case otherSeparator.MatchString(pattern):
		return "looks like a list; put commas between its names"
	case strings.HasPrefix(pattern, "!"):
		return `begins with "!", which negates nothing; use Match to take files, and Skip to leave them`
	case path.Clean("/"+pattern) != "/"+pattern || windowsPath.MatchString(pattern):
		return "can match nothing; write it as NAME or FOLDER/NAME"
	}
	return ""
}

// Takes reports whether the filter takes a file that Scan has returned.
func (f *Filter) Takes(name string) bool {
	name = f.inPlace(name)
	if f.skips(name) {
		return false
	}

	patterns := []string{"*"}
	if len(f.match) > 0 {
		patterns = f.match
	}
	isHidden := f.moving && strings.HasPrefix(name, ".")
	return slices.ContainsFunc(patterns, func(pattern string) bool {
		glob := strings.TrimPrefix(pattern, "/")
		if !matches(pattern, name) || (isHidden && !strings.HasPrefix(glob, ".")) {
			return false
		}
		return !isTemporary(name) || isTemporary(glob)
	})
}

func isTemporary(name string) bool { return doublestar.MatchUnvalidated(filenames.Evident, "/"+name) }

func matches(pattern, name string) bool {
	glob, atTop := strings.CutPrefix(pattern, "/")
	if !atTop {
		glob = "**/" + glob
	}
	return doublestar.MatchUnvalidated(glob, strings.ToLower(name))
}

func (f *Filter) inPlace(name string) string {
	if f.moving {
		return strings.TrimPrefix(name, Aside+"/")
	}
	return name
}

// skips reports whether skip names a path, or a folder above it.
func (f *Filter) skips(name string) bool { return isBelowAny(f.skip, name) }

func (f *Filter) enters(dir string) bool { return !isBelowAny(f.skippedFolders(), dir) }

func isBelowAny(patterns []string, name string) bool {
	for ; name != "." && name != "/"; name = path.Dir(name) {
		if slices.ContainsFunc(patterns, func(pattern string) bool { return matches(pattern, name) }) {
			return true
		}
	}
	return false
}

func (f *Filter) skippedFolders() []string {
	patterns := slices.Concat(serverFolders, f.skip)
	if f.moving {
		patterns = append(patterns, ".*")
	}
	return patterns
}

func (f *Filter) withoutSkippedFolders(files []File) []File {
	entered := map[string]bool{}
	return slices.DeleteFunc(files, func(file File) bool {
		dir := path.Dir(f.inPlace(file.Name))
		if _, ok := entered[dir]; !ok {
			entered[dir] = f.enters(dir)
		}
		return !entered[dir]
	})
}

// flags keeps rclone out of the skipped folders, as far as it reads their globs in the same way.
func (f *Filter) flags() []string {
	flags := []string{"--ignore-case"}
	if f.moving {
		flags = append(flags, "--sftp-skip-links", "--filter", "+ /"+Aside+"/**")
	}
	plain := slices.DeleteFunc(f.skippedFolders(), func(pattern string) bool {
		return strings.ContainsAny(pattern, `{}[]\`) || strings.Contains(pattern, "**") || path.IsAbs(pattern)
	})
	return append(flags, "--filter", "- "+anyFolder(plain))
}
