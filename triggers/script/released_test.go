package script

import (
	"reflect"
	"testing"
	"time"

	"github.com/wakefs/wakefs/triggers/wake"
)

// TestReleasedDirectives checks that directives saved with release 0.1.0 keep their meaning.
func TestReleasedDirectives(t *testing.T) {
	spec, err := Parse("s", one(`//wake:on arrive,create,close,rename,remove,attrib /in/** /more/*.{a,b} !/in/not/**
//wake:every "*/5 2 * * *"
//wake:budget cpu=2s wall=10s memory=64MiB read=1GiB write=2GB ops=10000
//wake:concurrency 3
//wake:retry 9
//wake:settle 2s
//wake:batch 100 5s
//wake:idle
//wake:order directory
//wake:limit calls=100/1m cpu=30s/1h
//wake:allow http https://hooks.example.com/in/
//wake:secret key other-key`+body))
	if err != nil {
		t.Fatal(err)
	}
	want := &Spec{
		Name: "s", Version: spec.Version,
		Rules: []Rule{{
			Events: []wake.EventType{"arrive", "create", "close", "rename", "remove", "attrib"},
			Globs:  []string{"/in/**", "/more/*.{a,b}"}, Exclude: []string{"/in/not/**"},
		}},
		Budget: wake.Budget{
			CPU: 2 * time.Second, Wall: 10 * time.Second, Memory: 64 << 20, Read: 1 << 30, Write: 2e9, Ops: 10000,
		},
		Concurrency: 3, Attempts: 9, Settle: 2 * time.Second, Every: "*/5 2 * * *", Batch: 100,
		BatchWait: 5 * time.Second, Idle: true,
		Limits: []Limit{{Calls: 100, Per: time.Minute}, {CPU: 30 * time.Second, Per: time.Hour}}, Order: "directory",
		HTTP: []string{"https://hooks.example.com/in/"}, Secrets: []string{"key", "other-key"},
	}
	if !reflect.DeepEqual(spec, want) {
		t.Errorf("got  %+v\nwant %+v", spec, want)
	}
}

// TestReleasedUselessRules checks that a stored function whose rules can never match still loads,
// although a new one is rejected.
func TestReleasedUselessRules(t *testing.T) {
	files := one("//wake:on arrive /x/* /x/*,/y/* /triggers/*" + body)
	if _, err := Compile("s", files); err == nil {
		t.Error("a new script with such rules is accepted")
	}
	prog, err := Load("s", Pack("s", files))
	if err != nil || !prog.Spec.Wakes(wake.Arrive, "/x/a", "") {
		t.Error(err)
	}
	for _, glob := range []string{`/x/a\,/b`, "/x/a,b", "/x/{a,/b}", "/**"} {
		if _, err := Compile("s", one("//wake:on arrive "+glob+" !/triggers/**"+body)); err != nil {
			t.Error(err)
		}
	}
	if _, err := Compile("s", one("//wake:on rename /triggers/*"+body)); err != nil {
		t.Errorf("a rule for renames out of /triggers was rejected: %v", err)
	}
}

// TestReleasedBuildConstraints loads a function as release 0.10.0 stored it: without the library's
// file for Go 1.27, like those of golang.org/x/text.
func TestReleasedBuildConstraints(t *testing.T) {
	stored := Pack("s", map[string]string{
		"go.mod": "module example.com/s\n\ngo 1.26.0\n",
		"s.go": `//wake:on arrive /**
package s

import (
	"example.org/dep"
	"github.com/wakefs/wakefs/triggers/wake"
)

func Handle(*wake.Context, wake.Event) error { return dep.F() }
`,
		"vendor/example.org/dep/old.go": "//go:build !go1.27\n\npackage dep\n\nfunc F() error { return nil }\n",
	})
	if _, err := Load("s", stored); err != nil {
		t.Error(err)
	}
}
