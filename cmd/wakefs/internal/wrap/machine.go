package wrap

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/triggers/command/terminal"
	"github.com/wakefs/wakefs/triggers/wake"
)

// This file finds what the scripts use of the terminal's machine, and would lack in the sandbox.
// Each such difference stops New, until a flag supplies the thing or says that it is not needed.

// sandboxVariables are those that a script has in the sandbox too, or that a shell sets by itself.
var sandboxVariables = []string{"PATH", "HOME", "TMPDIR", "LANG", "TZ", "PWD", "OLDPWD", "SHLVL", "SHELL", "_"}

// harmlessVariables are set by bash, or describe the screen, which a call does not write to.
var harmlessVariables = strings.Fields(`BASH BASH_VERSION EUID HOSTTYPE IFS MACHTYPE OPTARG OPTIND OSTYPE PPID PS1 PS4 RANDOM UID
	CLICOLOR COLORTERM COLUMNS LINES LS_COLORS NO_COLOR PAGER TERM TERM_PROGRAM`)

// networkPrograms are of no use without a server. copyPrograms need one for a remoteOperand.
const (
	networkPrograms = `curl|wget|psql|ssh|scp|sftp|lftp|smbclient|s3cmd|gsutil|mosquitto_pub|msmtp|sendmail`
	copyPrograms    = `rsync|rclone`
)

var remoteOperand = regexp.MustCompile(`(?m)^(?:[\w.$-]+@)?[\w.$-]+:\S*$`)

var (
	absolutePath = regexp.MustCompile(`(?:^|[\s"'=(<>-])(/[\w.-]+(?:/[\w.-]+)+)(/?[$%{*]|["']\s*\+)?`)
	// inTemporary matches the temporary folder where a name is joined to it.
	inTemporary = regexp.MustCompile(`(?:\b(?:gettempdir|tmpdir)\(\)|["']/tmp["'])\)?\s*[,/+]\s*["']/?`)
	// isScratch matches the temporary paths that no later call needs.
	isScratch = regexp.MustCompile(`XXX|[._-]$|\.(?:lock|lck|pid|tmp)$`)
	// variable captures a name that follows an accessor of the environment.
	variable = regexp.MustCompile(`(?:(?:environ|ENV|env)(?:\.get\(|\[|\{|\.)["']?|getenv\(["'])([A-Z][A-Z0-9_]*)`)
	// quotedName captures a name that a script may pass to a helper or to another accessor.
	quotedName  = regexp.MustCompile(`[(\[,] *["']([A-Z][A-Z0-9_]+)["']`)
	hasAccessor = regexp.MustCompile(`(?i)environ|getenv|\bENV\b`)
	// network matches a library, or a program at the start of a string or of a command in one.
	network = regexp.MustCompile(`(?m)(?:^|["'\x60|;&(] *)(?:/\S+/)?(?:` + networkPrograms + `)(?:$|["'\x60]| +[-$"'{%]| +\S*://)|` +
		`\b(?:urlopen|(?:import|from) (?:[\w.]+, *)*(?:requests|httpx|smtplib|http\.client))\b`)
)

// differs notes a difference, with the flags that supply the thing and that do without it.
func (b *builder) differs(what, supply, waive string) {
	addOnce(&b.differences, fmt.Sprintf("%s\n    add %s\n    or if it is not needed: %s", what, supply, waive))
}

// checkDifferences refuses a command that is known to run otherwise than in the terminal.
func (b *builder) checkDifferences() error {
	scripts, texts := b.scripts(), b.plainCode()
	for _, name := range slices.Sorted(maps.Keys(texts)) {
		text, shell := texts[name], new(shellScript)
		if isShell(name, scripts[name]) {
			shell = parseShell(scripts[name], b.home)
			text = strings.Join(shell.operands, "\n")
		}

		b.checkPaths(name, text, shell)
		b.checkVariables(name, append(shell.variables, captured(variable, text)...))
		if hasAccessor.MatchString(text) {
			b.checkVariables(name, captured(quotedName, text))
		}
		if slices.ContainsFunc(shell.programs, func(word string) bool { return strings.Contains(word, computed) }) {
			b.warnOfReplaced(name)
		}

		started := append(calledBy(text, false, false), shell.programs...)
		connects := slices.ContainsFunc(started, func(word string) bool { return is(networkPrograms, filepath.Base(word)) })
		copies := slices.ContainsFunc(shell.programs, func(word string) bool { return is(copyPrograms, filepath.Base(word)) })
		connects = connects || copies && remoteOperand.MatchString(text)
		if (connects || network.MatchString(text)) && len(b.o.Servers) == 0 && !b.o.WithoutNetwork {
			b.differs(name+" uses the network, which a call does not have", "--server HOST:PORT for each server", "--without-network")
		}
	}

	settings := b.settingsTexts()
	for _, name := range slices.Sorted(maps.Keys(settings)) {
		b.checkPaths(name, settings[name], new(shellScript))
	}

	if len(b.differences) == 0 || b.o.Earlier != nil {
		b.Warnings = append(b.Warnings, b.differences...)
		return nil
	}
	return usagef("the command would not run as it does in this terminal, so nothing was written:\n  %s\n"+
		"Repeat `wakefs function new` with a flag for each, before the --", strings.Join(b.differences, "\n  "))
}

