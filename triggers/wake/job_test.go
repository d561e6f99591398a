package wake_test

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/wake/waketest"
)

func TestJobArguments(t *testing.T) {
	for _, tt := range []struct{ file, line, want string }{
		{"/in/s/a_R1.fq", "{dir}/{stem}_R2.fq {out}/{name}", `["/in/s/a_R2.fq" "/out/s/a_R1.fq"]`},
		{"/in/a {out}.x", `{stem} ${name} \{name} {print}`, `["a {out}" "${name}" "{name}" "{print}"]`},
		{"/in/-rf", "{file} --label={name} -- {name}", `["/in/-rf" "--label=-rf" "--" "-rf"]`},
		{"/in/-rf", "{name}", "could take for an option"},
		{"/in/@list", "{stem}", "could take for an option"},
		{"/in/...x", "{out}/{stem}", `["/out/...x"]`},
		{"/in/a", "{file}", "only in this log"},
	} {
		w := waketest.New(t, map[string]string{tt.file: ""})
		w.Host.Run = func(cmd *wake.Cmd) int {
			fmt.Fprintf(cmd.Stdout, "%q", cmd.Args[1:])
			return 0
		}

		err := w.RunJob(w.Arrive(tt.file), wake.Job{Command: strings.Fields("p " + tt.line), In: "/in", Out: "/out", Match: "*_R1.fq"})
		if got := fmt.Sprint(err, w.Logs()); !strings.Contains(got, tt.want) {
			t.Errorf("%s for %s: %s", tt.line, tt.file, got)
		}
	}
}

