package e2e

import (
	"crypto/md5"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/wakefs/wakefs/triggers/examples"
)

// A sampleCase says what a sample makes of some files. Paths begin with In/ or Out/.
type sampleCase struct {
	name   string
	values []string
	given  []string // paths and contents in turn, written in this order
	want   []string // patterns for all files that exist afterwards, one for each
}

func sampleInput(t *testing.T, file string) string {
	t.Helper()
	b, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

// plainSamples returns a case for each sample that needs only files.
func plainSamples(t *testing.T) []sampleCase {
	data := func(name string) string { return sampleInput(t, "../../../triggers/examples/"+name) }
	photo := data("photosort/testdata/may.jpg")
	return []sampleCase{
		{"thumbnail", []string{"Size=8"}, []string{"In/d/a.jpg", photo}, []string{"In/d/a.jpg", "In/d/thumbs/a.jpg"}},
		{"csv2json", nil, []string{"In/d/a.csv", "a\n1\n"}, []string{"In/d/a.csv", "Out/d/a.json"}},
		{"checksum", nil, []string{"In/a", "x"}, []string{"In/a", "In/SHA256SUMS"}},
		{"chargeback", nil, []string{"In/d/a", "x"},
			[]string{"In/d/a", "Out/2*.csv"}},
		{"wordindex", nil, []string{"In/a.txt", "garden"}, []string{"In/a.txt", "Out/words/garden", "Out/files/*a.txt", "Out/room"}},
		{"quarantine", nil, []string{"Out/hashes.txt", fmt.Sprintf("%x\n", sha256.Sum256([]byte("bad"))), "In/a", "bad"},
			[]string{"Out/hashes.txt", "Out/*/*/a", "Out/*/*/a.note"}},
		{"logrollup", nil, []string{"In/a.log", "2026-01-02T10:00:00Z WARN warm\n"},
			[]string{"In/a.log", "Out/2026-01-02/10.csv"}},
		{"textract", nil, []string{"In/a.pdf", data("textract/testdata/letter.pdf")}, []string{"In/a.pdf", "Out/a.pdf.txt"}},
		{"photosort", []string{"By=year"}, []string{"In/a.jpg", photo}, []string{"Out/2026/a.jpg"}},
		{"dedup", nil, []string{"In/a", "x", "In/b", "x"}, []string{"In/a", "In/b", "In/.by-hash/*/*"}},
		{"expire", nil, []string{"In/d/a", "x", "In/d/.expire", "1"}, []string{"In/d/a", "In/d/.expire"}},
		{"partition", []string{"Field=at"}, []string{"In/d/a.jsonl", "", "In/a.jsonl", `{"at":"2026-01-02"}` + "\nno\n"},
			[]string{"In/d/a.jsonl", "In/a.jsonl", "Out/date=2026-01-02/a.csv", "Out/rejected/a.jsonl"}},
		{"quota", nil, []string{"Out/limits.csv", "*,1KiB\n", "In/ada/a", "x"},
			[]string{"Out/limits.csv", "In/ada/a", "Out/report.csv"}},
	}
}

// folders returns the arguments that set the sample's folders, and a function that gives the path
// of one of the case's files.
func (c *sampleCase) folders(in, out string) (args []string, at func(string) string) {
	values := append([]string{"In=" + in}, c.values...)
	if slices.ContainsFunc(c.want, func(p string) bool { return strings.HasPrefix(p, "Out/") }) {
		values = append(values, "Out="+out)
	}
	for _, v := range values {
		args = append(args, "--set", v)
	}
	return args, func(p string) string {
		folder, rest, _ := strings.Cut(p, "/")
		return path.Join(map[string]string{"In": in, "Out": out}[folder], rest)
	}
}

// oddFolder is a name that a glob, a directive or a format would misread.
const oddFolder = `a [b] {c,d}* \e? 5%s`

// sideBySide installs each sample once for each of the given places of Out, relative to In. It
// checks that each installation leaves exactly its own results.
func sideBySide(n *testNode, cases []sampleCase, outs ...string) {
	t := n.t
	want := map[string][]string{} // by the folder of an installation
	escape := strings.NewReplacer(`\`, `\\`, `[`, `\[`, `*`, `\*`, `?`, `\?`)
	for _, c := range cases {
		for i, out := range outs {
			name := fmt.Sprint(c.name, i)
			in := "/" + name + "/" + oddFolder
			args, at := c.folders(in, path.Join(in, out))
			n.ok(append([]string{"function", "install", c.name, "--name", name, "--yes"}, args...)...)
			n.ok("function", "allow", name, "--yes")
			for file := range slices.Chunk(c.given, 2) {
				n.write(at(file[0]), file[1])
			}
			for _, p := range c.want {
				want[name] = append(want[name], strings.Replace(at(p), oddFolder, escape.Replace(oddFolder), 1))
			}
		}
	}
	n.ok("function", "wait") // it fails if there is a dead letter, as a loop would leave
	for name, patterns := range want {
		var files []string
		err := fs.WalkDir(os.DirFS(n.path()), name, func(p string, d fs.DirEntry, err error) error {
			if err == nil && !d.IsDir() {
				files = append(files, "/"+p)
			}
			return err
		})
		missing := func(pattern string) bool {
			return !slices.ContainsFunc(files, func(p string) bool { ok, _ := path.Match(pattern, p); return ok })
		}
		if err != nil || len(files) != len(patterns) || slices.ContainsFunc(patterns, missing) {
			t.Errorf("%s leaves\n%q, %v; want\n%q", name, files, err, patterns)
		}
		calls := n.calls(name)
		if len(calls) == 0 {
			t.Errorf("%s was not called", name)
		}
		for _, call := range calls {
			if call.Result != "done" && call.Result != "dropped" {
				t.Errorf("%s: %s", name, call.Error)
			}
		}
	}
}

// The samples work within their confinement in oddly named folders, whether their output lies
// beside their input, inside it, or is the same folder.
func TestSamplesSideBySide(t *testing.T) {
	var mu sync.Mutex
	var requests []string
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		requests = append(requests, r.Method+" "+r.URL.String())
	}))
	defer server.Close()
	n := startNode(t, "--allow-http", server.URL)
	for _, name := range []string{"id", "ours"} {
		secret := wakefsCommand(t.Context(), "secret", "add", name, "--data", n.data)
		secret.Stdin = strings.NewReader("not a real key")
		if out, err := secret.CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
	}
	file, same := []string{"In/d/a", "x"}, []string{"In/d/a"}
	sideBySide(n, append(plainSamples(t),
		sampleCase{"webhook", []string{"URL=" + server.URL + "/hook?x=1", "Key=ours"}, file, same},
		sampleCase{"mirror", []string{"Bucket=" + server.URL + "/bucket/", "KeyID=id", "Key=ours"}, file, same},
	), "../out", "out", ".")
	mu.Lock()
	defer mu.Unlock()
	slices.Sort(requests)
	if got, want := slices.Compact(requests), []string{"POST /hook?x=1", "PUT /bucket/d/a"}; !slices.Equal(got, want) {
		t.Errorf("the requests are %q, want %q", got, want)
	}
}

// The samples that run programs do the same. TestSamplesRunPrograms has their folders apart.
func TestProgramSamplesInOddFolders(t *testing.T) {
	allowRun(t, "ffmpeg", "tesseract", "soffice", "pdftoppm", "pdftotext", "heif-convert", "clamscan", "python3")
	n := startNode(t)
	local := t.TempDir()
	makeVideo(t, local+"/a.mov")
	produce(t, local, "ffmpeg", "-v", "error", "-i", "a.mov", "-frames:v", "1", "a.png")
	produce(t, local, "heif-enc", "-o", "a.heic", "a.png")
	n.write("my signatures/own.hdb", fmt.Sprintf("%x:10:Own.Sample\n", md5.Sum([]byte("a bad file"))))
	sideBySide(n, []sampleCase{
		{"transcode", []string{"Preset=ultrafast"}, []string{"In/a.mov", sampleInput(t, local+"/a.mov")},
			[]string{"In/a.mov", "Out/a.mov.mp4", "Out/a.mov.jpg"}},
		{"ocr", nil, []string{"In/a.png", sampleInput(t, local+"/a.png")}, []string{"In/a.png", "Out/a.png.txt"}},
		{"preview", []string{"Size=100"}, []string{"In/a.rtf", `{\rtf1 text}`},
			[]string{"In/a.rtf", "Out/a.rtf*/a.pdf", "Out/a.rtf*/page.png", "Out/a.rtf*/text.txt"}},
		{"heic2jpeg", []string{"Quality=50"}, []string{"In/a.heic", sampleInput(t, local+"/a.heic")},
			[]string{"In/a.heic", "In/a.heic.jpg"}},
		{"virusscan", []string{"Signatures=/my signatures"}, []string{"In/d/a", "a bad file"}, []string{"Out/a"}},
		{"pystats", nil, []string{"In/a.csv", "x\n1\n"}, []string{"In/a.csv", "Out/a.csv.json"}},
	}, ".")
}

// The samples work if their folders are the root.
func TestSamplesInTheRoot(t *testing.T) {
	for _, c := range plainSamples(t) {
		args, at := c.folders("/", "/")
		dir, given := t.TempDir(), map[string]bool{}
		for file := range slices.Chunk(c.given, 2) {
			p := filepath.Join(dir, at(file[0]))
			if err := os.MkdirAll(filepath.Dir(p), 0o755); err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(p, []byte(file[1]), 0o644); err != nil {
				t.Fatal(err)
			}
			given[file[0]] = true
		}
		args = append(args, "../../../triggers/examples/"+c.name, "--file", dir, "--as", "/")
		out, stderr, code := runWakefs(t, append([]string{"function", "test"}, args...)...)
		for _, p := range c.want {
			start, _, _ := strings.Cut(at(p), "*")
			if code != 0 || !given[p] && !strings.Contains(out, "wrote "+start) {
				t.Errorf("%s does not write %s: exit %d, %s%s", c.name, at(p), code, out, stderr)
			}
		}
	}
}

// The test that function new writes passes in another module, under another name.
func TestCopiesOfSamplesPassTheirTests(t *testing.T) {
	root, err := filepath.Abs("../../..")
	if err != nil {
		t.Fatal(err)
	}
	const module = "github.com/wakefs/wakefs"
	dir := t.TempDir()
	mod := strings.Replace(sampleInput(t, root+"/go.mod"), "module "+module, "module mine", 1) +
		fmt.Sprintf("require %s v0.0.0\nreplace %[1]s => %q\n", module, root)
	for name, content := range map[string]string{"go.mod": mod, "go.sum": sampleInput(t, root+"/go.sum")} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	samples := append(examples.Starters(), "") // the last stands for the plain one
	for _, s := range examples.Library() {
		samples = append(samples, s.Name)
	}
	for i, like := range samples {
		name := fmt.Sprint("my_copy", i)
		cmd := wakefsCommand(t.Context(), "function", "new", name, "--like", like)
		cmd.Dir = filepath.Join(dir, name)
		if err := os.Mkdir(cmd.Dir, 0o755); err != nil {
			t.Fatal(err)
		}
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%s: %v: %s", like, err, out)
		}
	}
	if out := produce(t, dir, "go", "test", "-vet=off", "./..."); strings.Count(out, "ok  \t") != len(samples) {
		t.Errorf("not all of the %d copies were tested:\n%s", len(samples), out)
	}
	if out, stderr, code := runWakefs(t, "function", "check", dir); code != 0 {
		t.Errorf("the copies cannot be deployed: %s%s", out, stderr)
	}
}

func TestSampleThatIsInstalled(t *testing.T) {
	n := newNode(t)
	n.start()
	n.ok("function", "install", "dedup", "--yes")
	n.stop()
	n.flags = append(n.flags, "--sample", "dedup")
	n.start()
	if _, err := os.Stat(n.path("triggers/dedup.go")); err == nil {
		t.Error("--sample has added a second function of the installed one's name")
	}
}

// A rule in the root covers /triggers, which the confined sample must pass over.
func TestExpireKeepsScripts(t *testing.T) {
	dir, old := t.TempDir(), time.Now().AddDate(0, 0, -9)
	for name, content := range map[string]string{".expire": "7", "triggers/old.txt": "", "uploads/old": ""} {
		p := filepath.Join(dir, name)
		err := errors.Join(os.MkdirAll(filepath.Dir(p), 0o755), os.WriteFile(p, []byte(content), 0o644), os.Chtimes(p, old, old))
		if err != nil {
			t.Fatal(err)
		}
	}
	out, stderr, code := runWakefs(t, "function", "test", "../../../triggers/examples/expire",
		"--file", dir, "--as", "/", "--event", "every")
	if code != 0 || !strings.Contains(out, "removed /uploads/old") || strings.Contains(out, "removed /triggers") {
		t.Errorf("exit %d: %s%s", code, out, stderr)
	}
}

// A manifest that checksum makes anew lists the whole files of its folder, and waits for no other.
func TestChecksumAfterItsManifestWasRemoved(t *testing.T) {
	n := startNode(t)
	n.ok("function", "install", "checksum", "--yes")
	n.script("mkdir -p mnt/data && cd mnt/data && for i in $(seq 20); do echo $i > f$i; done && echo > a.part")
	n.breakUpload("data/broken")
	n.run("function", "wait") // it reports the broken file
	n.beginUpload("data/open", "half")

	n.script("rm mnt/data/SHA256SUMS && echo 21 > mnt/data/f21")
	n.holds("cd data && LC_ALL=C sh -c 'sha256sum f*' | cmp - SHA256SUMS")
}