// checkVariables checks those that a script reads.
func (b *builder) checkVariables(script string, names []string) {
	given := slices.Concat(sandboxVariables, harmlessVariables, b.o.Secrets, b.o.WithoutEnv)
	for _, setting := range b.variables() {
		name, _, _ := strings.Cut(setting, "=")
		given = append(given, name)
	}

	for _, name := range names {
		if os.Getenv(name) != "" && !slices.Contains(given, name) {
			b.differs(fmt.Sprintf("%s reads the variable %s, which a call does not have", script, name),
				fmt.Sprintf("--env %s, which writes its value into the function, or for a password --secret %[1]s", name), "--without-env "+name)
		}
	}
}

// checkPaths checks the paths that a text names.
func (b *builder) checkPaths(script, text string, shell *shellScript) {
	visible := slices.Concat([]string{"/proc", "/var/lock", "/run/lock"}, b.NodePaths)
	for _, dir := range []string{b.roots[0], b.home} {
		if dir != "" && (!isCovered(dir) || strings.HasPrefix(dir, "/tmp/")) && dir != "/" {
			visible = append(visible, dir)
		}
	}

	text = inTemporary.ReplaceAllString(text, " /tmp/")
	for _, match := range absolutePath.FindAllStringSubmatch(text, -1) {
		p, isWhole := strings.TrimRight(match[1], "."), match[2] == "" && !strings.Contains(text, match[1]+"/")
		temporary := slices.IndexFunc(temporaryDirs, func(dir string) bool { return withinAny(p, []string{dir}) })
		isThere := terminal.IsSystemPath(p, len(b.o.Servers) > 0) || withinAny(p, visible) || b.o.sees(p) || b.leadsOn(p)
		what := script + " names " + p

		if temporary >= 0 && isWhole && !isThere {
			b.Keeps = slices.DeleteFunc(b.Keeps, func(glob string) bool { return glob == filepath.Base(p) })
		}

		switch inside := b.inWakefs(p); {
		case withinAny(p, b.without):
		case inside != "":
			b.checkVolume(what, p, inside)
		case isThere || slices.Contains(temporaryDirs, p):
		case temporary >= 0 && isWhole && !isScratch.MatchString(match[1]) && !shell.isScratch(p):
			b.differs(what+", but each call begins with an empty "+temporaryDirs[temporary],
				"--with "+p+" to read it; a file that it writes for later calls belongs beside the script", "--without "+p)
		case temporary < 0 && !withinAny(p, []string{"/dev"}):
			b.checkMachinePath(what, p, shell.writes(p))
		}
	}
}

var temporaryDirs = []string{"/tmp", "/var/tmp", "/dev/shm"}

// checkMachinePath checks a path that the sandbox lacks. What this machine lacks along with its
// folder is a pattern, an example, or the path on a server. And a script that only looks for a name
// in a folder such as /etc or /opt misses it in the terminal too.
func (b *builder) checkMachinePath(what, p string, isWritten bool) {
	const toWrite = "it can write only in wakefs, to a folder of --out or --write"
	dir := filepath.Dir(p)
	isGeneral := slices.Contains(slices.Concat(mixedDirs, dataDirs, systemDirs), dir) || b.leadsOn(dir)

	what += ", which a call does not see"
	switch {
	case exists(p):
		b.differs(what, "--with "+p+" to read it; "+toWrite, "--without "+p)
	case exists(dir) && (isWritten || !isGeneral):
		b.differs(what, "--write FOLDER, and change the path; "+toWrite, "--without "+p)
	}
}

// checkArgumentPath is for an absolute path in the command that neither this machine nor the
// function's folders have.
func (b *builder) checkArgumentPath(value string) {
	p := filepath.Clean(value)
	for len(placeholdersIn(p)) > 0 && filepath.Dir(p) != "/" {
		p = filepath.Dir(p)
	}

	if !withinAny(p, slices.Concat(b.without, temporaryDirs)) {
		b.differs("the command names "+ShellWord(value)+", which a call does not see",
			"--read FOLDER or --write FOLDER, if it is in wakefs, or else --with FOLDER", "--without "+ShellWord(p))
	}
}

// checkVolume checks a path that leads into wakefs.
func (b *builder) checkVolume(what, p, inside string) {
	isSpelled := slices.ContainsFunc(b.volumes, func(v wake.Volume) bool { return v.Spells && v.Folder == inside })
	switch {
	case isShown(p) || withinAny(p, []string{"/etc"}):
		b.differs(what+", but the sandbox has its own /usr and /etc", "--write "+ShellWord(inside)+", and write that path in its place", "--without "+p)
	case inside == b.o.In && !isSpelled && !b.o.RunsOnce():
		b.differs(what+", but {file} begins with "+inside, "--in "+p+", so that it can compare the two", "--without "+p)
	case !b.o.sees(inside) && !withinAny(b.o.In, []string{inside}) && !withinAny(b.o.Out, []string{inside}):
		b.differs(what+", which is outside its folders", "--read "+p+", or --write FOLDER to change a folder", "--without "+p)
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
