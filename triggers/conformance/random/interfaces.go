package random

import (
	"slices"
	"strings"
)

// The theme of a script's interfaces that equal or embed those of the library.

const interfaceHelpers = `type (
	readingQQ interface{ Read(p []byte) (int, error) }
	problemQQ interface{ error }
	failureQQ error
	titledQQ  interface{ fmt.Stringer }
	streamQQ  interface {
		io.Reader
		io.Writer
	}
	reportQQ interface {
		error
		fmt.Stringer
	}
)

type paperQQ struct{ text string }

func (p *paperQQ) Read(b []byte) (int, error)  { return copy(b, p.text), nil }
func (p *paperQQ) Write(b []byte) (int, error) { p.text = string(b); return len(b), nil }
func (p *paperQQ) Error() string               { return "error " + p.text }
func (p *paperQQ) String() string              { return "paper " + p.text }

`

// withMethods is an interface type or a value, with the first letters of its methods.
type withMethods struct{ text, methods string }

func (w withMethods) implements(i withMethods) bool {
	return !strings.ContainsFunc(i.methods, func(m rune) bool { return !strings.ContainsRune(w.methods, m) })
}

var interfaceTypes = []withMethods{
	{"any", ""},
	{"io.Reader", "R"}, {"readingQQ", "R"}, {"interface{ io.Reader }", "R"},
	{"error", "E"}, {"problemQQ", "E"}, {"failureQQ", "E"}, {"interface{ Error() string }", "E"},
	{"fmt.Stringer", "S"}, {"titledQQ", "S"},
	{"io.ReadWriter", "RW"}, {"streamQQ", "RW"}, {"reportQQ", "ES"},
}

var interfaceValues = []withMethods{
	{`&paperQQ{"abc"}`, "RWES"}, {`&paperQQ{"xy"}`, "RWES"}, {"codeQQ(3)", "E"}, {"io.EOF", "E"}, {"time.March", "S"},
	{`strings.NewReader("some text")`, "R"},
}

// interfaceConversions declare the variable NEW of type TYPE, with the value of OLD.
var interfaceConversions = []string{
	"var NEW TYPE = OLD",
	"NEW := (TYPE)(OLD)",
	"NEW := sameQQ[TYPE](OLD)",
	"NEW := func() TYPE { return OLD }()",
	"NEW := any(OLD).(TYPE)",
	"NEWs := make([]TYPE, 40)\nfor i := range NEWs { NEWs[i] = OLD }\nNEW := NEWs[20]",
	"NEWs := make([]TYPE, 0, 40)\nfor range 40 { NEWs = append(NEWs, OLD) }\nNEW := NEWs[20]",
	"NEWc := make(chan TYPE, 1)\nNEWc <- OLD\nNEW := <-NEWc",
	"NEWm := map[TYPE]TYPE{OLD: OLD}\nNEW := NEWm[OLD]",
	"NEW := struct{ v TYPE }{OLD}.v",
}

// methodUses call a method of NEW, by its first letter.
var methodUses = map[rune][]string{
	'R': {"fmt.Println(NEW.Read(make([]byte, 2)))", "fmt.Println(io.ReadFull(NEW, make([]byte, 1)))",
		"{\nread := NEW.Read\nfmt.Println(read(make([]byte, 1)))\n}", "fmt.Println((TYPE).Read(NEW, make([]byte, 1)))"},
	'W': {`fmt.Fprint(NEW, "written")`, "{\nwrite := NEW.Write\nfmt.Println(write([]byte(\"new\")))\n}"},
	'E': {"fmt.Println(NEW.Error(), NEW)", "fmt.Println(errors.Is(NEW, io.EOF), NEW == io.EOF)",
		"{\ntext := NEW.Error\nfmt.Println(text())\n}", "fmt.Println((TYPE).Error(NEW))", "defer NEW.Error()"},
	'S': {"fmt.Println(NEW.String())", "{\ntext := NEW.String\nfmt.Println(text())\n}"},
}

func (g *generator) conversions() {
	for range 2 {
		old := pick(g, interfaceValues)
		for step := range 2 + g.IntN(3) {
			fitting := slices.DeleteFunc(slices.Clone(interfaceTypes), func(t withMethods) bool { return !old.implements(t) })
			t, name := pick(g, fitting), g.name("i")

			if step == 0 {
				g.own("var NEW TYPE = OLD", "NEW", name, "TYPE", t.text, "OLD", old.text)
			} else {
				g.own(pick(g, interfaceConversions), "NEW", name, "TYPE", t.text, "OLD", old.text)
				g.own("fmt.Println(NEW == OLD, OLD != NEW, NEW == nil)", "NEW", name, "OLD", old.text)
			}

			g.own(`fmt.Printf("%T\n", NEW)`, "NEW", name)
			for _, method := range t.methods {
				g.own(pick(g, methodUses[method]), "NEW", name, "TYPE", t.text)
			}
			old = withMethods{name, t.methods}
		}
	}
}
