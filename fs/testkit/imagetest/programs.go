package imagetest

import (
	"debug/elf"
	"os"
	"os/exec"
	"path"
	"slices"
	"strings"
	"testing"
)

// AddPrograms copies programs of this machine to /bin, with their shared libraries. A name without
// a slash is looked up in the PATH.
func (files Files) AddPrograms(t testing.TB, names ...string) {
	t.Helper()
	for _, name := range names {
		program, err := exec.LookPath(name)
		check(t, err)

		files.copy(t, program, "/bin/"+path.Base(name))
		for _, library := range libraries(t, program) {
			files.copy(t, library, library)
		}
	}
}

func (files Files) copy(t testing.TB, from, to string) {
	t.Helper()
	data, err := os.ReadFile(from)
	check(t, err)
	files[to] = File{Text: string(data), Mode: 0o755}
}

// libraries returns the paths of a program's shared libraries and of its loader.
func libraries(t testing.TB, program string) (paths []string) {
	t.Helper()
	f, err := elf.Open(program)
	if err != nil {
		t.Fatalf("%s is not a compiled program: %v", program, err)
	}
	dynamic := slices.ContainsFunc(f.Progs, func(p *elf.Prog) bool { return p.Type == elf.PT_INTERP })
	check(t, f.Close())
	if !dynamic {
		return nil
	}

	out, err := exec.Command("ldd", program).CombinedOutput()
	if err != nil {
		t.Fatalf("ldd %s: %v: %s", program, err, out)
	}
	for word := range strings.FieldsSeq(string(out)) {
		if path.IsAbs(word) {
			paths = append(paths, word)
		}
	}
	return paths
}
