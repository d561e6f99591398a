package wordindex

import (
	"cmp"
	"fmt"
	"io/fs"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/wake/waketest"
)

// search returns the lines of a word in all volumes, most frequent first.
func search(w *waketest.World, word string) string {
	var lines []string
	lists, _ := w.Glob("/index/words*/" + word)
	for _, list := range lists {
		lines = slices.AppendSeq(lines, strings.Lines(w.Read(list)))
	}
	slices.SortFunc(lines, func(a, b string) int {
		var x, y int
		fmt.Sscan(a, &x)
		fmt.Sscan(b, &y)
		return cmp.Or(y-x, strings.Compare(a, b))
	})
	return strings.Join(lines, "")
}

// unordered returns all files, with their lines sorted.
func unordered(w *waketest.World) map[string]string {
	files := w.Files()
	for name, text := range files {
		files[name] = strings.Join(slices.Sorted(strings.Lines(text)), "")
	}
	return files
}

func TestHandleBatch(t *testing.T) {
	w := waketest.New(t, map[string]string{
		"/docs/a.txt":   "The garden, the GARDEN! x",
		"/docs/s/b.md":  "Ein Garten; a garden",
		"/docs/raw.txt": "\x7fgarden\x01garden garden",
	})
	handle := func(e wake.Event) {
		t.Helper()
		if err := HandleBatch(w.Context, []wake.Event{e}); err != nil {
			t.Fatal(err)
		}
	}
	check := func(word, want string) {
		t.Helper()
		if got := search(w, word); got != want {
			t.Errorf("%s:\n%swant:\n%s", word, got, want)
		}
	}
	handle(w.Arrive("/docs/a.txt"))
	handle(w.Arrive("/docs/s/b.md"))
	handle(w.Arrive("/docs/raw.txt"))
	check("garden", "3 /docs/raw.txt\n2 /docs/a.txt\n1 /docs/s/b.md\n")
	check("garten", "1 /docs/s/b.md\n")
	check("x", "")

	w.Write("/docs/a.txt", "something else")
	handle(w.Arrive("/docs/a.txt"))
	check("garden", "3 /docs/raw.txt\n1 /docs/s/b.md\n")
	check("else", "1 /docs/a.txt\n")

	if err := w.Remove("/docs/s/b.md"); err != nil {
		t.Fatal(err)
	}
	handle(w.Event(wake.Remove, "/docs/s/b.md"))
	check("garten", "")

	move := func(from, to string) {
		t.Helper()
		if err := w.Rename(from, to); err != nil {
			t.Fatal(err)
		}
		for _, typ := range []wake.EventType{wake.Rename, wake.Arrive} {
			e := w.Event(typ, to)
			e.OldPath = from
			handle(e)
		}
	}
	move("/docs/raw.txt", "/docs/new.txt")
	check("garden", "3 /docs/new.txt\n")
	move("/docs/new.txt", "/elsewhere.txt")
	check("garden", "")
	move("/docs/a.txt", "/docs/s/a.txt")
	check("else", "1 /docs/s/a.txt\n")
}

// TestPrivate makes files private and then public again. In between, their words must not be in the
// index.
func TestPrivate(t *testing.T) {
	w := waketest.New(t, map[string]string{"/docs/a.txt": "secret", "/docs/mine/b.txt": "secret"})
	for _, tt := range []struct {
		name string
		mode fs.FileMode
		want string
	}{
		{"/docs", 0o755, "1 /docs/a.txt\n1 /docs/mine/b.txt\n"},
		{"/docs/a.txt", 0o640, "1 /docs/mine/b.txt\n"},
		{"/docs/mine", 0o750, ""},
		{"/docs/a.txt", 0o644, "1 /docs/a.txt\n"},
		{"/docs/mine", 0o711, "1 /docs/a.txt\n1 /docs/mine/b.txt\n"},
	} {
		if err := w.Chmod(tt.name, tt.mode); err != nil {
			t.Fatal(err)
		}
		for _, file := range []string{"/docs/a.txt", "/docs/mine/b.txt"} {
			if err := HandleBatch(w.Context, []wake.Event{w.Event(wake.Attrib, file)}); err != nil {
				t.Fatal(err)
			}
		}
		if got := search(w, "secret"); got != tt.want {
			t.Errorf("%s with mode %o: %q", tt.name, tt.mode, got)
		}
		for name, text := range w.Files() {
			if tt.want == "" && strings.HasPrefix(name, "/index") && name != "/index/room" {
				t.Errorf("%s: %s", name, text)
			}
		}
	}
}

