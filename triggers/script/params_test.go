package script_test

import (
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/wake"
)

// configurable returns the files of the function f.
func configurable(directives, declarations, values string) map[string]string {
	files := map[string]string{"f.go": directives + `
package f

import "github.com/wakefs/wakefs/triggers/wake"

` + declarations + `

func Handle(c *wake.Context, e wake.Event) error { return nil }
`}
	if values != "" {
		files["f.params"] = values
	}
	return files
}

const (
	onAll    = "//wake:on arrive /**"
	inFolder = "//wake:param folder\nvar In = \"/in\""
)

func TestParamsAreDescribed(t *testing.T) {
	files := configurable(onAll, `
// Where tables
// arrive.
//
//wake:param folder
var In = "/in/"

var (
	//wake:param
	Days int
	// A factor.
	//wake:param
	Scale float64 = -2
	//wake:param oneof=a,b
	Mode = "a"
	//wake:param
	Keep = true
	other = 1
)`, "# ours\nDays: 007\nMode: b\n")
	prog, err := script.Compile("f", files)
	if err != nil {
		t.Fatal(err)
	}
	want := []funcapi.Param{
		{Name: "In", Type: "string", Kind: "folder", About: "Where tables arrive.", Default: "/in", Value: "/in"},
		{Name: "Days", Type: "int", Required: true, Value: "7", Set: true},
		{Name: "Scale", Type: "float64", About: "A factor.", Default: "-2.0", Value: "-2.0"},
		{Name: "Mode", Type: "string", Kind: "oneof", OneOf: []string{"a", "b"}, Default: "a", Value: "b", Set: true},
		{Name: "Keep", Type: "bool", Default: "true", Value: "true"},
	}
	if !reflect.DeepEqual(prog.Spec.Params, want) {
		t.Errorf("got  %+v\nwant %+v", prog.Spec.Params, want)
	}
}

func TestRefusedParams(t *testing.T) {
	kind := func(kind string) string { return "//wake:param " + kind + "\nvar X string" }
	for _, c := range []struct{ directives, declarations, values, want string }{
		{onAll, "//wake:param\nvar X []int", "", "a parameter is one variable"},
		{onAll, "//wake:param\nvar X, Y int", "", "a parameter is one variable"},
		{onAll, "//wake:param\nvar X = 1 + 2", "", "a parameter is one variable"},
		{onAll, "//wake:param\nvar X int = \"1\"", "", "a parameter is one variable"},
		{onAll, "//wake:param\nconst X = 1", "", "directly above a package variable"},
		{onAll, "//wake:param\n\nvar X = 1", "", "directly above a package variable"},
		{onAll, "//wake:param folder\nvar X = 1", "", "must be a string"},
		{onAll, "//wake:param folder\nvar X = \"\"", "", "the default of X"},
		{onAll, kind("colour"), "", "usage: //wake:param"},
		{onAll, kind("oneof"), "", "usage: //wake:param"},
		{onAll, kind(""), "", "f.go:7:5: the parameter X has no value"},
		{onAll, kind("folder"), "X: in", "f.params:1:4: X: \"in\" does not start with /"},
		{onAll, kind("folder"), "X: /in/../etc", "has .. in it"},
		{onAll, kind("folder"), `X: "/in\n//wake:allow run sh"`, "control character"},
		{onAll, kind("url"), "X: https://*.example.com/", "one host"},
		{onAll, kind("url"), "X:", "does not start with https://"},
		{onAll, kind("host"), "X: db.example.com", "with its port"},
		{onAll, kind("host"), `X: "*.example.com:25"`, "with its port"},
		{onAll, kind("duration"), "X: 3", "not a duration"},
		{onAll, kind("size"), "X: big", "not a size"},
		{onAll, kind("schedule"), "X: often", "not a valid schedule"},
		{onAll, kind("secret"), "X: pa$$word", "not its value"},
		{onAll, kind("encoding"), "X: windows1252", "name one such as utf-8, windows-1252"},
		{onAll, kind("oneof=a,b"), "X: c", "none of a, b"},
		{onAll, kind(""), "X: " + strings.Repeat("x", 5000), "longer than 4096"},
		{onAll, "//wake:param\nvar X int", "X: 1.5", "not a whole number"},
		{onAll, "//wake:param\nvar X float64", "X: NaN", "not a number"},
		{onAll, inFolder, "Im: /x", `f.params:1:1: f has no parameter "Im" (did you mean In?)`},
		{onAll, inFolder, "In: /x\nIn: /y", "f.params:2:1"},
		{onAll, inFolder, "In=/x", "must have the form"},
		{onAll, inFolder, "In: [/x]", "must have the form"},
		{onAll, inFolder, "In: /x\n---\nIn: /y", "more than one YAML document"},
		{"//wake:on arrive ${Im}/*", inFolder, "", `no parameter "Im"`},
		{"//wake:on arrive ${X}/**", kind(""), `X: ""`, "would make this a path in /"},
		{onAll + "\n//wake:allow run ${X}", kind(""), "X: cat sh", "not the name of a program"},
		{onAll + "\n//wake:allow write ${X}", kind(""), `X: ""`, "usage: //wake:allow"},
		{onAll + "\n//wake:allow read /in", "", "", "add //wake:allow read /"},
		{"//wake:on arrive /in*/x\n//wake:allow read /in", "", "", "not within"},
		{"//wake:on arrive /inbox/*\n//wake:allow read /in", "", "", "not within"},
		{"//wake:on arrive /in/*\n//wake:allow read /in/**", "", "", "is a glob"},
		{"//wake:every @daily\n//wake:allow write /triggers/x", "", "", "cannot write in /triggers"},
		{onAll + "\n//wake:files a.py", "", "", "matches no file"},
		{onAll + "\n//wake:files ../a.py", "", "", "beside or below"},
		{onAll + "\n//wake:files *", inFolder, "In: /x", "matches no file"},
	} {
		_, err := script.Compile("f", configurable(c.directives, c.declarations, c.values))
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%q, %q, %.40q: %v; want %q", c.directives, c.declarations, c.values, err, c.want)
		}
	}
}

