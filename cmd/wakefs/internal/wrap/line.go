package wrap

import (
	"fmt"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"github.com/wakefs/wakefs/triggers/script"
)

// A UsageError reports options or a command line that cannot work.
type UsageError struct{ text string }

func (e *UsageError) Error() string { return e.text }

func usagef(format string, args ...any) error { return &UsageError{fmt.Sprintf(format, args...)} }

var variableName = regexp.MustCompile(`^[A-Za-z_]\w*$`)

// checkOptions checks what the directives will not, and completes Stdout and Env.
func (b *builder) checkOptions() error {
	o := &b.o
	for _, word := range slices.Concat([]string{o.Match}, o.Read, o.Write, o.Servers, o.Budget) {
		if strings.ContainsFunc(word, unicode.IsControl) {
			return usagef("%q has a control character; remove it", word)
		}
	}
	for _, name := range o.Secrets {
		if !variableName.MatchString(name) {
			return usagef("--secret takes the name of a variable, such as API_TOKEN; " +
				"store its value with `wakefs secret add API_TOKEN`")
		}
	}

	for _, name := range o.WithoutEnv {
		if !variableName.MatchString(name) {
			return usagef("--without-env %s: need the name of a variable", ShellWord(name))
		}
	}
	if o.WithoutNetwork && len(o.Servers) > 0 {
		return usagef("--without-network does not go with --server; leave out one")
	}

	for i, variable := range o.Env {
		name, value, hasValue := strings.Cut(variable, "=")
		if !hasValue {
			value, hasValue = os.LookupEnv(name)
			b.modes[o.Name+".go"] = 0o600 // other users cannot read this variable either
		}
		if !hasValue || !variableName.MatchString(name) {
			return usagef("--env %s: need NAME=VALUE, or the name of a variable that is set here", ShellWord(variable))
		}
		o.Env[i] = name + "=" + value
	}
	return b.checkStdout()
}

// inResults returns the path that a relative name of a result stands for.
func inResults(name string) string {
	isPlaced := slices.ContainsFunc([]string{"/", "{out}", "{dir}", "{file}"}, func(start string) bool {
		return strings.HasPrefix(name, start)
	})
	if isPlaced {
		return name
	}
	return "{out}/" + name
}

func (b *builder) checkStdout() error {
	o := &b.o
	switch {
	case o.Stdout == "":
		return nil
	case path.IsAbs(o.Stdout) && !o.sees(o.Stdout):
		return usagef("--stdout %s is outside --out; write a path such as '{out}/{stem}.txt'", ShellWord(o.Stdout))
	}
	o.Stdout = inResults(o.Stdout)

	namesFile := slices.ContainsFunc(placeholdersIn(o.Stdout), func(p string) bool { return p != "{out}" && p != "{dir}" })
	if !namesFile && !o.isPerFolder() && !o.RunsOnce() {
		b.warn(`each file replaces %s; put {stem} into the name, or append with: -- sh -c 'COMMAND "$1" >> "$2"' sh {file} %[1]s`,
			ShellWord(o.Stdout))
	}
	return b.checkBraces(o.Stdout)
}

// sees reports whether a path is in one of the function's folders.
func (o *Options) sees(p string) bool {
	return withinAny(path.Clean(p), slices.Concat([]string{o.In, o.Out}, o.Read, o.Write))
}

func withinAny(p string, dirs []string) bool {
	return slices.ContainsFunc(dirs, func(dir string) bool { return script.Within(p, path.Clean(dir)) })
}

var (
	placeholders = []string{"{file}", "{dir}", "{name}", "{stem}", "{out}", due}
	braces       = regexp.MustCompile(`[$\\]?\{[A-Za-z_]\w*\}`) // as in package wake
	likelyTypo   = regexp.MustCompile(`(?i)^\{(?:in|src|dst|dest|ext|(?:input|file|out|dir|path|base|folder|stem|name)\w*)\}`)
	operator     = regexp.MustCompile(`^(?:\|\|?|&&|<|[12&]?>>?|2>&1)$|^(?:<|[12]?>>?) ?\{(?:out|file|dir)\}`)
	assignment   = regexp.MustCompile(`^\w+=`)
)

