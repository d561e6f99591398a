package wrap

import (
	"strings"
	"testing"
)

func TestCalledProgramsAreDeclared(t *testing.T) {
	const text = "x=$(extract a | perl -p | sort | absent)\n# git\ngit=1; echo ${git} $((git + 1))"
	dir := project(t, map[string]string{"a.sh": text, "bin/extract": "#!/bin/sh\n"})
	t.Setenv("PATH", dir+"/bin:/usr/bin:/bin")

	source := compiled(t, options("bash", "a.sh", "{file}")).Files["f.go"]
	if !strings.Contains(source, "//wake:allow run bash extract="+dir+"/bin/extract perl\n") {
		t.Error(source)
	}
}
