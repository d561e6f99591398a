package wrap

import (
	"maps"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/triggers/script"
)

var (
	shellScript  = regexp.MustCompile(`^#!.*\b` + shells + `\b`)
	shellCommand = regexp.MustCompile("(?m)(?:^|[|;&(`{!=]|:-|\\b(?:if|then|else|do|while|exec|source)\\s|(?:^|\\s)\\.\\s)" +
		`\s*(?:\w+=[^\s(\x60]*[ \t]+)*["']?([\w/][\w./+-]*)`)
	// shellVariable matches the places where a variable stands as a program could.
	shellVariable = regexp.MustCompile(`\$\{[#!]?\w+|\(\([^()]*\)\)|\b\w+\+?(=)`)
	launched      = regexp.MustCompile(`\b(?:` + launchers + `|parallel) .*`)
	startsOthers  = regexp.MustCompile(`\b(?:subprocess|child_process|system2?|popen)\b`)
	quotedWord    = regexp.MustCompile("[(\\[=]\\s*f?[\"'`]([\\w/][\\w./+-]*)[\"'` ]")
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
		text = shellVariable.ReplaceAllString(text, "_$1")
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
	b.declareCalled()
	return nil
}

// basicPrograms are those of coreutils and the like, which every node is taken to have. A node need
// not allow each of them.
var basicPrograms = strings.Fields(`awk b2sum base32 base64 basename bash cat chgrp chmod chown cksum cmp comm cp csplit
	cut date dd df diff dir dirname du echo egrep env expand expr false fgrep find flock fmt fold getopt grep gunzip gzip head
	hostname id install ionice join kill link ln ls md5sum mkdir mkfifo mktemp mv nice nl nohup nproc numfmt od paste printenv
	printf pwd readlink realpath rev rm rmdir sed seq setsid sh sha1sum sha256sum sha512sum shuf sleep sort split stat stdbuf
	sum sync tac tail tar tee test time timeout touch tr true truncate uname uniq unlink wc which whoami xargs yes zcat`)

// keywords begin lines of the Python and awk within shell scripts. They happen to be programs too.
var keywords = strings.Fields("import from open print")

// declareCalled declares the programs that were found, so that only nodes with them take calls. In
// a pipe, a missing one would leave an empty result.
func (b *builder) declareCalled() {
	skipped := slices.Concat(basicPrograms, keywords, b.Command[:1])
	for _, word := range slices.Sorted(maps.Keys(b.env.files)) {
		name, file := path.Base(word), b.env.files[word]
		if slices.Contains(skipped, name) || script.CheckProgramName(name) != nil || !isPrintable(file) {
			continue
		}
		skipped = append(skipped, name)

		if target, err := filepath.EvalSymlinks(file); err != nil || !isShown(target) || !isDefault(name, file) {
			name += "=" + file
		}
		b.called = append(b.called, name)
	}
}
