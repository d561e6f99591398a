package wrap

import (
	"maps"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/triggers/command/terminal"
)

const (
	// starters are the functions that start a program, in several languages.
	starters  = `system2?|popen\d?|(?:exec|execFile|spawn)Sync|spawn|shell_exec|passthru|proc_open|readpipe|capture[23]e?|os\.execute`
	anyString = `(?:"((?:\\.|[^"\\\n])*)"|'([^'\n]*)'|\x60([^\x60]*)\x60)`
)

var (
	shellShebang = regexp.MustCompile(`^#!.*\b` + shells + `\b`)
	startsOthers = regexp.MustCompile(`\b(?:subprocess|child_process|Open3|getline|` + starters + `)\b`)
	quotedWord   = regexp.MustCompile("[(\\[=]\\s*f?[\"'`]([\\w/][\\w./+-]*)[\"'` ]")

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
	return shellShebang.MatchString(text) || byExtension[path.Ext(name)] == "bash"
}

// calledBy returns the words of a text that may be programs which it starts.
func calledBy(text string, inShell, hasBackticks bool) (words []string) {
	if inShell {
		s := parseShell(text, "")
		words, text = s.programs, strings.Join(s.words, "\n") // these have its code in other languages
	}
	if startsOthers.MatchString(text) {
		words = append(words, captured(quotedWord, text)...)
	}

	var lines []string
	if hasBackticks {
		lines = captured(backticks, text)
	}
	for _, pattern := range shellLines {
		lines = append(lines, captured(pattern, text)...)
	}
	for _, line := range lines {
		words = append(words, parseShell(line, "").programs...)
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
// of pyenv or in ~/bin. The programs themselves need no grant, since the command may start any.
func (b *builder) addCalled() error {
	words := startedBy(b.Command)[1:]
	code := inlineCode(b.Command)
	for _, i := range slices.Sorted(maps.Keys(code)) {
		words = append(words, calledBy(b.Command[i], code[i].programs == shells, runsBackticks.MatchString(code[i].programs))...)
	}
	if _, file, ok := strings.Cut(b.program, "="); ok && shellShebang.MatchString(headOf(file)) {
		words = append(words, calledBy(headOf(file), true, false)...)
	}

	texts := b.texts()
	for _, name := range slices.Sorted(maps.Keys(texts)) {
		text := texts[name]
		isArgument := slices.Contains(b.Command, name) || slices.Contains(b.Command, "./"+name)
		if isCode(name, text) || terminal.IsCode(name) {
			hasBackticks := runsBackticks.MatchString(path.Ext(name)) || runsBackticks.MatchString(text)
			words = append(words, calledBy(withoutComments(name, text), isShell(name, text), hasBackticks)...)
		}
		info, err := os.Stat(b.origins[name])
		mayBeStarted := err == nil && info.Mode()&0o100 != 0 && (!isArgument || is(launchers, b.Command[0]))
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
