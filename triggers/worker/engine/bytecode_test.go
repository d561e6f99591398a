package engine

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/script/calc"
	"github.com/wakefs/wakefs/triggers/script/object"
	"github.com/wakefs/wakefs/triggers/worker/internal/loops"
)

func compileMain(t *testing.T, text string) *object.File {
	t.Helper()
	file, err := script.CompileMain("loops", map[string]string{"loops.go": text})
	if err != nil {
		t.Fatal(err)
	}
	return file
}

func output(t *testing.T, file *object.File) string {
	t.Helper()
	var out strings.Builder
	s, err := Start(file, &out)
	if err != nil {
		t.Fatal(err)
	}

	s.Entry.(func())()
	return out.String()
}

func TestJobsHaveBytecode(t *testing.T) {
	interpreted := []string{"Bases", "Redact"} // each iteration needs a map or a strings.Builder

	for _, l := range loops.Jobs {
		file := compileMain(t, l.Script())
		if got, want := output(t, file), fmt.Sprint(l.Run()); got != want {
			t.Errorf("%s is %s, and compiled %s", l.Name, got, want)
		}

		advances := slices.ContainsFunc(file.Symbols, func(s object.Symbol) bool { return s.Op == object.Advance })
		if advances == slices.Contains(interpreted, l.Name) {
			t.Errorf("%s has bytecode: %v", l.Name, advances)
		}
	}
}

// A planted fault shows whether the bytecode has run.
func TestBytecodeNeedsItsLayouts(t *testing.T) {
	file := compileMain(t, `package main

import "fmt"

func main() {
	sum := &struct{ flag bool; n int }{}
	for i := 0; i < 100; i++ {
		sum.n += 7
	}
	fmt.Print(sum.n)
}`)

	code, err := calc.Decode(file.Calc)
	if err != nil {
		t.Fatal(err)
	}
	code[slices.IndexFunc(code, func(i calc.Instr) bool { return i.Do == calc.AddK && i.K == 7 })].K = 8
	file.Calc = code.Encode()
	if got := output(t, file); got != "800" {
		t.Errorf("the bytecode gives %s", got)
	}

	file.CalcLayouts[0].Offsets[1]--
	if got := output(t, file); got != "700" {
		t.Errorf("with another layout, the result is %s", got)
	}
}
