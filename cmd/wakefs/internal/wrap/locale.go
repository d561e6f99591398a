package wrap

import (
	"bytes"
	"cmp"
	"io/fs"
	"os"
	"os/user"
	"regexp"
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
	if zone, ok := b.zoneOfVariable(); ok {
		return zone
	}

	file := cmp.Or(strings.TrimPrefix(os.Getenv("TZ"), ":"), "/etc/localtime")
	name := strings.TrimPrefix(zoneOf(file), "posix/")
	if _, offset := time.Now().Zone(); name == "" && offset != 0 {
		b.warn("the time zone in %s has no name, so the command gets UTC; set TZ, and repeat this", file)
	}
	if name == "" || name == "Etc/UTC" {
		return "UTC"
	}
	return name
}

// wholeHours matches a value of TZ such as JST-9, and captures its sign and its hours.
var wholeHours = regexp.MustCompile(`^(?:[A-Za-z]{3,}|<[^>]+>)([+-]?)0?(\d{1,2})(?::00)?$`)

// zoneOfVariable returns the zone in TZ, unless that is unset or a file. A schedule needs a name,
// so an offset then becomes the zone that has it all year.
func (b *builder) zoneOfVariable() (zone string, ok bool) {
	zone, isSet := os.LookupEnv("TZ")
	zone = strings.TrimPrefix(zone, ":")
	if !isSet || strings.HasPrefix(zone, "/") {
		return "", false
	}

	if offset := wholeHours.FindStringSubmatch(zone); offset != nil && b.o.takesZone() {
		return "Etc/GMT" + cmp.Or(offset[1], "+") + offset[2], true
	}
	return cmp.Or(strings.TrimPrefix(zone, "posix/"), "UTC"), true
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
