package script

import (
	"go/scanner"
	"go/token"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/bmatcuk/doublestar/v4"
)

// Companions says which files a script needs beside it, other than Go files.
type Companions struct {
	Params   bool     // it declares parameters, so its ParamsFile counts
	Compiled bool     // its BuildFile counts, and its libraries do not
	Globs    []string // the valid arguments of //wake:files
}

// CompanionsOf scans a script for its Companions. It does not need the script to be valid.
func CompanionsOf(src []byte) (c Companions) {
	var s scanner.Scanner
	s.Init(token.NewFileSet().AddFile("", -1, len(src)), src, nil, scanner.ScanComments)
	for {
		_, tok, text := s.Scan()
		if tok == token.EOF {
			return c
		}
		if tok != token.COMMENT {
			continue
		}
		parts, _ := pathWords(token.NoPos, strings.TrimRight(text, "\r")) // Parse reports an open quote
		c.Params = c.Params || parts[0].text == paramDirective
		c.Compiled = c.Compiled || parts[0].text == compiledDirective
		for _, a := range parts[1:] {
			if parts[0].text == prefix+"files" && isFilesGlob(a.text) {
				c.Globs = append(c.Globs, a.text)
			}
		}
	}
}

func isFilesGlob(glob string) bool {
	return fs.ValidPath(glob) && glob != "." && doublestar.ValidatePattern(glob) && !strings.Contains(glob, "${")
}

// Declares reports whether one of the globs of //wake:files selects a file, given by its path
// relative to the script. They never select Go files, hidden files, or values and lock files.
func Declares(globs []string, name string) bool {
	reserved := slices.Contains([]string{".go", ".params", ".lock"}, path.Ext(name))
	hidden := strings.Contains("/"+name, "/.")
	return !reserved && !hidden &&
		slices.ContainsFunc(globs, func(glob string) bool { return doublestar.MatchUnvalidated(glob, name) })
}

// declaredFiles returns those of a script's files that the globs select.
func declaredFiles(globs []string, files map[string]string) map[string]string {
	if len(globs) == 0 {
		return nil
	}
	files = maps.Clone(files)
	maps.DeleteFunc(files, func(name, _ string) bool { return !Declares(globs, name) })
	return files
}

// ownFiles parses //wake:files GLOB….
func (d *directives) ownFiles(pos token.Pos, globs []word) {
	if len(globs) == 0 {
		d.errorf(pos, "usage: //wake:files GLOB…, as in //wake:files stats.py templates/**")
	}
	for _, a := range globs {
		selected := func(name string) bool { return Declares([]string{a.text}, name) }
		switch {
		case !isFilesGlob(a.text):
			d.errorf(a.pos, "%q is not a glob for files beside or below the script, without .. and parameters", a.text)
		case !slices.ContainsFunc(d.names, selected):
			d.errorf(a.pos, "%q matches no file beside %s.go (links, hidden files and *.go, *.params and *.lock do not count)",
				a.text, d.name)
		case d.once(a.pos, "files "+a.text):
			d.spec.Files = append(d.spec.Files, a.text)
		}
	}
}