func TestJobKeepsANameFromBecomingSyntax(t *testing.T) {
	const ordinary, wild = "Büro März (2)/Übersicht (1).pdf", `Q&A; #1, 50% "o'k" $(x)?.pdf`
	for _, tt := range []struct {
		word      string
		works     []string
		isRefused []string
	}{
		{"{file}", []string{ordinary, wild, "a\nb"}, nil},
		{"--in={file}", []string{ordinary, wild}, nil},
		{"@{file}", []string{ordinary, wild}, nil},
		{"-o{out}/{stem}.pdf", []string{ordinary, wild}, nil},
		{"{out}/My Scans/{stem} (small).pdf", []string{ordinary, wild}, nil},
		{"/archive/old-{name}", []string{ordinary, wild}, nil},
		{"{out}/{stem}-%03d.png", []string{ordinary, "Q&A.mp4"}, []string{"%d.mp4", "%s/a.mp4"}},
		{"{file}[0]", []string{ordinary}, []string{"a[1].pdf"}},
		{"{file},{dir}/b", []string{ordinary}, []string{"a,b"}},
		{"https://h/up/{name}", []string{ordinary, "O'Neil, Ada.pdf", "a&b/c"}, []string{"a?admin=1", "a#", "%2e%2e%2f", "{a,b}"}},
		{"--url=http://h/?name={stem}&to=me", []string{ordinary}, []string{"a&to=you.x", "a+b", "a,b"}},
		{"h.example/{name}", []string{ordinary}, []string{"a?b"}},
		{"/api?name={name}", []string{ordinary}, []string{"a&b"}},
		{"file=@{file}", []string{ordinary}, []string{"a;type=x", "b,/a"}},
		{"subtitles={file}", []string{ordinary}, []string{"a,movie=b", "a:b"}},
		{`{"name": "{name}"}`, []string{ordinary}, []string{`a", "b`, `a\`, "a\nb"}},
		{"insert into t values('{stem}')", []string{ordinary}, []string{"a'b"}},
		{"/bin/convert {name}", []string{"Übersicht.pdf"}, []string{"a b", "-rf", "a;b", "`a`"}},
		{`a;b \{name} ${name}`, []string{wild}, nil},
	} {
		for _, name := range slices.Concat(tt.works, tt.isRefused) {
			w, hasRun := waketest.New(t, map[string]string{"/in&/" + name: ""}), false
			w.Host.Run = func(*wake.Cmd) int { hasRun = true; return 0 }

			err := w.RunJob(w.Arrive("/in&/"+name), wake.Job{Command: []string{"p", tt.word}, In: "/in&", Out: "/out&"})
			if want := slices.Contains(tt.works, name); hasRun != want || (err == nil) != want {
				t.Errorf("%s for %q: %v", tt.word, name, err)
			}
		}
	}
}

// idleHost has a program that exits with 0, and makes nothing.
type idleHost struct{ *waketest.Host }

func (idleHost) RunCommand(*wake.Cmd) (wake.Exit, error) { return wake.Exit{MadeNothing: true}, nil }

func TestJobThatMakesNothing(t *testing.T) {
	for name, tt := range map[string]struct {
		job   wake.Job
		fails bool
	}{
		"a result":      {wake.Job{Command: []string{"p", "{out}/{stem}.pdf"}}, true},
		"a folder":      {wake.Job{Command: []string{"p", "--to={out}"}}, true},
		"a variable":    {wake.Job{Command: []string{"p"}, Env: []string{"TO={out}"}}, true},
		"a volume":      {wake.Job{Command: []string{"p"}, Volumes: []wake.Volume{{Path: "/to", Folder: "{out}"}}}, true},
		"a filter":      {wake.Job{Command: []string{"p", "{out}"}, Filter: true}, false},
		"a checker":     {wake.Job{Command: []string{"p", "{file}", `\{out}`}, Dir: "{out}"}, false},
		"empty printed": {wake.Job{Command: []string{"p", "{file}"}, Stdout: "{out}/{name}"}, false},
	} {
		w := worldWith(t, "/in/a")
		tt.job.In, tt.job.Out = "/in", "/out"
		err := wake.NewContext(idleHost{w.Host}, wake.Invocation{Budget: waketest.Budget}).RunJob(w.Arrive("/in/a"), tt.job)
		if (err != nil) != tt.fails || strings.Contains(fmt.Sprint(err), "--filter") != tt.fails {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// unitHost is a node that knows the mates of a file, and perhaps its failure.
type unitHost struct {
	*waketest.Host
	own     []string
	failure string
}

func (h unitHost) Unit(string, []string) (own, sources []string, err error) { return h.own, nil, nil }

func (h unitHost) Failure() string { return h.failure }

func worldWith(t *testing.T, files string) *waketest.World {
	w := waketest.New(t, nil)
	for _, name := range strings.Fields(files) {
		w.Write(name, "old")
	}
	w.Host.Run = func(*wake.Cmd) int { return 0 }
	return w
}

func TestJobMovesItsUnit(t *testing.T) {
	long := strings.Repeat("x", 251)
	for name, tt := range map[string]struct{ files, own, match, failure, want string }{
		"a subfolder": {files: "/in/s/a.x", want: "/in/done/s/a.x"},
		"one number": {
			files: "/in/a.x /in/a.x.sum /in/config /in/done/a.x.sum", own: "/in/a.x.sum /in/a.gone",
			want: "/in/config|/in/done/a (2).x|/in/done/a (2).x.sum|/in/done/a.x.sum",
		},
		"a mate in a mate": {files: "/in/a.x /in/a/b", own: "/in/a/b /in/a", want: "/in/done/a.x|/in/done/a/b"},
		"a marker": {
			files: "/in/s/END /in/s/t/b /in/done/s/c", own: "/in/s",
			want: "/in/done/s (2)/END|/in/done/s (2)/t/b|/in/done/s/c",
		},
		"a marker in In": {
			files: "/in/END /in/A /in/t/b /in/other/END /in/out/r /in/done/c", own: "/in",
			want: "/in/done/A|/in/done/END|/in/done/c|/in/done/t/b|/in/other/END|/in/out/r",
		},
		"a folder": {files: "/in/s/a", match: "*/", failure: "no", want: "/failed/s.error.txt|/failed/s/a"},
		"a reason is in the way": {
			files: "/in/a.x /failed/a.x.error.txt", failure: "no",
			want: "/failed/a (2).x|/failed/a (2).x.error.txt|/failed/a.x.error.txt",
		},
		"a long name": {
			files: "/in/" + long + ".csv", failure: "no",
			want: "/failed/" + long[:241] + ".csv.error.txt|/failed/" + long + ".csv",
		},
		"another try":  {files: "/failed/s/a.x", want: "/in/done/s/a.x"},
		"already done": {files: "/in/done/a.x", want: "/in/done/a.x"},
	} {
		w := worldWith(t, tt.files)
		file := strings.Fields(tt.files)[0]
		if tt.match != "" {
			file = path.Dir(file)
		}

		c := wake.NewContext(unitHost{w.Host, strings.Fields(tt.own), tt.failure}, wake.Invocation{})
		err := c.RunJob(w.Arrive(file), wake.Job{
			Command: []string{"p"}, In: "/in", Out: "/in/out", Done: "/in/done", Failed: "/failed", Match: tt.match,
		})
		if got := strings.Join(slices.Sorted(maps.Keys(w.Files())), "|"); err != nil || got != tt.want {
			t.Errorf("%s: %v, with %s", name, err, got)
		}
	}
}

func TestJobNumbersDeliveriesInOrder(t *testing.T) {
	w := worldWith(t, "/done/a.tar.gz")
	for n := 2; n < 20; n++ {
		w.Write("/in/a.tar.gz", fmt.Sprint(n))
		err := w.RunJob(w.Arrive("/in/a.tar.gz"), wake.Job{Command: []string{"p"}, In: "/in", Out: "/out", Done: "/done"})
		if got := w.Read(fmt.Sprintf("/done/a (%d).tar.gz", n)); err != nil || got != fmt.Sprint(n) {
			t.Fatalf("delivery %d: %v, %q", n, err, got)
		}
	}
}

func TestJobLeavesContentThatHasNotFailed(t *testing.T) {
	w := worldWith(t, "/in/a")
	e := w.Arrive("/in/a")
	w.Write("/in/a", "corrected")

	c := wake.NewContext(unitHost{Host: w.Host, failure: "no"}, wake.Invocation{})
	err := c.RunJob(e, wake.Job{Command: []string{"p"}, In: "/in", Out: "/out", Failed: "/failed"})
	if !strings.Contains(fmt.Sprint(err), "has changed") || !w.Exists("/in/a") {
		t.Errorf("%v, with %v", err, w.Files())
	}
}

func TestJobExpects(t *testing.T) {
	for _, tt := range []struct {
		expect, makes string
		met           bool
	}{
		{"{out}/{stem}.pdf", "/out/[a].pdf", true},
		{"{out}/{stem}.pdf", "/out/other", false}, // only an earlier result
		{"{stem}.txt", "/out/[a].txt", true},
		{"{stem}.txt", "/out/other", false},
		{"{out}/{stem}-*.png", "/out/[a]-1.png", true},
		{"{out}/{stem}-*.png", "/out/a-1.png", false},
	} {
		w := worldWith(t, "/in/[a].x /out/[a].pdf")
		w.Host.Run = func(*wake.Cmd) int {
			w.Write(tt.makes, "new")
			return 0
		}

		err := w.RunJob(w.Arrive("/in/[a].x"), wake.Job{Command: []string{"p"}, In: "/in", Out: "/out", Expect: []string{tt.expect}})
		if tt.met && err != nil || !tt.met && !strings.Contains(fmt.Sprint(err), "nothing of this call is kept") {
			t.Errorf("%s with %s: %v", tt.expect, tt.makes, err)
		}
	}
}

func TestJobNoticesAResultThatStays(t *testing.T) {
	const refusal = "Die Datei '/out/a.mp3' ist schon vorhanden"
	for name, tt := range map[string]struct {
		earlier, makes, says string
		code                 int
		stays, permanent     bool
	}{
		"a refusal":            {earlier: "/out/a.mp3", says: refusal, stays: true, permanent: true},
		"a refusal in English": {earlier: "/out/a.mp3", says: "/out/a.mp3: File exists", stays: true, permanent: true},
		"a failure":            {earlier: "/out/a.mp3", says: refusal, code: 1, stays: true},
		"it is replaced":       {earlier: "/out/a.mp3", makes: "/out/a.mp3", says: "/out/a.mp3: File exists"},
		"there was none":       {says: refusal},
		"it is not named":      {earlier: "/out/a.mp3", says: "/tmp/x: File exists"},
	} {
		w := worldWith(t, "/in/a.wav "+tt.earlier)
		w.Host.Run = func(cmd *wake.Cmd) int {
			if tt.makes != "" {
				w.Write(tt.makes, "")
			}
			fmt.Fprintln(cmd.Stderr, tt.says)
			return tt.code
		}

		job := wake.Job{Command: []string{"p", "{file}", "{out}/{stem}.mp3"}, In: "/in", Out: "/out"}
		err := w.RunJob(w.Arrive("/in/a.wav"), job)
		stays := strings.Contains(fmt.Sprint(err), `does not replace the earlier result "/out/a.mp3"`)
		_, permanent := errors.AsType[*wake.PermanentError](err)
		if stays != tt.stays || (err != nil) != tt.stays || permanent != tt.permanent {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// A script may skip a file whose result is there, and name that on standard error, as set -x does.
func TestJobMaySkipACurrentResult(t *testing.T) {
	for name, tt := range map[string]struct {
		order, says string
		fails       bool
	}{
		"a current result":   {order: "/in/a.wav /out/a.mp3", says: "+ test -e /out/a.mp3"},
		"an outdated result": {order: "/out/a.mp3 /in/a.wav", says: "+ test -e /out/a.mp3", fails: true},
		"a refusal":          {order: "/in/a.wav /out/a.mp3", says: "/out/a.mp3: File exists", fails: true},
	} {
		now := waketest.Time
		host := waketest.NewHost(nil, func() time.Time { return now })
		host.Run = func(cmd *wake.Cmd) int {
			fmt.Fprintln(cmd.Stderr, tt.says)
			return 0
		}

		c := wake.NewContext(host, wake.Invocation{Budget: waketest.Budget})
		for _, file := range strings.Fields(tt.order) {
			now = now.Add(time.Second)
			if err := c.WriteFile(file, nil); err != nil {
				t.Fatal(err)
			}
		}

		job := wake.Job{Command: []string{"p", "{file}", "{out}/{stem}.mp3"}, In: "/in", Out: "/out"}
		if err := c.RunJob(wake.Event{Type: wake.Arrive, Path: "/in/a.wav", Name: "a.wav"}, job); (err != nil) != tt.fails {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestPrintedResultFollowsItsSourceUntilTheEnd(t *testing.T) {
	for name, tt := range map[string]struct {
		meanwhile func(w *waketest.World) error
		want      fs.FileMode
	}{
		"no change":           {func(*waketest.World) error { return nil }, 0o644},
		"its folder closes":   {func(w *waketest.World) error { return w.Chmod("/in", 0o700) }, 0o600},
		"the source is moved": {func(w *waketest.World) error { return w.Rename("/in/a", "/old/a") }, 0o644},
	} {
		w := worldWith(t, "/in/a")
		w.Host.Run = func(*wake.Cmd) int {
			if err := tt.meanwhile(w); err != nil {
				t.Error(err)
			}
			return 0
		}

		err := w.RunJob(w.Arrive("/in/a"), wake.Job{Command: []string{"p"}, In: "/in", Out: "/out", Stdout: "{out}/{name}"})
		if info, statErr := w.Stat("/out/a"); err != nil || statErr != nil || info.Mode() != tt.want {
			t.Errorf("%s: %v, %v, %v", name, info, err, statErr)
		}
	}
}

func TestJobTakesItsInputForNoResult(t *testing.T) {
	w := worldWith(t, "/in/a")
	w.Host.Run = func(cmd *wake.Cmd) int {
		fmt.Fprintln(cmd.Stderr, "/in/a: OK")
		return 0
	}

	if err := w.RunJob(w.Arrive("/in/a"), wake.Job{Command: []string{"p", "{out}/{name}"}, In: "/in", Out: "/in"}); err != nil {
		t.Error(err)
	}
}

// hidingHost has a program that misses a file.
type hidingHost struct{ *waketest.Host }

func (hidingHost) RunCommand(*wake.Cmd) (wake.Exit, error) {
	return wake.Exit{Code: 1, Hidden: []string{"/fonts/a"}}, nil
}

func TestJobAdvisesFlags(t *testing.T) {
	w := worldWith(t, "/in/a")
	c := wake.NewContext(hidingHost{w.Host}, wake.Invocation{})

	got := fmt.Sprint(c.RunJob(w.Arrive("/in/a"), wake.Job{Command: []string{"p"}, In: "/in", Out: "/out"}))
	if !strings.Contains(got, "--read FOLDER or --write FOLDER") || strings.Contains(got, "Cmd") {
		t.Errorf("a job: %s", got)
	}
	if got := fmt.Sprint(c.Command("p").Run()); !strings.Contains(got, "see Cmd.Paths") {
		t.Errorf("a command: %s", got)
	}
}
