package script

import (
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/bmatcuk/doublestar/v4"
)

// In a rule with ready, a glob that ends in a slash selects folders. Such a folder arrives when
// nothing below it has changed for the time of //wake:settle.

func isFolderGlob(glob string) bool { return strings.HasSuffix(glob, "/") && glob != "/" }

// FilesOf returns the glob for the files whose changes a glob of a rule is about. That is the same
// glob, unless it selects folders.
func FilesOf(glob string) string {
	if isFolderGlob(glob) {
		return glob + "**/*"
	}
	return glob
}

// SelectsFolders reports whether one of the rule's globs does.
func (r *Rule) SelectsFolders() bool { return slices.ContainsFunc(r.Globs, isFolderGlob) }

// FolderOf returns the folder that arrives for a change to a file, or "". It is the outermost that
// a rule selects, unless that rule excludes the file other than as a temporary one.
func (s *Spec) FolderOf(file string) string {
	for end := 1; end < len(file); end++ {
		selects := func(r Rule) bool { return r.selectsFolder(file[:end]) && !r.excludesByName(file) }
		if file[end] == '/' && slices.ContainsFunc(s.Rules, selects) {
			return file[:end]
		}
	}
	return ""
}

// SelectsFolder reports whether a rule selects the folder at a path.
func (s *Spec) SelectsFolder(p string) bool {
	return slices.ContainsFunc(s.Rules, func(r Rule) bool { return r.selectsFolder(p) })
}

// NamesFolder reports whether a rule selects the folder at a path by a glob without wildcards,
// other than a ** that stands for no folder. Such a name is used for one delivery after the other.
func (s *Spec) NamesFolder(p string) bool {
	unquoted := regexp.MustCompile(`\\.`)
	names := func(glob string) bool {
		glob = strings.ReplaceAll(glob, "/**/", "/")
		isLiteral := !strings.ContainsAny(unquoted.ReplaceAllString(glob, ""), "*?[")
		return isFolderGlob(glob) && isLiteral && doublestar.MatchUnvalidated(glob, p+"/")
	}
	return slices.ContainsFunc(s.Rules, func(r Rule) bool { return slices.ContainsFunc(r.Globs, names) })
}

func (r *Rule) selectsFolder(folder string) bool {
	matches := func(glob string) bool { return isFolderGlob(glob) && doublestar.MatchUnvalidated(glob, folder+"/") }
	return slices.ContainsFunc(r.Globs, matches) && !r.excludesByName(folder)
}

func (r *Rule) excludesByName(p string) bool {
	return slices.ContainsFunc(r.Exclude, func(glob string) bool {
		return glob != Temporary && doublestar.MatchUnvalidated(glob, p)
	})
}

// folderGlob adds a glob that ends in a slash to a rule with ready.
func (d *directives) folderGlob(rule *Rule, a word) {
	switch glob := a.text; {
	case !doublestar.ValidatePattern(glob):
		d.errorf(a.pos, "malformed glob %q", glob)
	case path.Base(glob) == "**":
		d.errorf(a.pos, "%q does not say which of the folders is a delivery; write %q for each folder in that one, or %q for each file",
			glob, strings.TrimSuffix(glob, "*/")+"/", strings.TrimSuffix(glob, "/"))
	case Within(path.Clean(glob), scriptDir):
		d.errorf(a.pos, "glob %q matches nothing: changes in %s never wake a function", glob, scriptDir)
	case len(rule.Events) > 1:
		d.errorf(a.pos, "%q selects folders, which have only the event ready; give the other events a rule of their own, with %q",
			glob, glob+"**")
	default:
		rule.Globs = append(rule.Globs, glob)
	}
}

// checkFolderRules rejects the rules for folders that the other directives do not suit.
func (d *directives) checkFolderRules() {
	for i, rule := range d.spec.Rules {
		at := slices.IndexFunc(rule.Globs, isFolderGlob)
		switch {
		case at < 0:
		case d.spec.Settle == 0:
			d.errorf(d.rules[i], "%q selects folders: say how long one must be quiet, as in %ssettle 10m, "+
				"or write %q for each file in that folder", rule.Globs[at], prefix, rule.Globs[at]+"**")
		case len(d.spec.Needs) > 0:
			d.errorf(d.rules[i], "%q selects folders, which do not go with %sneeds; to wait for a marker, "+
				"match that file and write %[2]sneeds .", rule.Globs[at], prefix)
		}
	}
}
