package wrap

import (
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/triggers/wake"
)

// sandboxVariables are those that a script has in the sandbox too, or that a shell sets by itself.
var sandboxVariables = []string{"PATH", "HOME", "TMPDIR", "LANG", "TZ", "PWD", "OLDPWD", "SHLVL", "SHELL", "_"}

var (
	absolutePath = regexp.MustCompile(`(?:^|[\s"'=(<>-])(/[\w.-]+(?:/[\w.-]+)+)(/?[$%{*]|["']\s*\+)?`)
	// inTemporary matches the temporary folder where a name is joined to it.
	inTemporary = regexp.MustCompile(`(?:\b(?:gettempdir|tmpdir)\(\)|["']/tmp["'])\)?\s*[,/+]\s*["']/?`)
	// isScratch matches the temporary paths that no later call needs.
	isScratch = regexp.MustCompile(`XXX|[._-]$|\.(?:lock|lck|pid|tmp)$`)
	variable  = regexp.MustCompile(`(?:(?:environ|ENV|env)(?:\.get\(|\[|\{|\.)["']?|getenv\(["'])([A-Z][A-Z0-9_]*)`)
	network   = regexp.MustCompile(
		`\b(?:curl|wget|psql|urlopen|(?:import|from) (?:[\w.]+, *)*(?:requests|httpx|smtplib|http\.client))\b`)
)

// warnOfMachine names what the scripts use of this machine, and would not find in the sandbox.
func (b *builder) warnOfMachine() {
	visible := slices.Concat([]string{"/proc", "/var/lock", "/run/lock"}, b.NodePaths, b.record.Without)
	for _, dir := range []string{b.roots[0], b.home} {
		if dir != "" && (!isCovered(dir) || strings.HasPrefix(dir, "/tmp/")) && dir != "/" {
			visible = append(visible, dir)
		}
	}
	given := slices.Concat(sandboxVariables, b.o.Secrets)
	for _, setting := range b.variables() {
		name, _, _ := strings.Cut(setting, "=")
		given = append(given, name)
	}

	scripts, texts := b.scripts(), b.plainCode()
	for _, name := range slices.Sorted(maps.Keys(texts)) {
		text, shell := texts[name], new(shellScript)
		if isShell(name, scripts[name]) {
			shell = parseShell(scripts[name], b.home)
		}

		b.warnOfPaths(name, text, visible)
		for _, v := range append(shell.variables, captured(variable, text)...) {
			if os.Getenv(v) != "" && !slices.Contains(given, v) {
				b.warn("%s reads the variable %s, which it will not have; add --env %[2]s, or --secret %[2]s", name, v)
			}
		}
		if slices.ContainsFunc(shell.programs, func(word string) bool { return strings.Contains(word, computed) }) {
			b.warnOfReplaced(name)
		}
		if network.MatchString(text) && len(b.o.Servers) == 0 {
			b.warn("%s seems to use the network; name each server with --server HOST:PORT", name)
		}
	}

	settings := b.settingsTexts()
	for _, name := range slices.Sorted(maps.Keys(settings)) {
		b.warnOfPaths(name, settings[name], visible)
	}
}

// warnOfPaths checks the paths that a text names. What this machine lacks along with its folder is
// no path of it, but a pattern, an example, or the path on a server.
func (b *builder) warnOfPaths(script, text string, visible []string) {
	text = inTemporary.ReplaceAllString(text, " /tmp/")
	for _, match := range absolutePath.FindAllStringSubmatch(text, -1) {
		p, isWhole := strings.TrimRight(match[1], "."), match[2] == "" && !strings.Contains(text, match[1]+"/")
		temporary := slices.IndexFunc(temporaryDirs, func(dir string) bool { return withinAny(p, []string{dir}) })

		switch inside := b.inWakefs(p); {
		case inside != "":
			b.warnOfVolume(script, p, inside)
		case isShown(p) || withinAny(p, visible) || b.o.sees(p) || slices.Contains(temporaryDirs, p):
		case temporary >= 0 && isWhole && !isScratch.MatchString(match[1]):
			b.Keeps = slices.DeleteFunc(b.Keeps, func(glob string) bool { return glob == filepath.Base(p) })
			b.warn("%s names %s, but each call begins with an empty %s. If that is to last, keep it beside the script; "+
				"if it is only read, add --with PATH", script, p, temporaryDirs[temporary])
		case temporary < 0 && !withinAny(p, []string{"/dev"}) && exists(filepath.Dir(p)):
			b.warn("%s names %s, which it will not see. To read a path of the machine, add --with PATH. "+
				"It can write only in wakefs; for a folder there, add --read FOLDER or --write FOLDER", script, p)
		}
	}
}

var temporaryDirs = []string{"/tmp", "/var/tmp", "/dev/shm"}

// warnOfVolume checks a path that leads into wakefs.
func (b *builder) warnOfVolume(script, p, inside string) {
	isSpelled := slices.ContainsFunc(b.volumes, func(v wake.Volume) bool { return v.Spells && v.Folder == inside })
	switch {
	case isShown(p) || withinAny(p, []string{"/etc"}):
		b.warn("%s names %s, but the sandbox has its own /usr and /etc; write %s, or mount wakefs elsewhere", script, p, inside)
	case inside == b.o.In && !isSpelled:
		b.warn("%s names %s, but {file} begins with %s; if it compares them, pass --in %[2]s", script, p, inside)
	case !b.o.sees(inside) && !withinAny(b.o.In, []string{inside}) && !withinAny(b.o.Out, []string{inside}):
		b.warn("%s names %s, which is outside its folders; add --read FOLDER or --write FOLDER", script, p)
	}
}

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

// resultsOption captures the option by which a script in Python takes a folder.
var resultsOption = regexp.MustCompile(
	`(?:add_argument|add_option|option)\(\s*(?:["']-\w["'],\s*)?["'](-o|--out(?:put)?(?:[-_]?(?:dir|folder))?)["']`)
