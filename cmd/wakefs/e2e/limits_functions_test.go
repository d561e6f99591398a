//go:build limits

package e2e

import (
	"archive/zip"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"image"
	"image/png"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs/testkit"
)

// limitScript returns a function f that runs body, and then writes /out/NAME.
func limitScript(directives, body string) string {
	return `//wake:on ready /in/*
//wake:attempts 1
//wake:budget cpu=10m wall=15m memory=1GiB ops=1000000
` + directives + `
package f

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/wakefs/wakefs/triggers/wake"
)

func letters(size int) string { return strings.Repeat("x", size) }

func try(c *wake.Context, size int) (err error) {
	` + body + `
	return err
}

func Handle(c *wake.Context, e wake.Event) error {
	size, _ := strconv.Atoi(e.Name)
	if err := try(c, size); err != nil {
		return fmt.Errorf("refused: %w", err)
	}
	return c.WriteFile("/out/"+e.Name, nil)
}
`
}

// saveFunction moves a folder with these files to /triggers/f, and returns its refusal.
func (n *testNode) saveFunction(files map[string]string) error {
	saveFiles(n.t, n.path("next"), files)
	n.script("rm -rf mnt/triggers/f; mv mnt/next mnt/triggers/f")
	n.ok("function", "wait")
	if refusal := n.triggers()["f"].Refused; refusal != "" {
		return errors.New(refusal)
	}
	return nil
}

// callWith calls f with a size, and returns its dead letter, which it drops.
func (n *testNode) callWith(size int) error {
	n.write(fmt.Sprint("in/", size), "x")
	waited := n.attempt("function", "wait", "--timeout", limitHangs.String())
	if n.triggers()["f"].Dead > 0 {
		defer n.ok("function", "drop", "f")
		var dead []struct{ Error string }
		succeed(n.t, json.Unmarshal([]byte(n.ok("function", "dead", "--json")), &dead))
		return errors.New(dead[0].Error)
	}

	_, err := os.Stat(n.path(fmt.Sprint("out/", size)))
	succeed(n.t, errors.Join(waited, err))
	return nil
}

// inCall returns a try that runs statements in a function.
func inCall(directives, body string) func(*testNode, int) error {
	return func(n *testNode, size int) error {
		if n.triggers()["f"].Version == "" {
			n.deploy("f", limitScript(directives, body))
			n.ok("function", "allow", "f", "--yes")
		}
		return n.callWith(size)
	}
}

// inSave returns a try that saves a function and calls it.
func inSave(files func(size int) map[string]string) func(*testNode, int) error {
	return func(n *testNode, size int) error {
		if err := n.saveFunction(files(size)); err != nil {
			return err
		}
		n.ok("function", "allow", "f", "--yes")
		return n.callWith(size)
	}
}

func TestLimitsOfScripts(t *testing.T) {
	plain := limitScript("", "")
	withParameters := func(count, size int) map[string]string {
		return map[string]string{"f.go": plain + repeated(count, "\n//wake:param\nvar P%d = \""+letters(size)+"\"\n")}
	}
	tryLimits(t, []sizeLimit{
		{name: "source", max: 1 << 20, refusal: "larger than", try: inSave(func(size int) map[string]string {
			code := plain + repeated(size/50, "func f%06d(a int) int { return 3*a + len(`x`) }\n")[:(size-2000)/50*50]
			return map[string]string{"f.go": code + strings.Repeat("\n", size-len(code))}
		})},
		{name: "files", max: 1000, refusal: "1000", try: inSave(func(size int) map[string]string {
			files := map[string]string{"f.go": limitScript("//wake:files *.txt", "")}
			for i := range size - 1 {
				files[fmt.Sprint(i, ".txt")] = letters(1000)
			}
			return files
		})},
		{name: "parameters", max: 200, refusal: "200", try: inSave(func(size int) map[string]string {
			return withParameters(size, 4096)
		})},
		{name: "value of a parameter", max: 4096, refusal: "4096", try: inSave(func(size int) map[string]string {
			return withParameters(1, size)
		})},
		{name: "memory in GiB", max: 1024, refusal: "memory", try: inSave(func(size int) map[string]string {
			return map[string]string{"f.go": strings.Replace(plain, "=1GiB", fmt.Sprintf("=%dGiB", size), 1)}
		})},
		{name: "TCP destinations", max: 32, refusal: "32", try: inSave(func(size int) map[string]string {
			return map[string]string{"f.go": limitScript(repeated(size, "//wake:allow tcp 127.0.0.1:1%02d\n"), "")}
		})},
		{name: "glob of a pass", max: 4 << 10, refusal: "4096", try: func(n *testNode, size int) error {
			succeed(n.t, inCall("", "")(n, size))
			return n.attempt("function", "run", "f", "--over", "/in/{*,"+letters(size-len("/in/{*,}"))+"}")
		}},
	}...)
}

