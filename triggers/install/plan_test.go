package install

import (
	"maps"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs/funcapi"
)

const (
	inParam   = "//wake:param folder\nvar In = \"/in\""
	wordParam = "//wake:param\nvar Word = \"hello\""
)

// version returns the files of a function f with the given declarations and values.
func version(values string, declarations ...string) map[string]string {
	files := map[string]string{"f.go": source("on arrive ${In}/*", append(declarations, inParam)...)}
	if values != "" {
		files["f.params"] = values
	}
	return files
}

// live returns an installation whose files are live.
func live(files map[string]string, label string) *Present {
	return &Present{Files: files, Live: files, Version: "1", Lock: &funcapi.Lock{SHA256: Sum("f", files), Label: label}}
}

func TestDecide(t *testing.T) {
	with := func(p *Present, change func(*Present)) *Present { change(p); return p }
	plus := func(files map[string]string, key, text string) map[string]string { files[key] = text; return files }
	rolledBack := func() *Present {
		p := live(version("Word: bad\n", wordParam, "// new"), "")
		p.Live = version("Word: good\n", wordParam)
		return p
	}
	edited := func() *Present { return with(live(version(""), ""), func(p *Present) { p.Lock.SHA256 = "other" }) }
	for name, c := range map[string]struct {
		q               funcapi.InstallRequest
		now             *Present
		values, refusal string
	}{
		"install ignores the source's values": {q: funcapi.InstallRequest{Action: funcapi.Install, Files: version("In: /\n")}},
		"install over a function": {
			q: funcapi.InstallRequest{Action: funcapi.Install, Files: version(""), Force: true}, now: edited(), refusal: "exists",
		},
		"a value stays a value": {
			q:      funcapi.InstallRequest{Action: funcapi.Install, Files: version("", wordParam), Values: map[string]string{"Word": "x\nIn: /\n//wake:secret a"}},
			values: `Word: "x\nIn: /\n//wake:secret a"` + "\n",
		},
		"a missing value": {
			q: funcapi.InstallRequest{Action: funcapi.Install, Files: version("", "//wake:param\nvar N int")}, refusal: "--set N=",
		},
		"a path with ..": {
			q: funcapi.InstallRequest{Action: funcapi.Install, Files: plus(version(""), "../g.txt", "")}, refusal: "../g.txt",
		},
		"an escape in a name": {
			q: funcapi.InstallRequest{Action: funcapi.Install, Files: plus(version(""), "a\x1b[2J", "")}, refusal: `"a\x1b[2J"`,
		},
		"a second script": {
			q: funcapi.InstallRequest{Action: funcapi.Install, Files: plus(version(""), "sub/g.go", source("on arrive /**"))}, refusal: "sub/g.go",
		},
		"a lock of its own": {q: funcapi.InstallRequest{Action: funcapi.Install, Files: plus(version(""), "f.lock", "{}")}, refusal: "f.lock"},
		"upgrade keeps values and comments": {
			q:      funcapi.InstallRequest{Action: funcapi.Upgrade, Files: version("Word: theirs\n", wordParam)},
			now:    live(version("Word: mine # why\n", wordParam), ""),
			values: "Word: mine # why\n",
		},
		"upgrade drops the value of a parameter that is gone": {
			q:   funcapi.InstallRequest{Action: funcapi.Upgrade, Files: version("")},
			now: live(version("In: /a\nWord: mine\n", wordParam), ""), values: "In: /a\n",
		},
		"upgrade after a rollback keeps the live values": {
			q: funcapi.InstallRequest{Action: funcapi.Upgrade, Files: version("", wordParam)}, now: rolledBack(), values: "Word: good\n",
		},
		"upgrade over edits":         {q: funcapi.InstallRequest{Action: funcapi.Upgrade, Files: version("")}, now: edited(), refusal: "edited"},
		"upgrade over edits, forced": {q: funcapi.InstallRequest{Action: funcapi.Upgrade, Files: version(""), Force: true}, now: edited()},
		"upgrade of nothing":         {q: funcapi.InstallRequest{Action: funcapi.Upgrade, Files: version("")}, refusal: "no such function"},
		"upgrade of what is applied": {
			q: funcapi.InstallRequest{Action: funcapi.Upgrade, Files: version("")}, now: live(version(""), "ci"), refusal: `"ci"`,
		},
		"a wider upgrade": {
			q:   funcapi.InstallRequest{Action: funcapi.Upgrade, Files: version("", "//wake:secret a")},
			now: live(version(""), ""), refusal: "--allow-wider",
		},
		"a wider value by apply": {
			q:   funcapi.InstallRequest{Action: funcapi.Apply, Files: version("In: /\n"), Lock: funcapi.Lock{Label: "ci"}},
			now: live(version(""), "ci"), refusal: "--allow-wider",
		},
		"apply with another label": {
			q:   funcapi.InstallRequest{Action: funcapi.Apply, Files: version(""), Lock: funcapi.Lock{Label: "a"}},
			now: live(version(""), "b"), refusal: "--force",
		},
		"another plan than the reviewed": {
			q: funcapi.InstallRequest{Action: funcapi.Install, Files: version(""), Token: "0"}, refusal: "since the review",
		},
		"set": {
			q: funcapi.InstallRequest{Action: funcapi.Set, Values: map[string]string{"In": "/b"}}, now: live(version(""), ""), values: "In: /b\n",
		},
		"reset": {
			q: funcapi.InstallRequest{Action: funcapi.Set, Reset: []string{"In"}}, now: live(version("In: /b\n"), ""),
			values: "# All parameters have their defaults, unless they are listed here.\n",
		},
		"reset of a misspelling": {
			q: funcapi.InstallRequest{Action: funcapi.Set, Reset: []string{"Inn"}}, now: live(version(""), ""), refusal: "Inn",
		},
		"set after a rollback": {q: funcapi.InstallRequest{Action: funcapi.Set}, now: rolledBack(), refusal: "rolled back"},
		"set after a rollback, forced": {
			q: funcapi.InstallRequest{Action: funcapi.Set, Force: true}, now: rolledBack(), values: "Word: good\n",
		},
		"set corrects a refused value": {
			q: funcapi.InstallRequest{Action: funcapi.Set, Values: map[string]string{"In": "/b"}}, values: "In: /b\n",
			now: with(live(version(""), ""), func(p *Present) {
				p.Files = version("In: relative\n")
				p.Refused = true
			}),
		},
	} {
		c.q.Name = "f"
		given := maps.Clone(c.q.Files)
		p, err := Decide(&c.q, c.now, 0)
		switch {
		case !maps.Equal(given, c.q.Files):
			t.Errorf("%s: the request's files were changed", name)
		case err != nil && c.refusal == "", err != nil && !strings.Contains(err.Error(), c.refusal):
			t.Errorf("%s: %v, want %q", name, err, c.refusal)
		case err == nil && c.refusal != "", err == nil && p.Files["f.params"] != c.values:
			t.Errorf("%s: accepted with the values %q, want %q or the refusal %q", name, p.Files["f.params"], c.values, c.refusal)
		}
	}
}

func TestSumIgnoresNameAndValues(t *testing.T) {
	files := version("In: /a\n")
	files["h.go"] = "package f\n"
	renamed, err := Rename(files, "f", "team.z")
	must(t, err)
	delete(renamed, "team.z.params")
	if Sum("f", files) != Sum("team.z", renamed) || Sum("f", files) == Sum("f", version("In: /a\n")) {
		t.Error("the sum must depend on all files but the values, and not on the name")
	}
	if _, err := Rename(files, "f", "h"); err == nil {
		t.Error("a script has replaced another file by its new name")
	}
}

func TestCheckName(t *testing.T) {
	for _, name := range []string{"", ".", "..", "a/b", "../a", ".a", "a..b", "a_test", "testdata.a", "-a", "a b", "a\n"} {
		if CheckName(name) == nil {
			t.Errorf("%q is accepted", name)
		}
	}
	must(t, CheckName("billing.2nd-größe_a"))
	longest := strings.Repeat("ö", 64)
	must(t, CheckName(longest))
	if CheckName(longest+"a") == nil {
		t.Error("65 characters are accepted")
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
