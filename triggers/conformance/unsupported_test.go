package conformance

import (
	"strings"
	"testing"
)

// TestUnsupported checks that an unsupported construct is rejected with its position, at compile
// time or when it is reached.
func TestUnsupported(t *testing.T) {
	run := scripts(t)
	for _, c := range []struct{ name, text, want string }{
		{"reflection through an error", `package main

import "encoding/json"

func main() {
	_, err := json.Marshal(func() {})
	println(err.(*json.UnsupportedTypeError).Type.Elem())
}
`, "test.go:7:48: reflect.Type.Elem is not available to scripts"},
		{"raw memory through an error", `package main

import "encoding/json"

type list struct{ next *list }

func main() {
	_, err := json.Marshal(&list{})
	p := err.(*json.UnsupportedValueError).Value.UnsafePointer()
	*(*int)(p) = 1
}
`, "test.go:9:47: reflect.Value.UnsafePointer is not available to scripts"},
		{"a generic type of a compiled package", `package main

import "hash/maphash"

func main() { println(maphash.ComparableHasher[int]{}.Equal(1, 1)) }
`, "test.go:5:31: maphash.ComparableHasher is not available to scripts: declare a type"},
		{"a panic in an initializer", `package main

import "strconv"

func must(s string) int {
	n, err := strconv.Atoi(s)
	if err != nil {
		panic(err)
	}
	return n
}

var a, b = 1, must("x")

func main() { println(a, b) }
`, "test.go:13:19: in init"},
		{"an interface in gob", `package main

import (
	"encoding/gob"
	"fmt"
	"io"
)

type Shape interface{ Area() int }
type Drawing struct{ S []Shape }

func main() {
	fmt.Println(gob.NewEncoder(io.Discard).Encode(Drawing{}))
}
`, "test.go:13:48: encoding/gob cannot take Drawing, because the field S of Drawing has an interface of the script"},
		{"an interface in gob, behind any", `package main

import (
	"encoding/gob"
	"fmt"
	"io"
)

type Shape interface{ Area() int }
type Drawing struct{ S []Shape }

func main() {
	fmt.Println(gob.NewEncoder(io.Discard).Encode(any(Drawing{})))
}
`, "gob: main.Shape is an interface declared by the script: use a concrete type (at test.go:13)"},
		{"the address of an interface as that of another", `package main

type Problem interface{ error }

func main() {
	var p Problem
	println(*(*error)(&p) == nil)
}
`, "test.go:7:19: scripts cannot convert *main.Problem to *error"},
	} {
		t.Run(c.name, func(t *testing.T) {
			out, err := run(t.Context(), Program{Name: "test", Text: c.text, Entry: "main"})
			if err != nil {
				out += err.Error()
			}
			if !strings.Contains(out, c.want) {
				t.Errorf("got %q, want %q", out, c.want)
			}
		})
	}
}