func TestLimitsOfCalls(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		received, _ := io.Copy(io.Discard, r.Body) // the function checks the count
		if size, err := strconv.Atoi(r.URL.RawQuery); err == nil {
			fmt.Fprint(w, letters(size))
		} else {
			fmt.Fprint(w, int(received)+len(r.Header.Get("X")))
		}
	}))
	defer server.Close()
	request := func(fields, want string) func(*testNode, int) error {
		return inCall("//wake:allow http "+server.URL+"/", `r, err := c.HTTP(wake.Request{URL: "`+server.URL+`/?"`+fields+`})
			if err == nil && string(r.Body) != `+want+` { panic("a wrong response") }`)
	}
	program := func(args string) func(*testNode, int) error {
		return inCall("//wake:allow run printf", args+`
			out, err := c.Command("printf", append([]string{"%s"}, args...)...).Output()
			if err == nil && string(out) != letters(size) { panic("a wrong output") }`)
	}

	tryLimits(t, []sizeLimit{
		{name: "open files", max: 64, refusal: "open files", try: inCall("", `
			var all []*wake.Writer
			for i := range size {
				w, err := c.Create(fmt.Sprint("/many/", i))
				if err != nil { return err }
				if _, err := w.WriteString(letters(2 << 20)); err != nil { return err }
				all = append(all, w)
			}
			for _, w := range all {
				if err := w.Close(); err != nil { return err }
			}`)},
		{name: "body of a request", max: 16 << 20, refusal: "BodyFile",
			try: request(`, Method: "PUT", Body: []byte(letters(size))`, "fmt.Sprint(size)")},
		{name: "body of a response", max: 16 << 20, refusal: "ResponseFile", try: request("+fmt.Sprint(size)", "letters(size)")},
		{name: "URL and headers", max: 64 << 10, slack: 64, refusal: "header",
			try: request(`, Header: map[string]string{"X": letters(size)}`, "fmt.Sprint(size)")},
		{name: "an argument", max: 64 << 10, refusal: "Stdin", try: program("args := []string{letters(size)}")},
		{name: "all arguments", max: 512 << 10, slack: 64, refusal: "524288", try: program(`var args []string
			for left := size; left > 0; left -= 60000 { args = append(args, letters(min(left, 60000))) }`)},
		{name: "logged output", max: 64 << 10, slack: 1, refusal: "truncated", try: logged("c.Log(letters(size))")},
		{name: "logged error", max: 16 << 10, slack: 16, refusal: "truncated", try: logged(`err = fmt.Errorf("%s", letters(size))`)},
		{name: "rows of an image of 8,192 columns", max: 8192, refusal: "too many pixels", try: func(n *testNode, size int) error {
			var file bytes.Buffer
			succeed(n.t, png.Encode(&file, image.NewGray(image.Rect(0, 0, 8192, size))))
			n.write("a.png", file.String())
			return inCall("", `err = c.Thumbnail("/a.png", "/small.png", 100)`)(n, size)
		}},
		{name: "cell of a workbook", max: 1 << 20, refusal: "1 MiB", try: inWorkbook(2<<20, 1)},
		{name: "row of a workbook", max: 4 << 20, refusal: "4 MiB", try: inWorkbook(512<<10, 9)},
		{name: "texts of a workbook", max: 32 << 20, slack: 512, refusal: "32 MiB", try: inWorkbook(512<<10, 1)},
	}...)
}

// logged returns a try that looks for its letters in the function's log.
func logged(body string) func(*testNode, int) error {
	return func(n *testNode, size int) error {
		failed := inCall("", body)(n, size)
		if !strings.Contains(n.ok("function", "logs", "f", "--json", "-n", "1"), letters(size)) {
			return errors.Join(errors.New("truncated"), failed)
		}
		return nil
	}
}

// inWorkbook returns a try that reads a workbook whose cells have up to cell bytes each.
func inWorkbook(cell, columns int) func(*testNode, int) error {
	return func(n *testNode, size int) error {
		var texts, rows strings.Builder
		rows.WriteString("<row>" + repeated(columns, `<c t="inlineStr"><is><t>c%d</t></is></c>`))
		for i := 0; i*cell < size; i++ {
			if i%columns == 0 {
				rows.WriteString("</row><row>")
			}
			fmt.Fprintf(&texts, "<si><t>%s</t></si>", letters(min(cell, size-i*cell)))
			fmt.Fprintf(&rows, `<c t="s"><v>%d</v></c>`, i)
		}

		const kinds = "http://schemas.openxmlformats.org/officeDocument/2006/relationships"
		relation := func(kind, target string) string {
			return fmt.Sprintf(`<Relationship Id="%s" Type="%s/%[1]s" Target="%[3]s"/>`, kind, kinds, target)
		}
		n.write("a.xlsx", zipped(n.t, zip.Deflate, map[string]string{
			"_rels/.rels":     "<Relationships>" + relation("officeDocument", "xl/workbook.xml") + "</Relationships>",
			"xl/workbook.xml": `<workbook xmlns:r="` + kinds + `"><sheets><sheet name="s" r:id="worksheet"/></sheets></workbook>`,
			"xl/_rels/workbook.xml.rels": "<Relationships>" + relation("worksheet", "sheet.xml") +
				relation("sharedStrings", "sharedStrings.xml") + "</Relationships>",
			"xl/sheet.xml":         "<worksheet><sheetData>" + rows.String() + "</row></sheetData></worksheet>",
			"xl/sharedStrings.xml": "<sst>" + texts.String() + "</sst>",
		}))
		return inCall("", `err = c.EachSheetRow("/a.xlsx", "s", func(row map[string]string) error {
				for _, text := range row { size -= len(text) }
				return nil
			})
			if err == nil && size != 0 { panic("texts are missing") }`)(n, size)
	}
}