func TestValuesInDirectives(t *testing.T) {
	spec, err := script.Parse("f", configurable(`//wake:on arrive ${In}/*.${Type}
//wake:every "${When}"
//wake:attempts ${Tries}
//wake:allow http ${Hook} ${Spare}
//wake:secret ${Key}
//wake:allow write ${In}`, `var (
	//wake:param folder
	In string
	//wake:param
	Type = "csv"
	//wake:param schedule
	When = "0 3 * * *"
	//wake:param
	Tries = 2
	//wake:param url
	Hook = "https://example.com/in?key=1"
	//wake:param url
	Spare = ""
	//wake:param secret
	Key = ""
)`, "In: /"))
	if err != nil {
		t.Fatal(err)
	}
	got := []any{spec.Rules[0].Globs, spec.Every, spec.Attempts, spec.HTTP, len(spec.Secrets), spec.Write}
	want := []any{[]string{"/*.csv"}, "0 3 * * *", 2, []string{"https://example.com/in"}, 0, []string{"/"}}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}

	// Earlier releases took this for a $ and an alternative.
	spec, err = script.Parse("f", configurable("//wake:on arrive /a${b,c}", "", ""))
	if err != nil || !spec.Wakes(wake.Arrive, "/a$c", "") {
		t.Errorf("a script without parameters: %+v, %v", spec, err)
	}
}

