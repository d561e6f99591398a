package wake

import (
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// A sender chooses the names of a file and of its subfolders. This file keeps them from becoming
// options, or syntax in a longer argument.

// checkOptions returns an error if the file's name would make an argument an option, or the @FILE
// from which many programs read options.
func (r *jobRun) checkOptions() error {
	for i, word := range r.Command {
		arg := r.spell(word)
		isOption := strings.HasPrefix(arg, "-") && !slices.Contains(r.Command[:i], "--")
		if strings.HasPrefix(word, "{") && (isOption || strings.HasPrefix(arg, "@")) {
			return fmt.Errorf("%s would be %q, which %s could take for an option; rename the file, "+
				"or join the argument to its option, as in --label=%[1]s", word, arg, r.Command[0])
		}
	}
	return nil
}

// checkNames returns an error if a name could change the meaning of an argument, or of a URL in a
// variable.
func (r *jobRun) checkNames() error {
	words := slices.Clone(r.Command[1:])
	for _, variable := range r.Env {
		if strings.Contains(variable, "://") {
			words = append(words, variable)
		}
	}

	for _, word := range words {
		for _, at := range jobPlaceholder.FindAllStringIndex(word, -1) {
			placeholder := word[at[0]:at[1]]
			name := r.sendersPart(placeholder)
			if i := indexOfSyntax(name, word[:at[0]], placeholder, word[at[1]:]); i >= 0 {
				c, _ := utf8.DecodeRuneInString(name[i:])
				return fmt.Errorf("the name %q has %q, which could mean something in %q; rename the file, "+
					"or pass %s as an argument of its own to a script that quotes it", name, c, word, placeholder)
			}
		}
	}
	return nil
}

// sendersPart returns the part of a placeholder's value that lies below the job's own folders.
func (r *jobRun) sendersPart(placeholder string) string {
	below := func(folder string) string {
		return strings.TrimPrefix(strings.TrimPrefix(r.fill(placeholder), path.Clean(folder)), "/")
	}

	switch placeholder {
	case "{name}", "{stem}":
		return r.fill(placeholder)
	case "{file}", "{dir}":
		return below(r.home())
	case "{out}":
		return below(r.Out)
	}
	return ""
}

// These describe an argument as the user has written it. An option's name may precede its value.
const (
	optionName = `^(?:--?[\w.-]+=|-[A-Za-z]|@)?`
	nameText   = `(?:[\pL\pM\pN._-]|\{\w+\})`
)

var (
	// plainValue is one name or one path, such as {stem}.pdf or --in={file}.
	plainValue = regexp.MustCompile(optionName + `(?:` + nameText + `+|(?:\.{0,2}/|\{\w+\})(?:/|` + nameText + `)*)$`)
	// pathValue begins as a path, and captures what follows, as in {out}/{stem}-%03d.png.
	pathValue = regexp.MustCompile(optionName + `(?:\{(?:out|dir)\}/(.*)|\{(?:file|out|dir)\}(\S*))$`)
)

// indexOfSyntax returns the index of a character of name that could mean something at the place of
// a placeholder, or -1.
func indexOfSyntax(name, before, placeholder, after string) int {
	word := before + placeholder + after
	if plainValue.MatchString(word) {
		return -1
	}
	if found := pathValue.FindStringSubmatch(word); found != nil { // only its own signs count
		text := jobPlaceholder.ReplaceAllString(found[1]+found[2], "")
		return strings.IndexFunc(name, func(c rune) bool { return isSign(c, " ()") && strings.ContainsRune(text, c) })
	}

	wordStart := strings.LastIndexFunc(before, unicode.IsSpace) + 1
	isQuoted := strings.Count(before, `"`)%2 == 1 || strings.Count(before, "'")%2 == 1
	hasWords := strings.ContainsFunc(word, unicode.IsSpace) && !isQuoted
	beginsWord := wordStart == len(before) && (placeholder == "{name}" || placeholder == "{stem}")

	harmless := " ()"
	switch {
	case hasWords && beginsWord && strings.HasPrefix(name, "-"):
		return 0
	case hasWords:
		harmless = ""
	case urlPath.MatchString(before):
		harmless += ",'"
	}
	return strings.IndexFunc(name, func(c rune) bool { return isSign(c, harmless) })
}

// urlPath matches the beginning of an argument that is a URL, up to a place in its path.
var urlPath = regexp.MustCompile(`^(?:[\w.-]+=)?[a-z][a-z0-9+]*://[^/\s]+/[^?#\s]*$`)

// isSign reports whether a character is none that all programs take for a part of a path, and is
// not among the harmless ones either.
func isSign(c rune, harmless string) bool {
	if c >= utf8.RuneSelf {
		return unicode.IsControl(c) || unicode.In(c, unicode.Zl, unicode.Zp)
	}
	return !unicode.IsLetter(c) && !unicode.IsDigit(c) && !strings.ContainsRune("._-/"+harmless, c)
}
