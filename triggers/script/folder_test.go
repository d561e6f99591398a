package script

import "testing"

func TestFolderOf(t *testing.T) {
	spec, err := Parse("s", one("//wake:on ready /in/**/*.d/ !/in/old/** !/**/*.pid\n//wake:settle 1m\n//wake:ignore own"+body))
	if err != nil {
		t.Fatal(err)
	}
	for file, want := range map[string]string{
		"/in/a.d/1": "/in/a.d", "/in/x/a.d/b.d/1": "/in/x/a.d", "/in/a.d/1.part": "/in/a.d",
		"/in/a.d": "", "/in/a/1": "", "/in/old/a.d/1": "", "/in/a.d/server.pid": "",
	} {
		if got := spec.FolderOf(file); got != want {
			t.Errorf("%s is in the folder %q, want %q", file, got, want)
		}
	}
}

func TestRefusedFolderRules(t *testing.T) {
	const settle = "\n//wake:settle 1m"
	for directives, want := range map[string]string{
		"ready /in/":                                 `s.go:1:1: "/in/" selects folders: say how long one must be quiet`,
		"ready /in/**/" + settle:                     `s.go:1:17: "/in/**/" does not say which of the folders is a delivery; write "/in/*/"`,
		"ready,remove /in/*/" + settle:               `s.go:1:24: "/in/*/" selects folders, which have only the event ready`,
		"ready /in/*/\n//wake:needs {name}" + settle: `s.go:1:1: "/in/*/" selects folders, which do not go with //wake:needs`,
		"arrive /in/*/" + settle:                     `s.go:1:18: no path can match "/in/*/"`,
	} {
		wantError(t, "//wake:on "+directives+body, want)
	}
}