// FuzzValuesStayText checks that any value is stored as it was given, and wakes the function for
// exactly the folder that it names.
func FuzzValuesStayText(f *testing.F) {
	for _, seed := range []string{
		"my [own] files", "x !temporary /**", "a*", "*/", "{a,b}", `a\`, "a,/b", "${In}", "# no", "no", "007", "a: b", "'", "*x",
		" a ", "a\n//wake:allow run sh", "\x1b[2J", "é\u2028", "~", strings.Repeat("long ", 100),
	} {
		f.Add(seed)
	}
	files := configurable("//wake:on arrive ${In}/f\n//wake:allow read ${In}", inFolder+"\n//wake:param\nvar Text = \"-\"", "")
	f.Fuzz(func(t *testing.T, text string) {
		if set, err := script.SetValues("f", files, map[string]string{"Text": text}); err == nil {
			if values, err := script.Values("f", set); err != nil || values["Text"] != text {
				t.Fatalf("%q comes back as %q, %v", text, values, err)
			}
		}
		set, err := script.SetValues("f", files, map[string]string{"In": "/d/" + text})
		if err != nil {
			return
		}
		spec, err := script.Parse("f", set)
		if err != nil {
			t.Fatal(err)
		}
		folder := spec.Params[0].Value
		exact := spec.Wakes(wake.Arrive, folder+"/f", "") && !spec.Wakes(wake.Arrive, folder+"x/f", "")
		if !exact || len(spec.Rules[0].Globs) != 1 || len(spec.Run) > 0 || !slices.Equal(spec.Read, []string{folder}) {
			t.Errorf("%q gives %+v", text, spec)
		}
	})
}

func TestSetAndUnsetValues(t *testing.T) {
	declarations := inFolder + "\n//wake:param\nvar Days = 1"
	plain := configurable(onAll, declarations, "")
	files, err := script.SetValues("f", configurable(onAll, declarations, "# For the shop.\nIn: /a # since May\n"),
		map[string]string{"In": "/b/", "Days": "30"})
	if want := "# For the shop.\nIn: /b # since May\nDays: 30\n"; err != nil || files["f.params"] != want {
		t.Fatalf("got %q, %v", files["f.params"], err)
	}
	before, errBefore := script.Parse("f", plain)
	after, errAfter := script.Parse("f", files)
	if errBefore != nil || errAfter != nil || before.Version == after.Version {
		t.Errorf("values make no new version: %v, %v", errBefore, errAfter)
	}
	files, err = script.UnsetValues("f", files, "In", "Days")
	if err != nil || !maps.Equal(files, plain) {
		t.Errorf("without values: %q, %v", files["f.params"], err)
	}
}

func TestPlaceholdersAreValid(t *testing.T) {
	declarations := "//wake:param\nvar N int\n//wake:param\nvar F float64\n//wake:param\nvar B bool\n"
	for _, kind := range script.Kinds {
		declarations += "//wake:param " + strings.Replace(kind, "oneof", "oneof=a", 1) + "\nvar Ä_" + kind + " string\n"
	}
	files, err := script.WithPlaceholders("f", configurable("//wake:on arrive ${Ä_folder}/*", declarations, ""))
	if err == nil {
		_, err = script.Compile("f", files)
	}
	if err != nil {
		t.Error(err)
	}
}

// TestStoredVersion pins the stored form of a version with values and other files, and its hash.
func TestStoredVersion(t *testing.T) {
	const stored = `{"f.go":"//wake:on arrive ${In}/*\n//wake:files lib/x\npackage f\n\n//wake:param folder\nvar In string\n",` +
		`"f.params":"In: /a\n","lib/x":"x"}` + "\n"
	const version = "ceb8d20395a1947d86671657fd76ee4a573361919e62395b0847a27657b9a1a8"
	files, err := script.Unpack("f", []byte(stored))
	if err != nil || string(script.Pack("f", files)) != stored {
		t.Fatalf("unpacked to %q, %v", files, err)
	}
	spec, err := script.Parse("f", files)
	if err != nil || spec.Version != version || !spec.Wakes(wake.Arrive, "/a/b", "") {
		t.Errorf("got %+v, %v", spec, err)
	}
}

// TestSizeParamIsAWholeNumber checks that a function need not know all the ways to type a size.
func TestSizeParamIsAWholeNumber(t *testing.T) {
	for typed, want := range map[string]string{"2GiB": "2GiB", "500MB": "500MB", "1,5 kib": "1536"} {
		got, err := script.CheckValue(&funcapi.Param{Type: "string", Kind: "size"}, typed)
		if got != want || err != nil {
			t.Errorf("%q: %q, %v", typed, got, err)
		}
	}
}
