package script

import (
	"strings"
	"testing"

	"github.com/wakefs/wakefs/triggers/script/object"
)

// withLibrary compiles a program that calls F of a library, whose lines are separated by |.
func withLibrary(text string) (*object.File, error) {
	return CompileMain("s", map[string]string{
		"go.mod": "module example.com/s\n",
		"s.go":   "package main\nimport \"example.org/dep\"\nfunc main() { dep.F() }\n",

		"vendor/example.org/dep/dep.go": "package dep\n" + strings.ReplaceAll(text, "|", "\n"),
	})
}

func TestLibraryIsRefusedForWhatIsReached(t *testing.T) {
	const os, method = `import "os"|`, `type T struct{}|func (T) M() { os.Getpid() }|`
	for _, tt := range []struct{ name, text, want string }{
		{
			"a call", os + "func F() { g() }|func g() { os.Getpid() }",
			"vendor/example.org/dep/dep.go:4:15: library example.org/dep uses os.Getpid, which is not available to " +
				"scripts (reached through main.main, dep.F, dep.g)",
		},
		{"init", os + "func F() {}|func init() { os.Getpid() }", "through dep.init)"},
		{"an initializer", os + "func F() {}|var pid = os.Getpid()", "through dep.pid)"},
		{"a table", os + "func F() { _ = all }|var all = []any{os.Getpid}", "uses os.Getpid"},
		{"a field", os + "func F() { _ = T{} }|type T struct{ f *os.File }", "uses os.File"},
		{"a method value", os + method + "func F() { _ = T{}.M }", "dep.T.M)"},
		{"an interface", os + method + "func F() { any(struct{ T }{}).(interface{ M() }).M() }", "dep.T.M)"},
		{"a constraint", os + method + "func F() { g(T{}) }|func g[X interface{ M() }](x X) { x.M() }", "dep.T.M)"},
		{"a generic type", os + "type G[X any] []X|func (G[X]) M() { os.Getpid() }|func F() { G[int]{}.M() }", "dep.G.M)"},
		{"a callback", os + "type T int|func (*T) String() string { return os.TempDir() }|func F() { _ = T(1) }", "dep.T.String)"},
		{"another name", `import u "unsafe"|func F() { _ = u.Sizeof(1) }`, "uses unsafe.Sizeof"},
		{"a part of a package", `import "io/ioutil"|func F() { ioutil.ReadFile("") }`, "uses ioutil.ReadFile"},
		{"a hidden name", `import "time"|func F() { _ = time.AfterFunc }`, "uses time.AfterFunc"},
		{"a hidden method", `import "encoding/json"|func F() { new(json.MarshalerError).Type.Kind() }`, "uses reflect."},
		{"assembly", "func F()", "uses assembly"},
		{"embed", `import _ "embed"|//go:embed x|var x string|func F() { _ = x }`, "uses //go:embed"},
		{"side effects", `import _ "expvar"|func F() {}`, `package "expvar" is not available`},
		{"no qualifier", `import . "syscall"|func F() { Getpid() }`, `package "syscall" is not available`},
		{"a hidden name without one", `import . "os"|func F() { Getpid() }`, "uses os.Getpid"},
		{"cgo", `import "C"|func F() {}`, "without cgo"},
		{"a type error", `func F() {}|func g() int { return "" }`, "cannot use"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if _, err := withLibrary(tt.text); err == nil || !strings.Contains(err.Error(), tt.want) {
				t.Errorf("got %v\nwant %s", err, tt.want)
			}
		})
	}
}

func TestLibraryCodeIsNotMultiplied(t *testing.T) {
	file, err := withLibrary(`type T struct{}|var s string|` +
		`func (*T) Used() { defer func() {}(); s = "is called" }|func (*T) Unused() { s = "never called" }|` +
		`func F() { any(&T{}).(interface{ Used() }).Used() }`)
	if err != nil {
		t.Fatal(err)
	}
	for method, want := range map[string]int{"Used": 1, "Unused": 0} {
		if got := strings.Count(file.Text, "dep.T)."+method+"\n"); got != want {
			t.Errorf("the program has %d copies of %s, want %d", got, method, want)
		}
	}
}
