package script

import (
	"strings"
	"testing"
)

func TestScheduleWithGlobs(t *testing.T) {
	const params = "\nvar (\n//wake:param folder\nIn = \"/my [data]\"\n//wake:param\nZone = \"Asia/Tokyo\"\n)\n"
	for _, c := range []struct{ directives, every, globs, problem string }{
		{`"0 3 * * *" /data/**/*.log`, "0 3 * * *", "/data/**/*.log", ""},
		{`*/5 * * * * /a/* /b/* !/b/x`, "*/5 * * * *", "/a/* /b/* !/b/x", ""},
		{`"0 3 * * *" Europe/Berlin`, "0 3 * * * Europe/Berlin", "", ""},
		{`"0 3 * * *" Europe/Berlin /a/*`, "0 3 * * * Europe/Berlin", "/a/*", ""},
		{`"0 3 * * * Europe/Berlin" "/My Files/*"`, "0 3 * * * Europe/Berlin", `"/My Files/*"`, ""},
		{`10m /a/*` + "\n//wake:batch 5 1s\n//wake:needs {name}.sum", "@every 10m", "/a/*", ""},
		{`@daily ${Zone} ${In}/**`, "@daily Asia/Tokyo", `"/my \[data\]/**"`, ""},
		{`@daily /a/`, "", "", `did you mean "/a/**"`},
		{`@daily !/a/*`, "", "", "only exclusions"},
		{`@daily /a/* Europe/Berlin`, "", "", "does not start with /"},
		{`@daily data/**`, "", "", "a glob must start with /"},
		{`/a/*`, "", "", "not a valid schedule"},
		{`@daily /a/*` + "\n//wake:allow read /b", "", "", "add //wake:allow read /a"},
	} {
		spec, err := Parse("f", map[string]string{"f.go": "//wake:every " + c.directives + "\npackage main\n" + params})
		if err != nil || c.problem != "" {
			if err == nil || c.problem == "" || !strings.Contains(err.Error(), c.problem) {
				t.Errorf("%s: %v, want %q", c.directives, err, c.problem)
			}
			continue
		}

		globs := ""
		for _, r := range spec.Rules {
			globs += GlobsText(r.Globs, r.Exclude[:len(r.Exclude)-1])
		}
		if spec.Every != c.every || globs != c.globs {
			t.Errorf("%s: the schedule %q over %q", c.directives, spec.Every, globs)
		}
	}
}
