package e2e

import (
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs/testkit"
)

// TestWatchOnOtherMachines checks that a command run by watch gets the file's local path, on a
// follower and on a machine without a node.
func TestWatchOnOtherMachines(t *testing.T) {
	at := testkit.Addr(t)
	a := startNode(t, "--disks", "1", "--listen", at)
	b := a.join(at)
	for name, flags := range map[string][]string{
		"leads":     {"--data", a.data},
		"does not":  {"--data", b.data},
		"elsewhere": append(a.asMachine(), "--mount", b.mnt),
	} {
		watch := append([]string{
			"watch", "--name", strings.ReplaceAll(name, " ", "-"), "--once", "--on", "arrive", "/*.txt",
		}, flags...)
		if _, errs, code := runWakefs(t, watch...); code != exitOK {
			t.Fatalf("%s: exit %d, %s", name, code, errs)
		}
		a.write("f.txt", name)
		b.expect("f.txt", name)
		want := b.path("f.txt")
		if name == "leads" {
			want = a.path("f.txt")
		}
		out, errs, code := runWakefs(t, append(watch, "--exec", `echo "$WAKEFS_FILE: $(cat "$WAKEFS_FILE")"`)...)
		if code != exitOK || out != want+": "+name+"\n" {
			t.Errorf("%s: exit %d\n%s%s", name, code, out, errs)
		}
	}
	b.stop()
	a.stop()
}
