package wrap

import (
	"path"
	"regexp"
	"slices"
	"strings"
)

// This file recognizes the data files whose names a script has only in part. An ending alone, or a
// word that happens to be a file's stem, is too little: what comes along may get published.

const (
	// besideScript precedes a name that is not below some other folder, as in "$2/page-$n.png".
	besideScript = `(?:[\s"'\x60(=<>]|(?:\.|(?i:here|bin|base|root|script_?dir|dirname))[}"]*/)`
	// computedPart is a variable, a verb of a format, or an expression between two strings.
	computedPart = `(?:[$#]?\{[^{}\n]*\}|\$\([^()\n]*\)|\$\w+|%\d*[A-Za-z]|["']\s*[+.][^\n;]*?[+.]\s*["'])`
)

// computedName captures the literal beginning and ending of a name such as sales-{year}.xlsx.
var computedName = regexp.MustCompile(besideScript + `(\pL[\pL\pN_.-]+)"?(?:[_.-]?` + computedPart + `)+"?([\w-]*\.\w+)`)

// addedEndings are those that libraries such as dbm and numpy add to the name that they are given.
var addedEndings = strings.Fields(".db .dat .dir .pag .bak .npy .npz .mat")

// computedGlobs returns a glob for each computed name in a text.
func computedGlobs(text string) (globs []string) {
	for _, match := range computedName.FindAllStringSubmatch(text, -1) {
		addOnce(&globs, match[1]+"*"+match[2])
	}
	return globs
}

// computes reports whether the text seems to compute the name of a file beside it.
func (m *mentions) computes(name string) bool {
	if matchesAny(m.computed, name) {
		return true
	}

	ending := path.Ext(name)
	stem := strings.TrimSuffix(name, ending)
	hasEnding := slices.Contains(addedEndings, ending) || m.hasString(ending)
	return hasEnding && m.hasString(stem)
}

// hasString reports whether a word is a whole string, or the last name of a path in one.
func (m *mentions) hasString(word string) bool {
	forms := []string{`"` + word + `"`, `'` + word + `'`, `/` + word + `"`, `/` + word + `'`}
	return word != "" && slices.ContainsFunc(forms, func(form string) bool { return strings.Contains(m.text, form) })
}

func matchesAny(globs []string, name string) bool {
	return slices.ContainsFunc(globs, func(glob string) bool {
		matched, _ := path.Match(glob, name) // the patterns that find globs admit only valid ones
		return matched
	})
}
