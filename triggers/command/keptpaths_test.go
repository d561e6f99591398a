package command

import (
	"os"
	"testing"
)

func TestKeptSandboxSeesAReplacedFile(t *testing.T) {
	t.Parallel()
	w := keptWorld(t, nil)
	table := machineDir(t) + "/table"
	replaceFile(t, table, "old")
	w.show(table)

	for _, want := range []string{"old", "new"} {
		if got := w.ok(shell("cat " + table)); got != want {
			t.Errorf("it reads %q, want %q", got, want)
		}
		replaceFile(t, table, "new")
	}
}

func TestKeptSandboxSeesChangesInAFolder(t *testing.T) {
	t.Parallel()
	w := keptWorld(t, nil)
	dir := machineDir(t)
	replaceFile(t, dir+"/replaced", "1")
	replaceFile(t, dir+"/removed", "2")
	w.show(dir)

	read := shell("cd " + dir + "; for f in replaced removed added; do cat $f 2>/dev/null || printf -; done")
	if got := w.ok(read); got != "12-" {
		t.Errorf("at first it reads %q", got)
	}
	first := w.sleeper()

	replaceFile(t, dir+"/replaced", "3")
	if err := os.Rename(dir+"/removed", dir+"/added"); err != nil {
		t.Fatal(err)
	}
	if got := w.ok(read); got != "3-2" {
		t.Errorf("after the changes it reads %q", got)
	}
	if first == nil || w.sleeper() != first {
		t.Error("the second program had a new sandbox")
	}
}
