package wrap

import (
	"maps"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/terminal"
)

const (
	// starters are the functions that start a program, in several languages.
	starters  = `system2?|popen\d?|(?:exec|execFile|spawn)Sync|spawn|shell_exec|passthru|proc_open|readpipe|capture[23]e?|os\.execute`
	anyString = `(?:"((?:\\.|[^"\\\n])*)"|'([^'\n]*)'|\x60([^\x60]*)\x60)`
)

var (
	shellScript  = regexp.MustCompile(`^#!.*\b` + shells + `\b`)
	shellCommand = regexp.MustCompile("(?m)(?:^|[|;&(`{!=]|:-|\\b(?:if|then|else|do|while|exec|source)\\s|(?:^|\\s)\\.\\s)" +
		`\s*(?:\w+=[^\s(\x60]*[ \t]+)*["']?([\w/][\w./+-]*)`)
	// shellVariable matches the places where a variable stands as a program could.
	shellVariable = regexp.MustCompile(`\$\{[#!]?\w+|\(\([^()]*\)\)|\b\w+\+?(=)`)
	// wordValue captures the variable and the word in JQ=jq, and in JQ=${TOOL:-jq}.
	wordValue = regexp.MustCompile(`\b(\w+):?=["']?(?:\$\{\w+:?[-=]["']?)?([\w/][\w./+-]*)`)
	// startedVariable captures a variable that stands in place of a program.
	startedVariable = regexp.MustCompile(`(?m)(?:^|[|;&\x60]|\$\(|\b(?:if|then|else|do|while|exec)\s)\s*"?\$\{?(\w+)`)
	launched        = regexp.MustCompile(`\b(?:` + launchers + `|parallel) .*`)
	startsOthers    = regexp.MustCompile(`\b(?:subprocess|child_process|Open3|getline|` + starters + `)\b`)
	quotedWord      = regexp.MustCompile("[(\\[=]\\s*f?[\"'`]([\\w/][\\w./+-]*)[\"'` ]")

	// shellLines capture the strings that other languages give to a shell.
	shellLines = []*regexp.Regexp{
		regexp.MustCompile(`\b(?:` + starters + `|subprocess\.\w+|check_output|check_call|exec|pipe)[\s(]*(?:\w+\(|f)?` + anyString),
		regexp.MustCompile(`(?i)(?:cmd|command)\w*\s*(?:=|<-)\s*(?:\w+\(|f)?` + anyString),
		regexp.MustCompile(`(?:\bqx\s*|%x)(?:\((.*?)\)|\{(.*)\}|\[(.*)\]|[/!'"](.*)[/!'"])`),
		regexp.MustCompile(`["'](?:-\||\|-)(?::[^"']*)?["']\s*,\s*` + anyString), // Perl's open
		regexp.MustCompile(`\bopen\b[^"'\n]*["'](?:\s*\|(.*?)|(.*)\|\s*)["']`),   // without a mode
		regexp.MustCompile(`\bprintf?\b.*[^|]\|&?[\s(]*` + anyString),            // awk
		regexp.MustCompile(anyString + `[^|;{}\n]*\|&?\s*getline`),
	}
	backticks = regexp.MustCompile("`([^`]*)`")
	// runsBackticks matches the languages that run them, by interpreter, ending or first line.
	runsBackticks = regexp.MustCompile(`^(?:#!.*)?\b(?:perl|ruby|php)|^\.(?:pl|pm|rb|php)$`)
)

// isShell reports whether a file is a shell script.
func isShell(name, text string) bool {
	return shellScript.MatchString(text) || byExtension[path.Ext(name)] == "bash"
}

// calledBy returns the words of a text that may be programs which it starts.
func calledBy(text string, inShell, hasBackticks bool) (words []string) {
	text = commentLine.ReplaceAllString(text, "")
	switch {
	case inShell:
		words = calledByShell(text)
	case startsOthers.MatchString(text):
		words = captured(quotedWord, text)
	}

	var lines []string
	if hasBackticks {
		lines = captured(backticks, text)
	}
	for _, pattern := range shellLines {
		lines = append(lines, captured(pattern, text)...)
	}
	for _, line := range lines {
		words = append(words, calledByShell(line)...)
	}
	return words
}

func calledByShell(text string) []string {
	values := startedValues(text)
	text = shellVariable.ReplaceAllString(text, "_$1")
	words := strings.Fields(strings.Join(launched.FindAllString(text, -1), " "))
	return slices.Concat(words, captured(shellCommand, text), values, compressorsOf(text))
}

// startedValues returns the words that a script gives to the variables which it starts.
func startedValues(text string) (words []string) {
	started := captured(startedVariable, text)
	for _, match := range wordValue.FindAllStringSubmatch(text, -1) {
		if slices.Contains(started, match[1]) {
			words = append(words, match[2])
		}
	}
	return words
}

// captured returns what each match has captured. The pattern's groups must be alternatives.
func captured(pattern *regexp.Regexp, text string) (found []string) {
	for _, match := range pattern.FindAllStringSubmatch(text, -1) {
		found = append(found, strings.Join(match[1:], ""))
	}
	return found
}

// addCalled adds the installations of the programs that the command starts in turn, such as those
// of pyenv or in ~/bin.
func (b *builder) addCalled() error {
	var words []string
	if is(launchers, b.Command[0]) {
		words = slices.Clone(b.Command[1:])
	}
	words = append(words, compressorsOf(ShellLine(b.Command))...)
	code := inlineCode(b.Command)
	for _, i := range slices.Sorted(maps.Keys(code)) {
		words = append(words, calledBy(b.Command[i], code[i].programs == shells, runsBackticks.MatchString(code[i].programs))...)
	}
	if _, file, ok := strings.Cut(b.program, "="); ok && shellScript.MatchString(headOf(file)) {
		words = append(words, calledBy(headOf(file), true, false)...)
	}

	for _, name := range slices.Sorted(maps.Keys(b.Files)) {
		text := b.Files[name]
		isArgument := slices.Contains(b.Command, name) || slices.Contains(b.Command, "./"+name)
		if isCode(name, text) || terminal.IsCode(name) {
			hasBackticks := runsBackticks.MatchString(path.Ext(name)) || runsBackticks.MatchString(text)
			words = append(words, calledBy(text, isShell(name, text), hasBackticks)...)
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