func TestOddFiles(t *testing.T) {
	long := "/docs/" + strings.Repeat("ü", 100) + ".txt"
	for name, content := range map[string]string{
		"/docs/utf16.txt": "\xff\xfeG\x00\xe4\x00r\x00t\x00e\x00n\x00", "/docs/cafe\u0301 -\xff.md": "Gärten",
		long:             "Ga\u0308rten",
		"/docs/a\nb.txt": strings.Repeat("x", 2<<20) + " Gärten",
	} {
		w := waketest.New(t, map[string]string{name: content, "/docs/other.txt": "Gärten Gärten"})
		for _, file := range []string{name, "/docs/other.txt", name} {
			if err := HandleBatch(w.Context, []wake.Event{w.Arrive(file)}); err != nil {
				t.Fatal(err)
			}
		}
		line := name
		if strings.Contains(name, "\n") {
			line = strconv.Quote(name)
		}
		if got := search(w, "gärten"); got != "2 /docs/other.txt\n1 "+line+"\n" {
			t.Errorf("%q: %q", name, got)
		}
		if err := w.Remove(name); err != nil {
			t.Fatal(err)
		}
		if err := HandleBatch(w.Context, []wake.Event{w.Event(wake.Remove, name)}); err != nil ||
			w.Read("/index/words/gärten") != "2 /docs/other.txt\n" {
			t.Errorf("%q is gone: %q, %v", name, w.Read("/index/words/gärten"), err)
		}
	}
}

// TestDictionary indexes a file with more words than one invocation can handle.
func TestDictionary(t *testing.T) {
	var text strings.Builder
	for i := range maxWords + 1 {
		fmt.Fprintf(&text, "word%05d ", i)
	}
	w := waketest.New(t, map[string]string{"/docs/a.txt": text.String() + "word20000"})
	if err := HandleBatch(w.Context, []wake.Event{w.Arrive("/docs/a.txt")}); err != nil {
		t.Fatal(err)
	}
	words, err := w.ReadDir("/index/words")
	if err != nil || len(words) != maxWords || !w.Exists("/index/words/word20000") || w.Exists("/index/words/word19999") {
		t.Errorf("%d words, %v", len(words), err)
	}
}

// TestBatchMatchesSingleEvents checks that a batch is indexed like the same events one by one.
func TestBatchMatchesSingleEvents(t *testing.T) {
	files := map[string]string{"/docs/secret.txt": "garden"}
	for i := range 40 {
		files[fmt.Sprintf("/docs/%d.txt", i)] = strings.Repeat("garden ", i%5) + fmt.Sprint("tree", i%7, " pond", i%11)
	}
	one, all := waketest.New(t, files), waketest.New(t, files)
	var events []wake.Event
	index := func() {
		t.Helper()
		for _, e := range events {
			if err := HandleBatch(one.Context, []wake.Event{e}); err != nil {
				t.Fatal(err)
			}
		}
		if err := HandleBatch(all.Context, events); err != nil {
			t.Fatal(err)
		}
		if x, y := unordered(one), unordered(all); !maps.Equal(x, y) || x["/index/words/garden"] == "" {
			t.Errorf("one by one:\n%q\ntogether:\n%q", x, y)
		}
		events = nil
	}
	for name := range files {
		events = append(events, one.Arrive(name), one.Arrive(name))
	}
	index()
	for i := range 20 {
		name := fmt.Sprintf("/docs/%d.txt", i)
		events = append(events, one.Event(wake.Remove, name), one.Arrive(fmt.Sprintf("/docs/%d.txt", 20+i)))
		for _, w := range []*waketest.World{one, all} {
			w.Write(fmt.Sprintf("/docs/%d.txt", 20+i), "pond pond")
			if err := w.Remove(name); err != nil {
				t.Fatal(err)
			}
		}
	}
	index()
}

func nameOf(i int) string { return fmt.Sprintf("/docs/%05d.txt", i) }

// index gives the files from first to last a text, or removes them if it is empty. It returns the
// bytes that one call reads and writes for them.
func index(t *testing.T, w *waketest.World, first, last int, text string) int64 {
	t.Helper()
	var events []wake.Event
	for i := first; i <= last; i++ {
		w.Write(nameOf(i), text)
		events = append(events, w.Arrive(nameOf(i)))
	}

	c := wake.NewContext(w.Host, wake.Invocation{Budget: waketest.Budget, Log: func(string) {}})
	if err := HandleBatch(c, events); err != nil {
		t.Fatal(err)
	}
	return waketest.Budget.Read - c.Left().Read + waketest.Budget.Write - c.Left().Write
}

