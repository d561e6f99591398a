package examples

import (
	"bytes"
	"fmt"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/wakefs/wakefs/triggers/internal/testhost"
	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/wake/waketest"
	"github.com/wakefs/wakefs/triggers/worker"
)

func TestMain(m *testing.M) {
	worker.Main()
	os.Exit(m.Run())
}

// sample returns a file from a script's testdata.
func sample(t *testing.T, name string) string {
	t.Helper()
	b, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

func TestLibrary(t *testing.T) {
	names := ""
	for _, s := range Samples() {
		names += s.Name + " "
	}
	if names != "thumbnail csv2json checksum chargeback wordindex " {
		t.Errorf("a new filesystem starts with %s", names)
	}
}

// TestAPI compiles a script that uses every method of package wake, to check the generated
// bindings.
func TestAPI(t *testing.T) {
	src := "//wake:on arrive /**\npackage api\n\nimport \"github.com/wakefs/wakefs/triggers/wake\"\n\n" +
		"func Handle(c *wake.Context, e wake.Event) error { return nil }\n\n"
	for _, typ := range []reflect.Type{
		reflect.TypeFor[*wake.Context](), reflect.TypeFor[*wake.File](), reflect.TypeFor[*wake.Writer](),
		reflect.TypeFor[*wake.Cmd](), reflect.TypeFor[*wake.Conn](),
	} {
		for i := range typ.NumMethod() {
			src += fmt.Sprintf("var _ = (%s).%s\n", typ, typ.Method(i).Name)
		}
	}
	if _, err := script.Compile("api", map[string]string{"api.go": src}); err != nil {
		t.Errorf("run go generate ./triggers/script: %v", err)
	}
}

// TestOpsSuffice checks that a script with large files runs out of its read or write budget before
// its ops budget. With little memory or many open files, one operation moves 256 KiB.
func TestOpsSuffice(t *testing.T) {
	for _, s := range All() {
		spec := specOf(t, s.Name)
		// What a program reads and writes takes no operations.
		if b := spec.Budget; len(spec.Run) == 0 && b.Ops < (b.Read+b.Write)/(256<<10)+1000 {
			t.Errorf("%s: ops=%d is too low for read=%d MiB and write=%d MiB", s.Name, b.Ops, b.Read>>20, b.Write>>20)
		}
	}
}

// TestLibraryRuns deploys each script and runs it in a worker. Each script's own test checks its
// behavior in detail.
func TestLibraryRuns(t *testing.T) {
	files := map[string]string{
		"/photos/a.png":  "\x89PNG\r\n\x1a\n\x00\x00\x00\rIHDR\x00\x00\x00\x01\x00\x00\x00\x01\x08\x06\x00\x00\x00\x1f\x15\xc4\x89\x00\x00\x00\rIDATx\x9cc\xf8\xcf\xc0\xf0\x1f\x00\x05\x00\x01\xff\x89\x99=\x1d\x00\x00\x00\x00IEND\xaeB`\x82",
		"/inbox/a.csv":   "a,b\n1,2\n",
		"/data/x/file":   "hello",
		"/home/me/notes": "text",
		"/docs/a.txt":    "a garden",

		"/quarantine/hashes.txt":   "2cf24dba5fb0a30e26e83b2ac5b9e29e1b161e5c1fa7425e73043362938b9824  Greeting.A",
		"/logs/web.log":            sample(t, "logrollup/testdata/web.log"),
		"/documents/letter.pdf":    sample(t, "textract/testdata/letter.pdf"),
		"/camera/may.jpg":          sample(t, "photosort/testdata/may.jpg"),
		"/archive/a":               "hello",
		"/tmp/.expire":             "7",
		"/events/web/visits.jsonl": sample(t, "partition/testdata/visits.jsonl"),
		"/quota/limits.csv":        "/home/me,1KiB",
		"/notify/a":                "told",
		"/mirror/a":                "mirrored",
	}
	tests := map[string]struct {
		event       wake.EventType
		path        string
		out, expect string // glob of an output file, and the start of its contents
	}{
		"thumbnail": {wake.Arrive, "/photos/a.png", "/photos/thumbs/a.png", ""},
		"csv2json":  {wake.Arrive, "/inbox/a.csv", "/outbox/a.json", "[\n  {\"a\": \"1\", \"b\": \"2\"}\n]\n"},
		"checksum": {
			wake.Arrive, "/data/x/file", "/data/x/SHA256SUMS",
			"2cf24dba5fb0a30e26e83b2ac5b9e29e1b161e5c1fa7425e73043362938b9824  file\n",
		},
		"chargeback": {
			wake.Close, "/home/me/notes", "/chargeback/2026-01-02.csv",
			"hour,owner,folder,changes,written,byte_seconds,downloaded,uploaded,requests,cpu_microseconds\n03,1000,/home,1,",
		},
		"wordindex": {wake.Arrive, "/docs/a.txt", "/index/words/garden", "1 /docs/a.txt\n"},
		"quarantine": {
			wake.Arrive, "/data/x/file",
			"/quarantine/2cf24dba5fb0a30e26e83b2ac5b9e29e1b161e5c1fa7425e73043362938b9824/*/file", "hello",
		},
		"logrollup": {
			wake.Arrive, "/logs/web.log", "/rollup/2026-01-02/11.csv", "log,lines,warnings,errors,part\nweb.log,3,0,2,",
		},
		"textract": {
			wake.Arrive, "/documents/letter.pdf", "/text/letter.pdf.txt", "\nDear Mr. Babbage,\nthe engine works.\n",
		},
		"photosort": {wake.Arrive, "/camera/may.jpg", "/albums/2026/05/may.jpg", ""},
		"dedup": {
			wake.Arrive, "/archive/a", "/archive/.by-hash/2c/f24dba5fb0a30e26e83b2ac5b9e29e1b161e5c1fa7425e73043362938b9824",
			"/archive/a",
		},
		"expire": {wake.Arrive, "/tmp/.expire", "/tmp/.expire", "7"},
		"partition": {
			wake.Arrive, "/events/web/visits.jsonl", "/tables/date=2026-01-03/web/visits.csv",
			"bytes,path,tags,time,user\n12345678901234567890,/c,,2026-01-03T00:00:00Z,bob\n",
		},
		"quota": {
			wake.Arrive, "/home/me/notes", "/quota/report.csv",
			"folder,files,bytes,limit,percent,state,measured\n/home/me,1,4,1024,0.4,ok,",
		},
		"webhook": {wake.Arrive, "/notify/a", "/notify/a", "told"},
		"mirror":  {wake.Arrive, "/mirror/a", "/mirror/a", "mirrored"},
	}
	requests := map[string]string{ // the start of the request, for scripts that send one
		"webhook": `POST https://hooks.example.com/files {"event":"arrive","path":"/notify/a",`,
		"mirror":  "PUT https://my-bucket.s3.example.com/a mirrored",
	}
	pool := newPool(t)
	// The end-to-end tests run the others, with their programs and servers.
	scripts := slices.DeleteFunc(Library(), func(s Sample) bool {
		spec := specOf(t, s.Name)
		return len(spec.Run) > 0 || len(spec.TCP) > 0 || s.Name == "send" || s.Name == "alert"
	})
	if len(scripts) != len(tests) {
		t.Errorf("%d scripts, %d tests", len(scripts), len(tests))
	}
	for _, s := range scripts {
		t.Run(s.Name, func(t *testing.T) {
			prog, tt := prepare(t, s), tests[s.Name]
			w := waketest.New(t, files)
			sent := ""
			w.Host.Secrets = map[string]string{
				"webhook-key": "a key of the hook", "s3-key-id": "AKIAIOSFODNN7EXAMPLE", "s3-key": "a key of the bucket",
			}
			w.Host.Serve = func(r wake.Request) (wake.Response, error) {
				sent = r.Method + " " + r.URL + " " + string(r.Body)
				return wake.Response{Status: 200}, nil
			}
			if !prog.Spec.Wakes(tt.event, tt.path, "") {
				t.Errorf("is not woken by %s of %s", tt.event, tt.path)
			}
			budget := prog.Spec.Budget
			budget.CPU += 20 * time.Second // for a slow machine under the race detector
			for range 2 {
				e := w.Event(tt.event, tt.path)
				out, err := pool.Invoke(t.Context(), prog, e, 1, budget, testhost.Of(w.Host))
				if err != nil || out.Result != worker.Succeeded {
					t.Fatalf("%+v, %v", out, err)
				}
				for name := range w.Files() {
					_, given := files[name]
					if !given && !prog.Spec.IgnoreOwn && prog.Spec.Wakes(wake.Arrive, name, "") {
						t.Errorf("its output %s wakes it again", name)
					}
				}
				found, err := w.Glob(tt.out)
				if err != nil || len(found) != 1 {
					t.Fatalf("%s does not exist: %q, %v", tt.out, found, err)
				}
				if got := w.Read(found[0]); !strings.HasPrefix(got, tt.expect) {
					t.Errorf("%s: %q, want %q", tt.out, got, tt.expect)
				}
				if want := requests[s.Name]; !strings.HasPrefix(sent, want) || want == "" && sent != "" {
					t.Errorf("sent %q, want %q", sent, want)
				}
				if s.Name == "chargeback" {
					break // only the second run is checked
				}
			}
		})
	}
}

// TestAdapt gives each sample other folders. It must parse, and name none of the old ones.
func TestAdapt(t *testing.T) {
	for _, s := range Library() {
		folders := map[string]string{}
		for i, f := range s.Folders {
			folders[f] = fmt.Sprint("/Jan/2006-", i)
			if !bytes.Contains(s.Source, []byte(f)) {
				t.Errorf("%s does not name %s", s.Name, f)
			}
		}
		src := s.Adapt("mine", folders)
		files, err := script.WithPlaceholders("mine", map[string]string{"mine.go": src, "mine.py": string(s.Python)})
		if err != nil {
			t.Fatal(err)
		}
		spec, err := script.Parse("mine", files)
		if err != nil || !strings.Contains(src, "\npackage mine\n") {
			t.Fatalf("%s: %v\n%s", s.Name, err, src)
		}
		for _, rule := range spec.Rules {
			for _, glob := range rule.Globs {
				isOwnState := strings.HasPrefix(glob, "/state/mine/")
				if !isOwnState && !strings.HasPrefix(glob, "/Jan/") && !strings.HasPrefix(glob, "/**") {
					t.Errorf("%s still watches %s", s.Name, glob)
				}
			}
		}
		for _, f := range s.Folders {
			if strings.Contains(src, `"`+f) || strings.Contains(src, `Format("/Jan`) {
				t.Errorf("%s still names %s, or takes a folder for the layout of a time", s.Name, f)
			}
		}
	}
}
