package wrap

import (
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/mountpoint"
)

// sandboxVariables are those that a script has in the sandbox too, or that a shell sets by itself.
var sandboxVariables = []string{"PATH", "HOME", "TMPDIR", "LANG", "TZ", "PWD", "OLDPWD", "SHLVL", "SHELL", "_"}

var (
	absolutePath = regexp.MustCompile(`(?:^|[\s"'=(<>-])(/[\w.-]+(?:/[\w.-]+)+)`)
	variable     = regexp.MustCompile(`(?:\$\{?|(?:environ|ENV|env)(?:\.get\(|\[|\{|\.)["']?|getenv\(["'])([A-Z][A-Z0-9_]*)`)
	network      = regexp.MustCompile(
		`\b(?:curl|wget|psql|urlopen|(?:import|from) (?:[\w.]+, *)*(?:requests|httpx|smtplib|http\.client))\b`)
)

// warnOfMachine names what the scripts use of this machine, and would not find in the sandbox.
func (b *builder) warnOfMachine() {
	visible := slices.Concat([]string{"/proc", "/var/lock", "/run/lock"}, b.NodePaths, b.forgone)
	for _, dir := range []string{b.roots[0], b.home} {
		if dir != "" && !isCovered(dir) && dir != "/" {
			visible = append(visible, dir)
		}
	}
	given := slices.Concat(sandboxVariables, b.o.Secrets)
	for _, setting := range b.variables() {
		name, _, _ := strings.Cut(setting, "=")
		given = append(given, name)
	}

	texts := maps.Clone(b.Files)
	maps.DeleteFunc(texts, func(name, text string) bool { return !isCode(name, text) })
	texts["the command"] = b.Command[0]
	for _, i := range slices.Sorted(maps.Keys(inlineCode(b.Command))) {
		texts["the command"] += "\n" + b.Command[i]
	}

	for _, name := range slices.Sorted(maps.Keys(texts)) {
		text := commentLine.ReplaceAllString(texts[name], "")
		for _, match := range absolutePath.FindAllStringSubmatch(text, -1) {
			b.warnOfPath(name, match[1], visible)
		}
		for _, match := range variable.FindAllStringSubmatch(text, -1) {
			if v := match[1]; os.Getenv(v) != "" && !slices.Contains(given, v) {
				b.warn("%s reads the variable %s, which it will not have; add --env %[2]s, or --secret %[2]s", name, v)
			}
		}
		if computedProgram.MatchString(text) && isShell(name, texts[name]) {
			b.warnOfReplaced(name)
		}
		if network.MatchString(text) && len(b.o.Servers) == 0 {
			b.warn("%s seems to use the network; name each server with --server HOST:PORT", name)
		}
	}

	// Settings often have paths that are none of this machine's, such as those of a server.
	settings := b.settingsTexts()
	for _, name := range slices.Sorted(maps.Keys(settings)) {
		for _, match := range absolutePath.FindAllStringSubmatch(settings[name], -1) {
			if exists(match[1]) {
				b.warnOfPath(name, match[1], visible)
			}
		}
	}
	b.warnOfTemporary(texts, visible)
}

// warnOfPath checks a path that a script names.
func (b *builder) warnOfPath(script, p string, visible []string) {
	inside, isInMount := mountpoint.Inside(p)
	switch {
	case isInMount && isCovered(p):
		b.warn("%s names %s, but the sandbox has its own /tmp and /etc; write %s, or mount wakefs elsewhere", script, p, inside)
	case isInMount && !b.o.sees(inside) && !withinAny(b.o.In, []string{inside}) && !withinAny(b.o.Out, []string{inside}):
		b.warn("%s names %s, which is outside its folders; add --read FOLDER or --write FOLDER", script, p)
	case isInMount || slices.Contains(b.record.Mounts, p) || isShown(p) || withinAny(p, visible) || b.o.sees(p):
	case withinAny(p, []string{"/dev"}):
	case temporaryDirOf(p) == "" || isFolder(p):
		b.warn("%s names %s, which it will not see. To read a path of the machine, add --with PATH. "+
			"It can write only in wakefs; for a folder there, add --read FOLDER or --write FOLDER", script, p)
	}
}

// computedProgram matches a line of a shell script whose program's name comes from a variable.
var computedProgram = regexp.MustCompile(`(?m)(?:^|[|;&]|\$\(|\b(?:then|else|do|exec|eval)\s)\s*"?\$\{?[A-Za-z_]`)

// warnOfReplaced names the interpreters that are other ones in the terminal than in the sandbox.
func (b *builder) warnOfReplaced(script string) {
	for _, name := range []string{"python3", "python", "node", "Rscript", "perl", "ruby"} {
		here := search(name, terminalPath())
		there := search(name, defaultPath)
		if here != "" && there != "" && !sameFile(here, there) && b.env.bins[filepath.Dir(here)] == "" {
			b.warn("%s computes the name of a program. If that is %s, it gets %s in place of %s; "+
				"write the name out", script, name, there, here)
		}
	}
}

// secondArgument matches the ways to get at more than the first argument, in several languages.
var secondArgument = regexp.MustCompile(`\$\{?[2@*]|\b(?:shift|getopts?|argparse|optparse|click|typer|docopt|fire|commandArgs)\b|` +
	`(?i:argv)(?:$|[^\[]|\[(?:[^01]|[01][^\]]))|ARGV\[1\]|\barg\[2\]`)

// mayUseResults reports whether a script may look at the folder for its results.
func mayUseResults(files map[string]string) bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(files)), func(text string) bool {
		return secondArgument.MatchString(commentLine.ReplaceAllString(text, ""))
	})
}

var resultsOption = regexp.MustCompile(
	`(?:add_argument|add_option|option)\(\s*(?:["']-\w["'],\s*)?["'](-o|--out(?:put)?(?:[-_]?(?:dir|folder))?)["']`)

// optionForResults returns the option by which a script in Python takes a folder, or "".
func optionForResults(text string) string {
	if match := resultsOption.FindStringSubmatch(text); match != nil {
		return match[1]
	}
	return ""
}