func placeholdersIn(word string) []string {
	return slices.DeleteFunc(braces.FindAllString(word, -1), func(p string) bool { return !slices.Contains(placeholders, p) })
}

const shellForm = `sh -c 'sort < "$1" | uniq > "$2"' sh {file} {out}/{name}`

// checkLine refuses what only a shell would understand, and what would make code of a file's name.
func (b *builder) checkLine() error {
	switch program := b.Command[0]; {
	case assignment.MatchString(program):
		return usagef("no shell reads the command; write --env %s before the --", ShellWord(program))
	case strings.Contains(program, " ") && !exists(program):
		return usagef("the command is one word, %s; leave out the quotes around it. For a pipeline, write:\n  -- %s",
			ShellWord(program), shellForm)
	case len(placeholdersIn(program)) > 0:
		return usagef("the command begins with %s; name the program first, as in: -- gzip -k {file}", ShellWord(program))
	}

	code := codeIn(b.Command, b.Image != nil) // an entry script may start the rest
	for i, word := range b.Command {
		found := placeholdersIn(word)
		switch {
		case code[i] != nil && len(found) > 0:
			form := code[i].safeForm
			if b.codeFirst {
				form = form[strings.IndexByte(form, '\''):]
			}
			return usagef("%s is inside the code %s, where a file's name could run as code. Pass it as an argument:\n"+
				"  -- %s\nIf these braces belong to the code, write \\%[1]s", found[0], ShellWord(word), form)
		case code[i] != nil:
			continue
		case operator.MatchString(word) && !isSeparator(b.Command, i):
			return usagef("no shell reads the command, so %s would be an argument. To keep what it prints, use "+
				"--stdout '{out}/{stem}.txt'. Or call a shell:\n  -- %s", ShellWord(word), shellForm)
		case word == "{}" && !is(launchers, b.Command[0]):
			return usagef("{} is no placeholder; write {file}")
		case len(found) > 0 && strings.Contains(word, "*"):
			b.warn(`no shell expands the * in %s; unless the program does, write: -- sh -c 'COMMAND "$1"/*' sh {dir}`, ShellWord(word))
		}
		if err := b.checkBraces(word); err != nil {
			return err
		}
	}

	line := strings.Join(slices.Concat(b.Command, b.o.Env, b.o.Volumes, []string{b.o.Workdir}), " ")
	if len(placeholdersIn(line)) == 0 && !b.o.RunsOnce() {
		b.warn("the command has no {file} or {dir}, so it does not know which file has arrived")
	}
	return nil
}

var textOption = regexp.MustCompile(`^-[dtsFe]$|^-.*(?:sep|delim|prefix|char)`)

// isSeparator reports whether a word such as | is plain text to its program, as in cut -d '|'.
func isSeparator(command []string, i int) bool {
	return command[0] == "grep" && i < len(command)-1 && len(placeholdersIn(command[i-1])) == 0 ||
		i > 0 && textOption.MatchString(command[i-1])
}

// checkBraces looks for a mistyped placeholder.
func (b *builder) checkBraces(word string) error {
	for _, found := range braces.FindAllString(word, -1) {
		if found[0] != '{' || slices.Contains(placeholders, found) || strings.Contains(word, "%"+found) {
			continue
		}
		if found == word || likelyTypo.MatchString(found) || len(placeholdersIn(word)) > 0 {
			return usagef("%s is no placeholder; there are %s. For the plain text, write '\\%[1]s'",
				found, strings.Join(placeholders, ", "))
		}
		b.warn("%s is no placeholder, so the program gets it as it is", found)
	}
	return nil
}

var plainWord = regexp.MustCompile(`^(?:[\w+=./,:@-]|\{\w+\})+$`)

// ShellWord quotes a word for a command that the user is to paste. The result is one line.
func ShellWord(word string) string {
	if plainWord.MatchString(word) {
		return word
	}
	if isPrintable(word) {
		return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
	}

	quoted := fmt.Sprintf("%q", word)
	return "$'" + strings.ReplaceAll(quoted[1:len(quoted)-1], "'", `\'`) + "'"
}

// ShellLine is ShellWord for a whole command.
func ShellLine(words []string) string { return strings.Join(mapped(words, ShellWord), " ") }
