package wrap

import (
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/mountpoint"
)

// A file in a temporary folder lasts from one run to the next in a terminal, and not in a sandbox.
// No call can tell whether the script counts on that, so the user is told each fixed name there.
// This file follows a text from such a folder, through its variables, to those names.

var (
	// temporaryDir captures a temporary folder. Any other way to name one stands for /tmp.
	temporaryDir = regexp.MustCompile(`\$\{(?:TMPDIR|TEMP|TMP):?[-=][^}]*\}|\$\{?TMPDIR\b\}?|\[["']TMPDIR["']\]|\(["']TMPDIR["']\)|` +
		`\b(?:gettempdir|tmpdir|sys_get_temp_dir)\b(?:\(\))?|(?:^|[\s"'=(<>-])(/tmp|/var/tmp|/dev/shm)\b`)
	// nextName captures the name that continues a path, after a slash or as the next string.
	nextName = regexp.MustCompile(`^(?:["')}]*/|["')]*\s*(?:[,/+.]|\.joinpath\()\s*f?["']/?)([\pL\pN_.-]+)`)
	// goesOn matches what follows a path whose last name is computed.
	goesOn = regexp.MustCompile(`^["']?/?[$%{*\x60]|^["']\s*\+`)
	// assigned captures the variable that a statement sets.
	assigned = regexp.MustCompile(`^\s*(?:(?:export|local|readonly|declare|const|let|var|my|our)\s+)?\$?(\w+)\s*(?:=|<-)`)
	// makesUnique matches the calls that make a new name of the path that follows.
	makesUnique = regexp.MustCompile(`\b(?:mk[sd]?temp|mktmpdir|\w*Temporary(?:File|Directory))\b(?:[^)|&]|\(\))*$`)
	// isScratch matches the paths that no later call needs.
	isScratch = regexp.MustCompile(`[._-]$|\.(?:lock|lck|pid|tmp)$`)
)

// A temporaryUse is a place in a statement that stands for a path in a temporary folder.
type temporaryUse struct{ path, rest string }

// temporaries finds fixed paths in temporary folders, in texts that may share their variables.
type temporaries struct {
	variables map[string]string // their paths
	found     map[string]string // for each path, the text that names it
}

// read goes through the statements of one text.
func (ts *temporaries) read(name, text string) {
	for statement := range strings.FieldsFuncSeq(text, func(r rune) bool { return r == '\n' || r == ';' }) {
		var variable string
		if match := assigned.FindStringSubmatch(statement); match != nil {
			variable, statement = match[1], " "+statement[len(match[0]):]
		}

		uses := ts.usesIn(statement, isShell(name, text))
		delete(ts.variables, variable)
		for i, use := range uses {
			p, isWhole := use.follow()
			isUnique := makesUnique.MatchString(strings.TrimSuffix(statement, use.rest)) || strings.Contains(p, "XXX")
			isFixed := !isUnique && (isWhole || (p != use.path && exists(p)))
			if isFixed && p != use.path && ts.found[p] == "" {
				ts.found[p] = name
			}
			if isFixed && i == 0 && variable != "" {
				ts.variables[variable] = p
			}
		}
	}
}

func (ts *temporaries) usesIn(statement string, inShell bool) (uses []temporaryUse) {
	for _, at := range temporaryDir.FindAllStringSubmatchIndex(statement, -1) {
		use := temporaryUse{"/tmp", statement[at[1]:]}
		if at[2] >= 0 {
			use.path = statement[at[2]:at[3]]
		}
		uses = append(uses, use)
	}

	for _, at := range wordInText.FindAllStringSubmatchIndex(statement, -1) {
		p, hasSign := ts.variables[statement[at[4]:at[5]]], at[3] > at[2]
		if p != "" && (hasSign || !inShell) {
			uses = append(uses, temporaryUse{p, statement[at[1]:]})
		}
	}
	return uses
}

// wordInText captures the sign of a variable, if there is one, and a word.
var wordInText = regexp.MustCompile(`(?:(\$\{?)|[^\w/.$-])([A-Za-z_]\w*)`)

// follow returns the path with the fixed names that follow, and whether those are all of it.
func (u temporaryUse) follow() (p string, isWhole bool) {
	p, rest := u.path, u.rest
	for match := nextName.FindStringSubmatch(rest); match != nil; match = nextName.FindStringSubmatch(rest) {
		isArgument := strings.Contains(match[0], ",") && (hasEnding.MatchString(p) || slices.Contains(openModes, match[1]))
		if isArgument {
			break
		}
		p, rest = path.Join(p, match[1]), rest[len(match[0]):]
	}
	return p, !goesOn.MatchString(rest)
}

// openModes follow a path as a further name would.
var openModes = strings.Fields("r w a x c rb wb ab xb rt wt at")

// warnOfTemporary names the fixed paths in temporary folders. They are not kept between calls.
func (b *builder) warnOfTemporary(scripts map[string]string, visible []string) {
	ts := temporaries{variables: map[string]string{}, found: map[string]string{}}
	// The second reading knows the variables of the scripts that the first one sources.
	for _, texts := range []map[string]string{b.settingsTexts(), scripts, scripts} {
		for _, name := range slices.Sorted(maps.Keys(texts)) {
			ts.read(name, commentLine.ReplaceAllString(texts[name], ""))
		}
	}

	paths := slices.Sorted(maps.Keys(ts.found))
	for _, p := range paths {
		_, isInMount := mountpoint.Inside(p)
		hasMore := slices.ContainsFunc(paths, func(other string) bool { return strings.HasPrefix(other, p+"/") })
		isThere := isInMount || withinAny(p, visible) || b.o.sees(p)
		isWarnedOf := slices.ContainsFunc(b.Warnings, func(w string) bool { return strings.Contains(w, " names "+p+",") })
		if hasMore || isThere || isWarnedOf {
			continue
		}

		b.Keeps = slices.DeleteFunc(b.Keeps, func(glob string) bool { return glob == path.Base(p) })
		if !isScratch.MatchString(p) {
			b.warnOfLost(ts.found[p], p)
		}
	}
}

func (b *builder) warnOfLost(script, p string) {
	dir, toRead := temporaryDirOf(p), "; if it is only read, add --with PATH"
	if dir == "/dev/shm" { // no path below /dev can be declared
		toRead = ""
	}
	b.warn("%s names %s, but each call begins with an empty %s. If that is to last, keep it beside the script%s", script, p, dir, toRead)
}

// temporaryDirOf returns the temporary folder that has a path, or "".
func temporaryDirOf(p string) string {
	for _, dir := range []string{"/tmp", "/var/tmp", "/dev/shm"} {
		if withinAny(p, []string{dir}) {
			return dir
		}
	}
	return ""
}
