package e2e

import (
	"archive/zip"
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"image/png"
	"io/fs"
	"math"
	"path"
	"slices"
	"strconv"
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
	over string // the files that were there before it, on which it is run
	out  string // its parameter Out, if it has one
	// publicOnly says that it leaves out the files that not all users can read.
	publicOnly bool
	// expect adds the results of one file, which has the given content. The name of a result that
	// is spread over several files is a glob.
	expect func(results map[string]derived, file string, content []byte)
	// isResult selects the files of which it must have no others. It is nil only if the sample's
	// first lines say that its results outlast their sources.
	isResult func(p string) bool
	// read returns what is compared of a result; nil for its content.
	read func(l *lab, p string) string
	// matches compares that with what is expected; nil if they must be equal.
	matches func(got, want string) bool
	// rejects selects the files that it gives up on; nil if its verdicts are not judged.
	rejects func(p string) bool
}

// add appends to a result that several sources share.
func (d derived) add(content, source string) derived {
	return derived{d.content + content, append(d.sources, source)}
}

// The workload changes the files in two folders. dedup, which replaces its sources, watches
// labAway, and the other samples labIn. mirror sends its files to the node's own bucket labMirror.
const labIn, labAway, labMirror = "lab/in", "lab/away", "mirror"

func relocated(file, out string) string { return out + strings.TrimPrefix(file, labIn) }

func below(dir string) func(string) bool {
	return func(p string) bool { return strings.HasPrefix(p, dir+"/") }
}

var judgedSamples = []judgedSample{
	{
		name: "checksum", over: "**",
		isResult: func(p string) bool { return below(labIn)(p) && path.Base(p) == "SHA256SUMS" },
		expect: func(results map[string]derived, file string, content []byte) {
			if list := path.Join(path.Dir(file), "SHA256SUMS"); list != file {
				line := fmt.Sprintf("%x  %s\n", sha256.Sum256(content), path.Base(file))
				results[list] = results[list].add(line, file)
			}
		},
	},
	{
		name: "textract", over: "**/*.docx", out: "text", isResult: below("text"),
		expect: func(results map[string]derived, file string, content []byte) {
			if path.Ext(file) == ".docx" {
				results[relocated(file, "text")+".txt"] = derived{textOfDocx(content), []string{file}}
			}
		},
		read: func(l *lab, p string) string { return strings.TrimSpace(l.read(p)) },
	},
	{
		name: "csv2json", over: "**/*.csv", out: "json",
		rejects: func(string) bool { return false },
		expect: func(results map[string]derived, file string, content []byte) {
			if name, isTable := strings.CutSuffix(relocated(file, "json"), ".csv"); isTable {
				rows := strings.Fields(string(content))[1:]
				results[name+".json"] = derived{`[{"n":"` + strings.Join(rows, `"},{"n":"`) + `"}]`, []string{file}}
			}
		},
		read: func(l *lab, p string) string { return strings.Join(strings.Fields(l.read(p)), "") },
	},
	{
		name: "thumbnail", over: "**",
		rejects:  func(p string) bool { return path.Ext(p) != ".png" },
		isResult: func(p string) bool { return below(labIn)(p) && isThumbnail(p) },
		expect: func(results map[string]derived, file string, content []byte) {
			if path.Ext(file) == ".png" && !isThumbnail(file) {
				results[path.Join(path.Dir(file), "thumbs", path.Base(file))] = derived{sizeOfPNG(content), []string{file}}
			}
		},
		read: func(l *lab, p string) string { return sizeOfPNG([]byte(l.read(p))) },
	},
	{
		name: "wordindex", over: "**/*.txt", out: "index", publicOnly: true,
		isResult: func(p string) bool { return strings.HasPrefix(p, "index/words") },
		expect: func(results map[string]derived, file string, content []byte) {
			words := map[string]int{}
			for _, word := range strings.Fields(string(content)) {
				words[word]++
			}
			for word, n := range words {
				if list := "index/words*/" + word; path.Ext(file) == ".txt" {
					results[list] = results[list].add(fmt.Sprintf("%d /%s\n", n, file), file)
				}
			}
		},
		read:    func(l *lab, glob string) string { return l.script("cat mnt/%s || true", glob) + "\n" },
		matches: func(got, want string) bool { return len(got) == len(want) && hasLines(got, want) },
	},
	{
		name: "logrollup", over: "**/*.log", out: "rollup", matches: hasLines,
		expect: func(results map[string]derived, file string, content []byte) {
			if text := string(content); path.Ext(file) == ".log" {
				first, _, _ := strings.Cut(text, "\n")
				row := fmt.Sprintf("%s,%d,%d,%d,%.6x\n", relocated(file, "")[1:], strings.Count(text, "\n"),
					strings.Count(text, "WARN"), strings.Count(text, "ERROR"), sha256.Sum256([]byte(first)))
				table := "rollup/" + text[:10] + "/10.csv"
				results[table] = results[table].add(row, file)
			}
		},
	},
	{
		name: "partition", over: "**/*.jsonl", out: "tables",
		expect: func(results map[string]derived, file string, content []byte) {
			if name, isEvents := strings.CutSuffix(relocated(file, ""), ".jsonl"); isEvents {
				for line := range strings.Lines(string(content)) {
					day := strings.Split(line, `"`)[3]
					table := "tables/date=" + day + name + ".csv"
					results[table] = derived{cmp.Or(results[table].content, "time\n") + day + "\n", []string{file}}
				}
			}
		},
	},
	{
		name: "pystats", over: "**/*.csv", out: "statistics",
		expect: func(results map[string]derived, file string, content []byte) {
			if path.Ext(file) == ".csv" {
				results[relocated(file, "statistics")+".json"] = derived{summaryOf(content), []string{file}}
			}
		},
		read: func(l *lab, p string) string {
			var columns map[string]struct{ Count, Min, Mean, Max float64 }
			if err := json.Unmarshal([]byte(l.read(p)), &columns); err != nil {
				return l.read(p)
			}
			n := columns["n"]
			return fmt.Sprint(n.Count, n.Min, n.Max, math.Round(n.Mean*n.Count))
		},
	},
	{
		name: "mirror", over: "**", isResult: below(labMirror),
		expect: func(results map[string]derived, file string, content []byte) {
			results[relocated(file, labMirror)] = derived{string(content), []string{file}}
		},
	},
}

func isThumbnail(p string) bool {
	return path.Base(path.Dir(p)) == "thumbs" && path.Base(p) != "SHA256SUMS"
}

// summaryOf returns the count, minimum, maximum and sum of a table with one column.
func summaryOf(table []byte) string {
	var values []int
	sum := 0
	for _, row := range strings.Fields(string(table))[1:] {
		n, _ := strconv.Atoi(row) // the workload writes only numbers
		values = append(values, n)
		sum += n
	}
	return fmt.Sprint(len(values), slices.Min(values), slices.Max(values), sum)
}

// hasLines reports whether a text has all lines of another, in any order.
func hasLines(text, lines string) bool {
	for line := range strings.Lines(lines) {
		if !strings.Contains("\n"+text, "\n"+line) {
			return false
		}
	}
	return true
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
