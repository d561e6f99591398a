package install

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/bmatcuk/doublestar/v4"

	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/triggers/script"
)

// source returns a script with directives, which are separated by semicolons.
func source(directives string, declarations ...string) string {
	return "//wake:" + strings.ReplaceAll(directives, "; ", "\n//wake:") + "\npackage f\n\n" +
		"import \"github.com/wakefs/wakefs/triggers/wake\"\n\n" + strings.Join(declarations, "\n") +
		"\nfunc Handle(*wake.Context, wake.Event) error { return nil }\n"
}

func specOf(t *testing.T, directives string) *script.Spec {
	t.Helper()
	if !strings.HasPrefix(directives, "on ") && !strings.HasPrefix(directives, "every ") {
		directives = strings.TrimSuffix("on arrive /in/*; "+directives, "; ")
	}
	s, err := script.Parse("f", map[string]string{"f.go": source(directives)})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// widenings has, for each field of Spec that is a right, changes and what they widen.
var widenings = map[string][]struct{ old, next, wider string }{
	"Rules": {
		{"on arrive /in/**", "on arrive /in/a/*.csv !temporary", ""},
		{"on arrive,remove /a/* /b/*", "on arrive /a/x; on remove /b/*.{jpg,png}", ""},
		{"on arrive /a/**/*.csv", "on arrive /a/b/*/day*.csv", ""},
		{"on arrive /a/** !/a/b/c/**", "on arrive /a/** !/a/b/**", ""},
		{"on arrive,folder /a/** !temporary", "on ready /a/**; needs .", ""},
		{"on ready /a/*", "on ready,remove /a/* !/a/b", "wakes on ready,remove /a/* !/a/b"},
		{"on arrive,folder /a/**", "on arrive /a/**", ""},
		{"on arrive /in/*", "on arrive /in/**", "wakes on arrive /in/**"},
		{"on arrive /in/**", "on arrive /inner/*", "wakes on arrive /inner/*"},
		{"on arrive /in/*", "on arrive /in/{a,b/c}", "wakes on arrive /in/{a,b/c}"},
		{"on arrive /in/*", "on arrive,remove /in/*", "wakes on arrive,remove /in/*"},
		{"on arrive /in/*", "on arrive,folder /in/*", "wakes on arrive,folder /in/*"},
		{"on arrive /a/** !/a/private/**", "on arrive /a/** !temporary", "wakes on arrive /a/** !temporary"},
	},
	"Every": {{"every @daily", "every @hourly", "wakes on every @hourly"}, {"on arrive /in/*; every @daily", "", ""}},
	"Read": {
		{"", "allow read /in", ""},
		{"allow read /in", "", "files ALL that root may read and write"},
		{"allow read /in; allow write /out", "allow read /in /out/a", ""},
		{"allow read /in", "allow read /in /inner", "reads /inner"},
	},
	"Write":   {{"allow read /in", "allow write /in", "writes /in"}, {"allow write /", "allow write /in", ""}},
	"Publish": {{"", "publish /out", "publishes /out" + publishText}, {"publish /out", "publish /out/a", ""}},
	"HTTP": {
		{"allow http https://*.a.org/x/", "allow http https://b.a.org:443/x/y https://*.c.a.org/x/", ""},
		{"allow http https://a.org/x/", "allow http https://a.org/x", "requests https://a.org/x"},
		{"allow http https://a.org/x", "allow http https://a.org/xy", "requests https://a.org/xy"},
		{"allow http https://a.org/", "allow http http://a.org/", "requests http://a.org/"},
		{"allow http https://*.a.org/", "allow http https://a.org/", "requests https://a.org/"},
		{"allow http https://b.a.org/", "allow http https://*.a.org/", "requests https://*.a.org/"},
	},
	"TCP":      {{"allow tcp a.org:1", "allow tcp a.org:1 a.org:2", "connects to a.org:2"}},
	"Loopback": {{"allow run sh", "allow run sh; allow loopback", "loopback " + loopbackText}},
	"Run": {
		{"allow run sh ls", "allow run sh", ""},
		{"allow run convert", "allow run /tools/convert", "programs /tools/convert"},
	},
	"RunFiles": {{"allow run py=/a/py", "allow run py=/b/py", "programs py=/b/py"}},
	"NodePaths": {
		{"allow run sh; allow path /opt/a", "allow run sh; allow path /opt/a/b", ""},
		{"allow run sh; allow path /opt/a", "allow run sh; allow path /opt", "node paths /opt"},
	},
	"Image": {
		{"image /a.tar " + strings.Repeat("a", 64), "image /a.tar " + strings.Repeat("b", 64), "image /a.tar (sha256 bbbbbbbbbbbb)"},
		{"image /a.tar " + strings.Repeat("a", 64), "", ""},
	},
	"Compiled":  {{"", "compiled", "code " + compiledText}, {"compiled", "", ""}},
	"Usage":     {{"", "allow usage /t", "usage " + usageText + "/t"}, {"allow usage /t", "", ""}},
	"Status":    {{"", "allow status", "status " + statusText}, {"allow status", "", ""}},
	"Secrets":   {{"secret a", "secret a b", "secrets b"}},
	"NoHistory": {{"", "history off", "history " + noHistoryText}, {"history off", "", ""}},
}

// noRights are the fields of Spec by which a function cannot reach anything new.
var noRights = strings.Fields(`Name Version Module Build Params Files Budget Scratch Concurrency Limits Attempts Settle Batch BatchWait
	Idle Order IgnoreOwn IgnoreHandled WaitsForServers Needs Scales Failures FromCommand Appends Overwrite`)

func TestEveryFieldOfSpecIsClassified(t *testing.T) {
	for _, f := range reflect.VisibleFields(reflect.TypeFor[script.Spec]()) {
		if isRight := widenings[f.Name] != nil; isRight == slices.Contains(noRights, f.Name) {
			t.Errorf("is Spec.%s a right? Add it to Describe, Wider and widenings, or else to noRights", f.Name)
		}
	}
}

func joined(lines []funcapi.ReviewLine) string {
	var texts []string
	for _, l := range lines {
		texts = append(texts, l.What+" "+l.Text)
	}
	return strings.Join(texts, "; ")
}

func TestWider(t *testing.T) {
	for field, cases := range widenings {
		for _, c := range cases {
			old := specOf(t, c.old)
			next := specOf(t, c.next)
			wider := Wider(old, next, 0, 0)
			if got := joined(wider); got != c.wider {
				t.Errorf("%s: from %q to %q, wider is %q, want %q", field, c.old, c.next, got, c.wider)
			}
			if len(wider) > 0 && !slices.Contains(Describe(next, 0), wider[0]) {
				t.Errorf("%s: the review of %q lacks %q", field, c.next, c.wider)
			}
			if got := Wider(next, next, 0, 0); got != nil {
				t.Errorf("%q is wider than itself: %q", c.next, got)
			}
		}
	}
	old := specOf(t, "limit calls=1/1s")
	next := specOf(t, "budget memory=1GiB; concurrency 9")
	if got := joined(Wider(old, next, 7, 0)); got != "runs as root instead of user 7" {
		t.Errorf("with another owner and more resources, wider is %q", got)
	}
	got := joined(Changes(old, next))
	if !strings.Contains(got, "1.0 GiB") || !strings.HasSuffix(got, "all workers → 9; limit calls=1/1s → none") {
		t.Errorf("the changes are %q", got)
	}
}

// TestContainedGlobsMatchNoMore judges each proof by the matcher that selects events.
func TestContainedGlobsMatchNoMore(t *testing.T) {
	r := testkit.Rand(t)
	pieces := strings.Fields(`/ / / / a b * * ** ? [!a] {a,b} {a,b/a} {*,} {,a} \* \/`)
	var globs, paths []string
	for len(globs) < 400 {
		glob := "/"
		for range 1 + r.IntN(5) {
			glob += pieces[r.IntN(len(pieces))]
		}
		if !strings.Contains(glob, "//") && !strings.HasSuffix(glob, "/") {
			globs = append(globs, glob)
		}
	}
	var grow func(p string, depth int)
	grow = func(p string, depth int) {
		for _, name := range []string{"a", "b", "ab", "*"} {
			paths = append(paths, p+"/"+name)
			if depth > 1 {
				grow(p+"/"+name, depth-1)
			}
		}
	}
	grow("", 3)
	for _, outer := range globs {
		for _, inner := range globs {
			if !globsContain([]string{outer}, inner) {
				continue
			}
			for _, p := range paths {
				if doublestar.MatchUnvalidated(inner, p) && !doublestar.MatchUnvalidated(outer, p) {
					t.Fatalf("%s is said to contain %s, but lacks %s", outer, inner, p)
				}
			}
		}
	}
}
