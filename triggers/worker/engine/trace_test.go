package engine

import (
	"io"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/triggers/script"
)

// TestTrace checks that a panic's stack trace includes inlined functions and those first tried as
// bytecode, with their lines.
func TestTrace(t *testing.T) {
	for _, tt := range []struct{ name, text, want string }{
		{"inlined", `package main

import "slices"

type T struct {
	next *T
	v    int
}

func get(t *T) int {
	return t.v
}

func sum(t *T) int {
	n := get(t)
	return n +
		get(t.next)
}

func main() {
	slices.IndexFunc([]int{1, 2}, func(i int) bool {
		return sum(&T{}) == i
	})
}
`, `p.go:11: panic: runtime error: invalid memory address or nil pointer dereference
	p.go:11: in get
	p.go:17: in sum
	p.go:22: in main.func1
	p.go:21: in main
`},
		{"bytecode", `package main

func quotients(a, b int) (s int) {
	for i := range 2 {
		s += a / (b - i)
	}
	return s
}

func first(list []int) int {
	list = append(list, 1)
	return quotients(list[0], 1)
}

func main() {
	first(nil)
}
`, `p.go:5: panic: runtime error: integer divide by zero
	p.go:5: in quotients
	p.go:12: in first
	p.go:16: in main
`},
		{"bytecode in a package", `package main

import "slices"

func main() {
	list := []int{1}
	list = append(list, 2)[:0]
	println(
		slices.Max(list))
}
`, `p.go:9: panic: slices.Max: empty list
	p.go:9: in main
`},
	} {
		t.Run(tt.name, func(t *testing.T) {
			file, err := script.CompileMain("p", map[string]string{"p.go": tt.text})
			if err != nil {
				t.Fatal(err)
			}
			s, err := Start(file, io.Discard)
			if err != nil {
				t.Fatal(err)
			}
			defer func() {
				if _, where := s.Panicked(recover()); where != tt.want {
					t.Errorf("got:\n%swant:\n%s", where, tt.want)
				}
			}()
			s.Entry.(func())()
		})
	}
}

// TestTraceInPackages checks the positions in an imported package, whose files may have the same
// names as the script's.
func TestTraceInPackages(t *testing.T) {
	files := map[string]string{
		"go.mod": "module example.com/p\n",
		"p.go": `package main

import "example.com/p/list"

func main() {
	list.List{}.Last()
}
`,
		"list/p.go": `package list

type List []int

func (l List) Last() int {
	defer func() {}()
	return at(l, len(l))
}

func at(l List, i int) int { return l[i] }
`,
	}
	const inside = `list/p.go:10: panic: runtime error: index out of range [0] with length 0
	list/p.go:10: in example.com/p/list.at
	list/p.go:7: in (example.com/p/list.List).Last
`
	start := func() (*Script, error) {
		file, err := script.CompileMain("p", files)
		if err != nil {
			t.Fatal(err)
		}
		return Start(file, io.Discard)
	}
	s, err := start()
	if err != nil {
		t.Fatal(err)
	}
	func() {
		defer func() {
			if _, where := s.Panicked(recover()); where != inside+"\tp.go:6: in main\n" {
				t.Errorf("in a call:\n%s", where)
			}
		}()
		s.Entry.(func())()
	}()

	files["list/q.go"] = "package list\n\nvar X = List{}.Last()\n"
	want := inside + "\tlist/q.go:3:20: in example.com/p/list.init\n\twhile initializing"
	if _, err := start(); err == nil || !strings.HasPrefix(err.Error(), want) {
		t.Errorf("in an initializer:\n%v", err)
	}
}
