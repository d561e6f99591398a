package conformance

import (
	"context"
	"fmt"
	"strings"

	"golang.org/x/tools/txtar"
)

// Program is a file of package main.
type Program struct {
	Name string
	Text string
	// Entry names the parameterless function that runs the program. If it is empty, the program is
	// a script with a Handle function.
	Entry string
	// Unit groups programs that are compiled as one package, which is much faster. Their
	// declarations must not collide. If it is empty, the program is a package of its own.
	Unit string
	Want string // the expected output; see Runner
}

// Runner runs a program and returns its output, followed by a line "panic: …" or "error: …" if it
// ended that way. It returns an error if the program could not be run to its end.
type Runner func(ctx context.Context, p Program) (string, error)

// ReadPack returns the programs in a txtar archive, where each NAME.go is followed by its output in
// NAME.out. A program that is not a script has a func main.
func ReadPack(data []byte) ([]Program, error) {
	var all []Program
	for _, f := range txtar.Parse(data).Files {
		if name, ok := strings.CutSuffix(f.Name, ".go"); ok {
			p := Program{Name: name, Text: string(f.Data)}
			if strings.Contains(p.Text, "\nfunc main() {") {
				p.Entry = "main"
			}
			all = append(all, p)
			continue
		}
		if len(all) == 0 || all[len(all)-1].Name+".out" != f.Name {
			return nil, fmt.Errorf("%s does not follow its program", f.Name)
		}
		all[len(all)-1].Want = string(f.Data)
	}
	return all, nil
}

// WritePack is the inverse of ReadPack.
func WritePack(programs []Program) []byte {
	var a txtar.Archive
	for _, p := range programs {
		a.Files = append(a.Files, txtar.File{Name: p.Name + ".go", Data: []byte(p.Text)},
			txtar.File{Name: p.Name + ".out", Data: []byte(p.Want)})
	}
	return txtar.Format(&a)
}

// Same reports whether two outputs are equal, ignoring a final newline.
func Same(a, b string) bool { return strings.TrimSuffix(a, "\n") == strings.TrimSuffix(b, "\n") }
