package terminal

import (
	"os"
	"reflect"
	"testing"
)

// Stored versions have records like this one, so it never changes.
const golden = "testdata/all.terminal"

func TestGolden(t *testing.T) {
	want := &Record{Home: Temporary, CurrentPath: "/srv/job", HomePath: "/home/ada", Above: []string{"etc"}, Own: []string{"./*.csv"}, Entries: []Entry{
		{Kind: Folder, Path: "./archive"},
		{Kind: Copy, Path: "~/.gitconfig", ModTime: 1767225600, Data: "[user]\n"},
		{Kind: Copy, Path: "./.empty", ModTime: -1},
		{Kind: Program, Path: "~/bin/tool", ModTime: 1767225600, Data: "#!/bin/sh\n"},
		{Kind: Link, Path: "./model.bin", Data: "/srv/lab/a model.bin"},
		{Kind: LeftOut, Path: "./a\n\"\xff", ModTime: 1767225600, Size: 120},
		{Kind: LeftOutFolder, Path: "./samples"},
		{Kind: Awaited, Path: "./private.db"},
	}}
	text, err := os.ReadFile(golden)
	if err != nil {
		t.Fatal(err)
	}

	if got, err := Parse(string(text)); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("it reads %+v, %v", got, err)
	}
	if got := want.String(); got != string(text) {
		t.Errorf("it writes:\n%s", got)
	}
}

func TestRefusedLines(t *testing.T) {
	for _, line := range []string{`folder "/etc"`, `folder "./../x"`, `folder "./"`, `socket "./x"`, `left-out "./x" 1 -1`, "home"} {
		if _, err := Parse(line); err == nil {
			t.Errorf("%s is accepted", line)
		}
	}
}

func FuzzParse(f *testing.F) {
	text, err := os.ReadFile(golden)
	if err != nil {
		f.Fatal(err)
	}
	f.Add(string(text))

	f.Fuzz(func(t *testing.T, text string) {
		r, err := Parse(text)
		if err != nil {
			return
		}
		if again, err := Parse(r.String()); err != nil || !reflect.DeepEqual(again, r) {
			t.Errorf("%+v is read back as %+v, %v", r, again, err)
		}
	})
}

func TestNames(t *testing.T) {
	for p, want := range map[string]string{
		"./a": "./a", "./a/b/c": "./a", "~/.config/rclone/rclone.conf": "~/.config/rclone", "~/.local/share/x/y": "~/.local/share/x",
	} {
		if got := Top(p); got != want {
			t.Errorf("the top of %s is %s", p, got)
		}
	}

	r := Record{Own: []string{"./*.csv", "~/.m2", "./[1]"}}
	for p, want := range map[string]bool{"./a.csv": true, "./d/a.csv": false, "~/.m2/x/y": true, "./.m2": false, "./[1]": true} {
		if r.Owns(p) != want {
			t.Errorf("Owns(%s) is not %v", p, want)
		}
	}
}
