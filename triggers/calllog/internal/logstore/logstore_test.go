package logstore

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestBackward(t *testing.T) {
	var want []string
	for i, size := range []int{1, readBlock - 2, 7, readBlock, 5 * readBlock, 1, readBlock - 1, 3} {
		want = append(want, strings.Repeat(fmt.Sprint(i), size))
	}
	for _, end := range []string{"\n", ""} {
		name := filepath.Join(t.TempDir(), "log")
		must(t, os.WriteFile(name, []byte(strings.Join(want, "\n")+end), 0o600))

		var got []string
		must(t, Backward(name, func(line []byte) bool {
			got = slices.Insert(got, 0, string(line))
			return true
		}))
		if !slices.Equal(got, want) {
			t.Errorf("with the end %q, %d lines: %.9q", end, len(got), got)
		}
	}
}

func TestQuietFunctionKeepsItsLines(t *testing.T) {
	const maxFile, maxTotal = 1000, 10_000
	dir := t.TempDir()
	s := New(dir, maxFile, maxTotal)
	defer s.Close()
	lines := func(function string) (list []string) {
		must(t, s.Backward(function, "x", func(line []byte) bool {
			list = append(list, string(line))
			return true
		}))
		return list
	}

	must(t, s.Append("quiet", "x", []byte("once\n")))
	for i := range 25 {
		must(t, s.Append("busy", "x", fmt.Appendf(nil, "%-99d\n", i)))
	}
	if got := lines("busy"); len(got) != 15 || strings.TrimSpace(got[0]) != "24" || strings.TrimSpace(got[14]) != "10" {
		t.Errorf("after two rotations: %.3q", got)
	}

	for i := range 1000 {
		must(t, s.Append(fmt.Sprint(i%(2*maxOpen)), "x", fmt.Appendf(nil, "%99d\n", i)))
	}
	if got := lines("quiet"); !slices.Equal(got, []string{"once"}) {
		t.Errorf("the quiet function has %q", got)
	}

	entries, err := os.ReadDir(dir)
	must(t, err)
	var total int64
	for _, e := range entries {
		info, err := e.Info()
		must(t, err)
		total += info.Size()
	}
	if total > maxTotal+maxFile {
		t.Errorf("the folder has %d bytes", total)
	}
}