func zipped(t *testing.T, method uint16, files map[string]string) string {
	var all strings.Builder
	archive := zip.NewWriter(&all)
	for name, content := range files {
		w, err := archive.CreateHeader(&zip.FileHeader{Name: name, Method: method})
		succeed(t, err)
		_, err = io.WriteString(w, content)
		succeed(t, err)
	}
	succeed(t, archive.Close())
	return all.String()
}

// TestLimitsOfATransaction commits a call that fills an entry of the raft log, and takes it back.
// Its memory comes on top of --memory.
func TestLimitsOfATransaction(t *testing.T) {
	call := inCall("", `for i := range size >> 16 {
			name := fmt.Sprint("/large/", i)
			if err := c.WriteFile(name, nil); err != nil { return err }
			if err := c.SetXattr(name, "user.a", []byte(letters(64 << 10))); err != nil { return err }
		}`)
	tryLimits(t, sizeLimit{
		name: "raft log", max: 256 << 20, slack: 4 << 20, refusal: "too large", memory: smallNodeMemory + 8*256<<20,
		try: func(n *testNode, size int) error {
			if err := call(n, size); err != nil {
				return err
			}
			n.prints("ls large | wc -l", fmt.Sprintln(size>>16))
			succeed(n.t, n.attempt("function", "undo", "f", n.triggers()["f"].Version))
			n.prints("find . -path './large/*'", "")
			return nil
		},
	})
}

// TestLimitsOfBuilds deploys the largest build in both ways, with the smallest write buffers.
func TestLimitsOfBuilds(t *testing.T) {
	dir, proxy := filepath.Join(t.TempDir(), "f"), t.TempDir()
	cache, err := exec.Command("go", "env", "GOMODCACHE").Output()
	succeed(t, err)
	t.Setenv("GOPROXY", fmt.Sprintf("file://%s,file://%s/cache/download", proxy, bytes.TrimSpace(cache)))
	t.Setenv("GOSUMDB", "off")
	t.Setenv("GOMODCACHE", t.TempDir())
	defer func() { succeed(t, exec.Command("go", "clean", "-modcache").Run()) }()

	// embed makes the function import a library that has so many bytes.
	embed := func(size int) {
		const module = "module example.com/model\n\ngo 1.22\n"
		version := fmt.Sprint("v1.0.", size)
		root := "example.com/model@" + version
		saveFiles(t, proxy+"/example.com/model/@v", map[string]string{
			version + ".mod":  module,
			version + ".info": `{"Version": "` + version + `"}`,
			version + ".zip": zipped(t, zip.Store, map[string]string{
				root + "/go.mod":   module,
				root + "/model.go": "package model\n\nimport _ \"embed\"\n\n//go:embed data\nvar Data string\n",
				root + "/data":     randomText(3, size),
			}),
		})

		source := limitScript("//wake:compiled", "c.Log(model.Data[size%len(model.Data)])")
		saveFiles(t, dir, map[string]string{
			"f.go":   strings.Replace(source, `"fmt"`, `"fmt"; "example.com/model"`, 1),
			"go.mod": "module f\n\ngo 1.22\n\nrequire example.com/model " + version + "\n",
		})
	}
	build := func(n *testNode) error { return n.attempt("function", "build", dir, "--arch", runtime.GOARCH) }

	embed(1)
	succeed(t, build(newNode(t)))
	code, err := os.Stat(dir + "/f.build")
	succeed(t, err)

	way := func(name string, memory int, deploy func(*testNode) error) sizeLimit {
		return sizeLimit{
			name: name, max: 128 << 20, slack: 128 << 10, refusal: "128 MiB", memory: memory,
			flags: []string{"--write-buffers", "16MiB", "--allow-run-files"},
			try: func(n *testNode, size int) error {
				embed(size - int(code.Size()))
				if err := build(n); err != nil {
					return err
				}
				succeed(n.t, deploy(n))
				return n.callWith(size)
			},
		}
	}
	tryLimits(t,
		way("installed", smallNodeMemory+128<<20, func(n *testNode) error {
			return n.attempt("function", "install", dir, "--arch", runtime.GOARCH, "--yes")
		}),
		way("copied", smallNodeMemory, func(n *testNode) error {
			n.script("cp -r %s mnt/triggers/", dir)
			return n.attempt("function", "wait", "--timeout", testkit.Patience.String())
		}))
}