func wantFound(t *testing.T, w *waketest.World, word string, want int) {
	t.Helper()
	if got := strings.Count(search(w, word), "\n"); got != want {
		t.Errorf("%q is found %d times, want %d", word, got, want)
	}
}

func TestCostDoesNotGrow(t *testing.T) {
	if testing.Short() {
		t.Skip("slow: runs without -short")
	}
	const text = "the same common words"
	w := waketest.New(t, nil)
	index(t, w, 1, 999, text)
	added, changed := index(t, w, 1000, 1000, text), index(t, w, 1, 1, "other words")

	index(t, w, 1001, 3500, text)
	if more := index(t, w, 3501, 3501, text); more > 2*added {
		t.Errorf("a new file takes %d bytes, and took %d", more, added)
	}
	if more := index(t, w, 1500, 1500, "other words"); more > 2*changed {
		t.Errorf("a changed file takes %d bytes, and took %d", more, changed)
	}
	wantFound(t, w, "words", 3501)
	wantFound(t, w, "common", 3499)
	wantFound(t, w, "other", 2)

	index(t, w, 1001, 2000, "")
	index(t, w, 4001, 5400, text)
	wantFound(t, w, "words", 3901)
	if w.Exists("/index/words5") {
		t.Error("the room of removed files is not used again")
	}
}

func TestTakesOverIndexWithoutVolumes(t *testing.T) {
	for _, indexed := range []int{3, volumeSize + 2} {
		files := map[string]string{}
		for i := range indexed {
			files[nameOf(i)] = "garden"
			files["/index/files/"+url.PathEscape(nameOf(i))] = "1 garden\n"
			files["/index/words/garden"] += "1 " + nameOf(i) + "\n"
		}
		w := waketest.New(t, files)

		index(t, w, 0, 0, "garden")
		index(t, w, 1, 1, "garden pond")
		index(t, w, 2, 2, "")
		index(t, w, 9000, 9001, "garden")
		wantFound(t, w, "garden", indexed+1)
		wantFound(t, w, "pond", 1)
		if w.Exists("/index/words2/pond") != (indexed > volumeSize) {
			t.Errorf("beside %d files, the changed one is in the wrong volume", indexed)
		}
	}
}

func TestClosedFolderLeavesTheIndex(t *testing.T) {
	w := waketest.New(t, map[string]string{"/docs/a.txt": "garden", "/docs/team/below/b.md": "garden"})
	if err := HandleBatch(w.Context, []wake.Event{w.Arrive("/docs/a.txt"), w.Arrive("/docs/team/below/b.md")}); err != nil {
		t.Fatal(err)
	}

	for i, folder := range []string{"/docs/team", "/docs"} {
		if err := w.Chmod(folder, 0o750); err != nil {
			t.Fatal(err)
		}
		if err := HandleBatch(w.Context, []wake.Event{{Type: wake.Attrib, Path: folder}}); err != nil {
			t.Fatal(err)
		}
		wantFound(t, w, "garden", 1-i)
	}
}

// TestTextInAnotherEncoding checks that one such text does not keep the others out of the index.
func TestTextInAnotherEncoding(t *testing.T) {
	w := waketest.New(t, map[string]string{"/docs/a.txt": "G\xe4rten", "/docs/b.txt": "\ufeffGärten Gärten"})
	events := []wake.Event{w.Arrive("/docs/a.txt"), w.Arrive("/docs/b.txt")}
	if err := HandleBatch(w.Context, events); err != nil || search(w, "gärten") != "2 /docs/b.txt\n" {
		t.Errorf("%q, %v", search(w, "gärten"), err)
	}
	if logs := strings.Join(w.Logs(), "\n"); !strings.Contains(logs, "/docs/a.txt") || !strings.Contains(logs, "the function's Encoding") {
		t.Errorf("the log does not name the text and the parameter: %s", logs)
	}

	Encoding = "windows-1252"
	defer func() { Encoding = "utf-8" }()
	if err := HandleBatch(w.Context, events); err != nil || search(w, "gärten") != "2 /docs/b.txt\n1 /docs/a.txt\n" {
		t.Errorf("%q, %v", search(w, "gärten"), err)
	}
}
