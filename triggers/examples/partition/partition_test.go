package partition

import (
	"encoding/csv"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/triggers/wake/waketest"
)

func TestHandle(t *testing.T) {
	sample, err := os.ReadFile("testdata/visits.jsonl")
	if err != nil {
		t.Fatal(err)
	}
	w := waketest.New(t, map[string]string{"/events/web/visits.jsonl": string(sample)})
	handle := func() map[string]string {
		t.Helper()
		if err := Handle(w.Context, w.Arrive("/events/web/visits.jsonl")); err != nil {
			t.Fatal(err)
		}
		files := w.Files()
		delete(files, "/events/web/visits.jsonl")
		return files
	}
	want := map[string]string{
		"/tables/date=2026-01-02/web/visits.csv": "bytes,path,tags,time,user\n512,/,,2026-01-02T09:00:00Z,ada\n,\"/a,b\",\"[\"\"x\"\",1]\",2026-01-02T23:59:59Z,\n",
		"/tables/date=2026-01-03/web/visits.csv": "bytes,path,tags,time,user\n12345678901234567890,/c,,2026-01-03T00:00:00Z,bob\n",
		"/tables/date=unknown/web/visits.csv":    "bytes,path,tags,time,user\n,/d,,,\n",
		"/tables/rejected/web/visits.jsonl":      "not json\n[1]\n",
	}
	if got := handle(); !reflect.DeepEqual(got, want) {
		t.Errorf("got %q", got)
	}
	w.Write("/events/web/visits.jsonl", `{"time":"2026-01-05"}`)
	if got := handle(); !reflect.DeepEqual(got,
		map[string]string{"/tables/date=2026-01-05/web/visits.csv": "time\n2026-01-05\n"}) {
		t.Errorf("the second time: %q", got)
	}
}

func TestOddFiles(t *testing.T) {
	long := strings.Repeat("x", 2<<20)
	for content, want := range map[string]string{
		"": "", "\n\r\n": "",
		"\ufeff{\"time\":\"2026-01-05\",\"a\":\"ü\"}\r\n":  "a,time\nü,2026-01-05\n",
		"{\"time\":\"2026-01-05\",\"a\":\"" + long + "\"}": "a,time\n" + long + ",2026-01-05\n",
		"\xff\xfe{\x00\"\x00a\x00\"\x00:\x001\x00}\x00":    "a\n1\n",
	} {
		const name = "/events/-a b\n.JSONL"
		w := waketest.New(t, map[string]string{name: content})
		if err := w.Chmod(name, 0o600); err != nil {
			t.Fatal(err)
		}
		if err := Handle(w.Context, w.Arrive(name)); err != nil {
			t.Fatal(err)
		}
		got := ""
		for file, text := range w.Files() {
			if info, err := w.Stat(file); err != nil || info.Mode() != 0o600 {
				t.Errorf("%.80q: %v, %v", content, info, err)
			}
			if strings.HasPrefix(file, "/tables/date=") {
				got += text
			}
		}
		if got != want {
			t.Errorf("%.80q: %.80q", content, got)
		}
	}
}

func TestFileInAnotherEncoding(t *testing.T) {
	const name = "/events/a.jsonl"
	w := waketest.New(t, map[string]string{name: "{\"time\":\"2026-01-05\",\"a\":\"\xfc\"}\n"})
	if err := Handle(w.Context, w.Arrive(name)); err != nil || !strings.Contains(w.Host.Rejected[name], "line 1 is not UTF-8") {
		t.Errorf("%q, %v", w.Host.Rejected, err)
	}

	Encoding = "windows-1252"
	defer func() { Encoding = "utf-8" }()
	if err := Handle(w.Context, w.Arrive(name)); err != nil || w.Read("/tables/date=2026-01-05/a.csv") != "a,time\nü,2026-01-05\n" {
		t.Errorf("%q, %v", w.Files(), err)
	}
}

// TestManyLines compares the tables with what package json reads. The file has more days than a
// call may have open files, is written in several parts, and gains a column in its last line.
func TestManyLines(t *testing.T) {
	names := []string{`"a"`, `"b,c"`, `""`, `"\u0061"`, `"q\""`, `"\\"`, `"é"`, `"}"`}
	values := []string{
		`1`, `-1.50e+3`, `true`, `null`, `"null"`, `""`, `" x "`, `"\\"`, `"a\\\"b"`, `"\u00e9\n"`, `"},\"a\":"`, `{}`,
		`[ ]`, `{"a": {"time": "]\""}, "b" : [1, "\\"]}`, `"` + strings.Repeat("long", 2000) + `"`,
	}
	random := rand.New(rand.NewPCG(1, 2))
	pick := func(list ...string) string { return list[random.IntN(len(list))] }
	var lines []string
	for i := range 3000 {
		line := fmt.Sprintf(`{"time":"%d-01-02T10:00"`, 1900+i%100)
		for range random.IntN(5) {
			line += pick(",", " ,\t") + pick(names...) + pick(":", " : ") + pick(values...)
		}
		lines = append(lines, pick("", " ")+line+pick("}", " } "))
	}
	lines = append(lines, `{"late":1,"time":"1900-01-02"}`)

	w := waketest.New(t, map[string]string{"/events/a.jsonl": strings.Join(lines, "\n")})
	if err := Handle(w.Context, w.Arrive("/events/a.jsonl")); err != nil {
		t.Fatal(err)
	}
	files := w.Files()
	for file, want := range tablesFor(t, lines) {
		if got, err := csv.NewReader(strings.NewReader(files[file])).ReadAll(); !reflect.DeepEqual(got, want) {
			t.Fatalf("%s: %v\n got %.40q\nwant %.40q", file, err, got, want)
		}
	}
}

// tablesFor returns the rows of each table, by its path.
func tablesFor(t *testing.T, lines []string) map[string][][]string {
	objects, known := make([]map[string]json.RawMessage, len(lines)), map[string]json.RawMessage{}
	for i, line := range lines {
		if err := json.Unmarshal([]byte(line), &objects[i]); err != nil {
			t.Fatal(err)
		}
		maps.Copy(known, objects[i])
	}

	tables, columns := map[string][][]string{}, slices.Sorted(maps.Keys(known))
	for _, object := range objects {
		row := make([]string, len(columns))
		for i, column := range columns {
			if json.Unmarshal(object[column], &row[i]) != nil {
				row[i] = string(object[column])
			}
		}
		file := "/tables/date=" + string(object["time"][1:11]) + "/a.csv"
		if tables[file] == nil {
			tables[file] = [][]string{columns}
		}
		tables[file] = append(tables[file], row)
	}
	return tables
}
