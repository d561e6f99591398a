package engine

import (
	"io"
	"os"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/script/object"
)

// BenchmarkStart measures how long a blank worker takes to load a script.
func BenchmarkStart(b *testing.B) {
	for _, name := range []string{"textract", "csv2json"} {
		src, err := os.ReadFile("../../examples/" + name + "/" + name + ".go")
		if err != nil {
			b.Fatal(err)
		}
		b.Run(name, func(b *testing.B) {
			prog, err := script.Compile(name, map[string]string{name + ".go": string(src)})
			if err != nil {
				b.Fatal(err)
			}
			b.ReportMetric(float64(len(prog.Image)), "bytes")
			for b.Loop() {
				file, err := object.Decode(prog.Image)
				if err != nil {
					b.Fatal(err)
				}
				if _, err := Start(file, io.Discard); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

// TestNoReflection checks that a template cannot call methods of package reflect through an error
// that contains a reflect.Type or reflect.Value.
func TestNoReflection(t *testing.T) {
	file, err := script.CompileMain("p", map[string]string{"p.go": `package main

import (
	"encoding/json"
	"fmt"
	"text/template"
)

type T struct{ N int }

func (T) Hi() string { return "hi" }

func main() {
	err := json.Unmarshal([]byte("[1]"), new(string))
	for _, text := range []string{"{{.E.Value}} {{.T.Hi}}", "{{.E.Type.NumMethod}}", "{{(.E.Type.Method 0).Func}}"} {
		t := template.Must(template.New("t").Parse(text + "\n"))
		if err := t.Execute(out, map[string]any{"E": err, "T": T{}}); err != nil {
			fmt.Println("refused")
		}
	}
	if err := template.Must(template.New("t").Parse("{{.E.Type.Elem}}")).Execute(out, map[string]error{"E": err}); err != nil {
		fmt.Println("refused")
	}
}

var out = writer{}

type writer struct{}

func (writer) Write(b []byte) (int, error) { return fmt.Print(string(b)) }
`})
	if err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	s, err := Start(file, &out)
	if err != nil {
		t.Fatal(err)
	}
	s.Entry.(func())()
	if want := "array hi\nrefused\nrefused\nrefused\n"; out.String() != want {
		t.Errorf("got %q, want %q", out.String(), want)
	}
}
