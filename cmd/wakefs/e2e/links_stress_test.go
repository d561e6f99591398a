//go:build stress

package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs/testkit"
)

// TestLargeUploadsThroughALink sends 1,000 files, and one of 5 GiB, with curl and with Chromium.
func TestLargeUploadsThroughALink(t *testing.T) {
	const files, size = 1000, 5 << 30
	tree, large := makeTree(t, files), t.TempDir()+"/large"
	f, err := os.Create(large)
	succeed(t, err)
	for at := int64(0); at < size; at += 1<<20 + 1 { // each stripe differs, and the rest is holes
		_, err := f.WriteAt(fmt.Append(nil, at), at)
		succeed(t, err)
	}
	succeed(t, f.Truncate(size))
	succeed(t, f.Close())

	run := func(t *testing.T, line string, args ...string) {
		t.Helper()
		if out, err := exec.CommandContext(t.Context(), "sh", append([]string{"-c", line, "sh"}, args...)...).CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%.2000s", line, err, out)
		}
	}
	withCurl := func(t *testing.T, link, local string) {
		run(t, `cd "${1%/*}" && find "${1##*/}" -type f | xargs -P 16 -I @ curl -sS --fail-with-body -T @ "$2/@"`, local, link)
	}
	withChromium := func(t *testing.T, link, local string) {
		b := newBrowser(t)
		b.open(link)
		b.drop("#drop .zone", local)
		for verdict := ""; !strings.HasPrefix(verdict, "Done"); time.Sleep(time.Second) { // poll interval
			verdict, err = eval[string](b, `document.querySelector("#drop-verdict").textContent`)
			if err != nil || strings.HasPrefix(verdict, "Only") {
				t.Fatalf("the page says %q: %v", verdict, err)
			}
		}
	}

	for name, send := range map[string]func(*testing.T, string, string){"curl": withCurl, "chromium": withChromium} {
		t.Run(name, func(t *testing.T) {
			n := startNode(t, "--web", testkit.Addr(t), "--disks", "1")
			link, arrivals := n.addLink("/in"), n.arrivalsBelow("/in")
			for _, local := range []string{tree, large} {
				began := time.Now()
				send(t, link, local)
				t.Logf("%s took %v", local, time.Since(began))
			}

			n.wantTree(tree, "in/tree")
			run(t, `cmp "$1" "$2"`, large, n.path("in/large"))
			arrived := 0
			for some := arrivals(); len(some) > 0; some = arrivals() {
				arrived += len(some)
			}
			if arrived != files+1 {
				t.Errorf("%d files have arrived", arrived)
			}
			n.stop()
		})
	}
}
