package wrap

import (
	"bytes"
	"cmp"
	"io/fs"
	"os"
	"os/user"
	"slices"
	"strings"
	"time"
)

// This file finds the language, the user name and the time zone of the terminal.

// terminalVariables returns the settings for the language and the user name.
func terminalVariables() []string {
	all := []string{"LANG=" + cmp.Or(os.Getenv("LANG"), "C")}
	for _, variable := range slices.Sorted(slices.Values(os.Environ())) {
		if strings.HasPrefix(variable, "LC_") || strings.HasPrefix(variable, "LANGUAGE=") {
			all = append(all, variable)
		}
	}

	name := os.Getenv("USER")
	if u, err := user.Current(); err == nil {
		name = u.Username
	}
	if name == "" {
		return all
	}
	return append(all, "USER="+name, "LOGNAME="+name)
}

const zones = "/usr/share/zoneinfo"

// localZone returns the time zone that a script has in this terminal.
func (b *builder) localZone() string {
	zone, isSet := os.LookupEnv("TZ")
	zone = strings.TrimPrefix(zone, ":")
	if isSet && !strings.HasPrefix(zone, "/") {
		return cmp.Or(zone, "UTC")
	}

	file := cmp.Or(zone, "/etc/localtime")
	name := zoneOf(file)
	if _, offset := time.Now().Zone(); name == "" && offset != 0 {
		b.warn("the time zone in %s has no name, so the command gets UTC; set TZ, and repeat this", file)
	}
	if name == "" || name == "Etc/UTC" {
		return "UTC"
	}
	return name
}

// zoneOf returns the name of the zone that a file is, links to or is a copy of, or "".
func zoneOf(file string) (name string) {
	target, _ := os.Readlink(file) // it need not be a link
	if _, name, ok := strings.Cut(cmp.Or(target, file), "zoneinfo/"); ok {
		return name
	}

	rules, err := os.ReadFile(file)
	if err != nil {
		return ""
	}
	// A zone that cannot be read is not the one.
	_ = fs.WalkDir(os.DirFS(zones), ".", func(p string, e fs.DirEntry, err error) error {
		if err != nil || !e.Type().IsRegular() {
			return nil
		}
		if other, _ := os.ReadFile(zones + "/" + p); bytes.Equal(other, rules) {
			name = p
			return fs.SkipAll
		}
		return nil
	})
	return name
}
