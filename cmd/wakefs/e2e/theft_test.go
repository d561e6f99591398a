package e2e

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/fs/trust"
	"github.com/wakefs/wakefs/fs/wire"
)

// askWithKeysOf lists the users at the node to, as that node itself, with the keys in a data
// directory.
func askWithKeysOf(ctx context.Context, data string, to *testNode) error {
	dir, err := disk.OpenDir(data)
	if err != nil {
		return err
	}
	defer dir.Close()
	layout := to.layout()
	authority, err := trust.Open(dir, layout.Node, nil, time.Now)
	if err == nil {
		err = authority.IssueCertificate(layout.System)
	}
	if err != nil {
		return err
	}

	node := wire.NewAdmin(wire.ClientOptions{Dial: authority.Identity().Dial}, to.listen())
	defer node.Close()
	_, err = admin.ListUsers.Call(ctx, node, admin.None{})
	return err
}

// TestAfterATheft follows the steps of that name in docs/ACCESS.md.
func TestAfterATheft(t *testing.T) {
	at := testkit.Addr(t)
	nodes, files := threeNodesWithFiles(t, at)
	a, b, stolen := nodes[0], nodes[1], nodes[2]
	bucket := startBucket(t)
	bucket.receive(a)
	a.ok("user", "add", "ada", "--group", "lab")
	stolenID := stolen.layout().Node
	stolen.kill()

	bucket.ok("s3", "key", "remove", "site")
	a.eventually("the stolen node is removed", func() error {
		if _, stderr, code := a.run("node", "remove", stolenID, "--lost"); code != exitOK {
			return fmt.Errorf("exit %d: %s", code, stderr)
		} else if !strings.Contains(stderr, "After a theft") {
			t.Errorf("it does not name the steps: %s", stderr)
		}
		return nil
	})
	if err := askWithKeysOf(t.Context(), stolen.data, a); err != nil {
		t.Fatalf("the stolen keys are said to work still, but: %v", err)
	}

	var before, after []admin.User
	exact(t, []byte(a.ok("user", "list", "--json")), &before)
	backup := a.dir + "/backup"
	a.ok("backup", backup)
	for _, n := range []*testNode{a, b} {
		n.kill()
		mustMove(t, n.data, n.data+".old")
	}
	a.says(exitOK, append([]string{"restore", backup}, a.ownDisk()...), "users are gone", "wakefs offsite set")
	a.start()
	b.rejoin(a, at)
	replacement := newNode(t)
	replacement.rejoin(a, at)
	a.eventually("the stolen shards are rebuilt", func() error {
		if stdout, _, code := a.run("fsck"); code != exitOK {
			return errors.New(stdout)
		}
		return nil
	})
	checkIntact(t, []*testNode{a, b, replacement}, files)
	for _, n := range []*testNode{a, b} {
		if err := askWithKeysOf(t.Context(), a.data, n); err != nil {
			t.Errorf("the new keys do not work: %v", err)
		}
		if askWithKeysOf(t.Context(), stolen.data, n) == nil {
			t.Error("the stolen keys still work")
		}
	}

	ada := before[0]
	a.ok("user", "add", "ada", "--uid", fmt.Sprint(ada.UID, ":", ada.GIDs[0]), "--group", fmt.Sprint("lab:", ada.GIDs[1]),
		"--home", ada.Home)
	exact(t, []byte(a.ok("user", "list", "--json")), &after)
	if got, want := fmt.Sprint(after[0].UID, after[0].GIDs, after[0].Groups, after[0].Home),
		fmt.Sprint(ada.UID, ada.GIDs, ada.Groups, ada.Home); got != want {
		t.Errorf("ada is %s, and was %s", got, want)
	}

	exact(t, []byte(bucket.ok("s3", "key", "add", "new", "--bucket", "copy", "--json")), &bucket.key)
	bucket.url, bucket.recovery = bucket.url+"-new", bucket.recovery+".new"
	bucket.receive(a)
	restored := bucket.restore("1")
	restored.start()
	restored.expect(files[0], block(files[0]))
}
