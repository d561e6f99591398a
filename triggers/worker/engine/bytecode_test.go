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
	if len(file.Rejected) > 0 {
		t.Error(file.Rejected)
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

func TestFunctionThatIsPassedOnNeedsNoRegister(t *testing.T) {
	file := compileMain(t, `package main

import "fmt"

func fib(report func(int), n, base int) int {
	if n < 2 {
		return n * base
	}
	return fib(report, n-1, base) + fib(report, n-2, base)
}

func rare(report func(int), n int) {
	if n%40 == 39 {
		report(n)
	}
}

func passOn(report func(int), n int) int {
	if n%2 == 1 {
		rare(report, n)
	}
	return n
}

func main() {
	report := func(n int) { fmt.Print(n, " ") }
	sum := 0
	for i := range 100 {
		sum += passOn(report, i)
	}
	fmt.Print(sum, fib(report, 20, 3))
}`)

	if got, want := output(t, file), "39 79 4950 20295"; got != want {
		t.Errorf("the result is %s, want %s", got, want)
	}
	if !slices.ContainsFunc(file.Symbols, func(s object.Symbol) bool { return s.Op == object.Calculate }) {
		t.Error("fib has no bytecode")
	}
}
