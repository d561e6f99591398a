package e2e

import (
	"bytes"
	"encoding/hex"
	iofs "io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/fs/testkit"
)

// filesWith returns the files in the nodes' data directories that contain a text.
func filesWith(t *testing.T, text string, nodes []*testNode) (found []string) {
	t.Helper()
	for _, n := range nodes {
		err := filepath.WalkDir(n.data, func(path string, d iofs.DirEntry, err error) error {
			var content []byte
			if err == nil && d.Type().IsRegular() {
				content, err = os.ReadFile(path)
			}
			if bytes.Contains(content, []byte(text)) {
				found = append(found, path)
			}
			if os.IsNotExist(err) { // the node has just removed it
				return nil
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	return found
}

// TestEraseSecret follows the manual's procedure for a password that is inline in the metadata, in
// a stripe of its own, in one that it shares with another file, and in a part of a file that was
// overwritten. No file of any node may have it afterwards, and all other data must stay.
func TestEraseSecret(t *testing.T) {
	for name, start := range map[string]func(t *testing.T) []*testNode{
		"one node":    func(t *testing.T) []*testNode { return []*testNode{startNode(t)} },
		"three nodes": func(t *testing.T) []*testNode { nodes := threeNodes(t, testkit.Addr(t)); return nodes[:] },
	} {
		t.Run(name, func(t *testing.T) {
			nodes := start(t)
			n, other := nodes[len(nodes)-1], randomText(7, 100<<10)
			secret := randomText(6, 24) // compression leaves it as it is
			shown := hex.EncodeToString([]byte(secret))
			n.write("app/small", secret)
			n.write("app/large", strings.Repeat(secret, 10<<10))
			n.write("app/edited", secret+other)
			for name, content := range map[string]string{"key": secret, "other": other} {
				if err := os.WriteFile(filepath.Join(n.dir, name), []byte(content), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			n.ok("cp", n.dir+"/key", n.dir+"/other", "wakefs:/app/")
			n.ok("snapshot", "add", "s")
			n.stop() // it copies the metadata to its disks
			n.start()
			before := strings.Join(filesWith(t, secret, nodes), "\n")
			for _, place := range []string{"/meta/wal/", "/meta/state/", "/metadata/", ".seg"} {
				if !strings.Contains(before, place) {
					t.Fatalf("no file in %s has the secret %s:\n%s", place, shown, before)
				}
			}

			n.prints("cd app; rm small large key; dd if=/dev/zero of=edited bs=24 count=1 conv=notrunc,fsync status=none", "")
			n.ok("history", "remove", "/app")
			if r := jsonOf[admin.Erased](n, "history", "erase"); r.Nodes != len(nodes) || r.Stripes == 0 {
				t.Errorf("%+v", r)
			}
			if left := filesWith(t, secret, nodes); len(left) > 0 {
				t.Errorf("the secret %s is still in %q", shown, left)
			}

			n.kill()
			n.start()
			n.expect("app/other", other)
			n.expect("app/edited", string(make([]byte, 24))+other)
			n.says(exitOK, []string{"fsck"}, "clean")
		})
	}
}
