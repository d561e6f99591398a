package e2e

import (
	"archive/zip"
	"bytes"
	"crypto/sha256"
	"fmt"
	"image/png"
	"io/fs"
	"path"
	"strings"
)

// A derived is what a sample must have made.
type derived struct {
	content string
	sources []string
}

// A judgedSample says what a sample makes of the files below labIn. To add one, add a row.
type judgedSample struct {
	name string
	out  string // its parameter Out, if it has one
	// expect adds the results of one file, which has the given content.
	expect func(results map[string]derived, file string, content []byte)
	// isResult selects the files of which it must have no others; nil if it keeps old results.
	isResult func(p string) bool
	// read returns what is compared of a result; nil for its content.
	read func(l *lab, p string) string
}

const labIn = "lab/in"

func relocated(file, out string) string { return out + strings.TrimPrefix(file, labIn) }

func below(dir string) func(string) bool {
	return func(p string) bool { return strings.HasPrefix(p, dir+"/") }
}

var judgedSamples = []judgedSample{
	{
		name:     "checksum",
		isResult: func(p string) bool { return below(labIn)(p) && path.Base(p) == "SHA256SUMS" },
		expect: func(results map[string]derived, file string, content []byte) {
			if list := path.Join(path.Dir(file), "SHA256SUMS"); list != file {
				line := fmt.Sprintf("%x  %s\n", sha256.Sum256(content), path.Base(file))
				results[list] = derived{results[list].content + line, append(results[list].sources, file)}
			}
		},
	},
	{
		name: "textract", out: "text", isResult: below("text"),
		expect: func(results map[string]derived, file string, content []byte) {
			if path.Ext(file) == ".docx" {
				results[relocated(file, "text")+".txt"] = derived{textOfDocx(content), []string{file}}
			}
		},
		read: func(l *lab, p string) string { return strings.TrimSpace(l.read(p)) },
	},
	{
		name: "csv2json", out: "json",
		expect: func(results map[string]derived, file string, content []byte) {
			if name, isTable := strings.CutSuffix(relocated(file, "json"), ".csv"); isTable {
				rows := strings.Fields(string(content))[1:]
				results[name+".json"] = derived{`[{"word":"` + strings.Join(rows, `"},{"word":"`) + `"}]`, []string{file}}
			}
		},
		read: func(l *lab, p string) string { return strings.Join(strings.Fields(l.read(p)), "") },
	},
	{
		name: "thumbnail",
		expect: func(results map[string]derived, file string, content []byte) {
			if path.Ext(file) == ".png" && path.Base(path.Dir(file)) != "thumbs" {
				results[path.Join(path.Dir(file), "thumbs", path.Base(file))] = derived{sizeOfPNG(content), []string{file}}
			}
		},
		read: func(l *lab, p string) string { return sizeOfPNG([]byte(l.read(p))) },
	},
}

func textOfDocx(content []byte) string {
	z, err := zip.NewReader(bytes.NewReader(content), int64(len(content)))
	if err != nil {
		return err.Error()
	}
	text, err := fs.ReadFile(z, "word/document.xml")
	if err != nil {
		return err.Error()
	}
	return strings.TrimSuffix(strings.TrimPrefix(string(text), "<d><p><t>"), "</t></p></d>")
}

func sizeOfPNG(content []byte) string {
	size, err := png.DecodeConfig(bytes.NewReader(content))
	return fmt.Sprint(size.Width, size.Height, err)
}
