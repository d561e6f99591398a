package wordindex

import (
	"fmt"
	"net/url"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/wake/waketest"
)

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
