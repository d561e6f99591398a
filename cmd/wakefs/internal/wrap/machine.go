package wrap

import (
	"fmt"
	"maps"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/triggers/script"
)

// systemDirs are the directories that a sandbox has too, from the machine or of its own.
var systemDirs = []string{"/usr", "/bin", "/sbin", "/lib", "/lib64", "/dev", "/proc", "/tmp"}

func isSystemPath(p string) bool {
	return slices.ContainsFunc(systemDirs, func(dir string) bool { return script.Within(p, dir) })
}

// sandboxVariables are those that a script has in the sandbox too, or that a shell sets by itself.
var sandboxVariables = []string{"PATH", "HOME", "TMPDIR", "LANG", "TZ", "PWD", "OLDPWD", "SHLVL", "SHELL", "_"}

var (
	absolutePath = regexp.MustCompile(`(?:^|[\s"'=(<>-])(/[\w.-]+(?:/[\w.-]+)+)`)
	homePath     = regexp.MustCompile(`(?:^|[\s"'=(])~/|\$\{?HOME\b|\bPath\.home\(`)
	variable     = regexp.MustCompile(`(?:\$\{?|(?:environ|ENV|env)(?:\.get\(|\[|\{|\.)["']?|getenv\(["'])([A-Z][A-Z0-9_]*)`)
	network      = regexp.MustCompile(
		`\b(?:curl|wget|psql|urlopen|(?:import|from) (?:[\w.]+, *)*(?:requests|httpx|smtplib|http\.client))\b`)
)

// machineWarnings names what the files use of this machine, and would not find in the sandbox.
func machineWarnings(files map[string]string, o Options) (warnings []string) {
	warn := func(format string, args ...any) {
		if text := fmt.Sprintf(format, args...); !slices.Contains(warnings, text) {
			warnings = append(warnings, text)
		}
	}

	for _, name := range slices.Sorted(maps.Keys(files)) {
		text := files[name]
		isCode := strings.HasPrefix(text, "#!") || byExtension[strings.ToLower(path.Ext(name))] != ""
		if !isCode {
			continue
		}
		text = commentLine.ReplaceAllString(text, "")

		for _, match := range absolutePath.FindAllStringSubmatch(text, -1) {
			p := match[1]
			if !isSystemPath(p) && !script.Within(p, o.In) && !script.Within(p, o.Out) {
				warn("%s names %s, which it will not see. For a path of the machine, start the node with "+
					"--run-path; for one in wakefs, add it to cmd.Paths and //wake:allow in %s.go", name, p, o.Name)
			}
		}
		if homePath.MatchString(text) {
			warn("%s uses the home folder, which is empty at each run; keep such files beside the script", name)
		}
		for _, match := range variable.FindAllStringSubmatch(text, -1) {
			if v := match[1]; os.Getenv(v) != "" && !slices.Contains(sandboxVariables, v) {
				warn("%s reads the variable %s, which it will not have; add it to cmd.Env in %s.go", name, v, o.Name)
			}
		}
		if network.MatchString(text) {
			warn("%s seems to use the network. Add //wake:allow tcp HOST:PORT to %s.go, and start the node with "+
				"--allow-tcp HOST:PORT", name, o.Name)
		}
	}
	return warnings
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

// localZone returns the time zone that a script has in this terminal.
func localZone() string {
	if zone := strings.TrimPrefix(os.Getenv("TZ"), ":"); zone != "" && zone[0] != '/' {
		return zone
	}
	target, _ := os.Readlink("/etc/localtime") // without that link, the zone has no name
	if _, zone, ok := strings.Cut(target, "zoneinfo/"); ok && zone != "Etc/UTC" {
		return zone
	}
	return "UTC"
}
