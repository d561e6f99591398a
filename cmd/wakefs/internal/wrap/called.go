package wrap

import (
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
)

var (
	shellScript  = regexp.MustCompile(`^#!.*\b` + shells + `\b`)
	shellCommand = regexp.MustCompile("(?m)(?:^|[|;&(`{!=]|:-|\\b(?:if|then|else|do|while|exec|source)\\s|(?:^|\\s)\\.\\s)" +
		`\s*(?:\w+=\S*[ \t]+)*["']?([\w/][\w./+-]*)`)
	launched     = regexp.MustCompile(`\b(?:` + launchers + `|parallel) .*`)
	startsOthers = regexp.MustCompile(`\b(?:subprocess|child_process|system2?|popen)\b`)
	quotedWord   = regexp.MustCompile("[(\\[=]\\s*f?[\"'`]([\\w/][\\w./+-]*)[\"'` ]")
)

// isShell reports whether a file is a shell script.
func isShell(name, text string) bool {
	return shellScript.MatchString(text) || byExtension[path.Ext(name)] == "bash"
}

// calledBy returns the words of a text that may be programs which it starts.
func calledBy(text string, inShell bool) (words []string) {
	text = commentLine.ReplaceAllString(text, "")
	pattern := quotedWord
	switch {
	case inShell:
		pattern = shellCommand
		words = strings.Fields(strings.Join(launched.FindAllString(text, -1), " "))
	case !startsOthers.MatchString(text):
		return nil
	}

	for _, match := range pattern.FindAllStringSubmatch(text, -1) {
		words = append(words, match[1])
	}
	return words
}

// addCalled adds the installations of the programs that the command starts in turn, such as those
// of pyenv or in ~/bin.
func (b *builder) addCalled() error {
	var words []string
	if is(launchers, b.Command[0]) {
		words = slices.Clone(b.Command[1:])
	}
	code := inlineCode(b.Command)
	for _, i := range slices.Sorted(maps.Keys(code)) {
		words = append(words, calledBy(b.Command[i], code[i].programs == shells)...)
	}
	if _, file, ok := strings.Cut(b.program, "="); ok && shellScript.MatchString(headOf(file)) {
		words = append(words, calledBy(headOf(file), true)...)
	}

	for _, name := range slices.Sorted(maps.Keys(b.Files)) {
		text := b.Files[name]
		isArgument := slices.Contains(b.Command, name) || slices.Contains(b.Command, "./"+name)
		if isCode(name, text) {
			words = append(words, calledBy(text, isShell(name, text))...)
		}
		mayBeStarted := b.modes[name]&0o100 != 0 && (!isArgument || is(launchers, b.Command[0]))
		if mayBeStarted {
			if err := b.env.useInterpreter(name, text); err != nil {
				return err
			}
		}
	}

	for _, word := range words {
		if strings.Contains(word, "/") && !(path.IsAbs(word) && isInstalled(word)) {
			continue
		}
		if venv, activates := strings.CutSuffix(word, "/bin/activate"); activates {
			word = venv + "/bin/python"
		}
		if _, err := b.env.use(word); err != nil {
			b.warn("%v", err) // the word may be no command at all
		}
	}
	return nil
}
