package e2e

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"

	gofuse "github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs/testkit"
)

// heldDisk is a disk on which no shard becomes durable until it is released. Its other files work,
// so it passes its self-test, and a rebuild onto it stays in progress.
type heldDisk struct {
	*gofuse.LoopbackNode
	released chan struct{}
}

func (d *heldDisk) WrapChild(_ context.Context, child gofuse.InodeEmbedder) gofuse.InodeEmbedder {
	return &heldDisk{child.(*gofuse.LoopbackNode), d.released}
}

func (d *heldDisk) Fsync(context.Context, gofuse.FileHandle, uint32) syscall.Errno {
	if filepath.Ext(d.Path(nil)) == ".seg" {
		<-d.released
	}
	return 0 // the files are in memory
}

// mountTerabyte mounts an empty disk in memory, of the size that the manual shows.
func mountTerabyte(t *testing.T, dir string) {
	t.Helper()
	succeed(t, os.MkdirAll(dir, 0o755))
	succeed(t, unix.Mount("tmpfs", dir, "tmpfs", 0, "size=1000g"))
	t.Cleanup(func() { _ = unix.Unmount(dir, unix.MNT_DETACH) })
}

func mountHeldDisk(t *testing.T) (dir string, release func()) {
	t.Helper()
	behind, dir := t.TempDir(), t.TempDir()
	mountTerabyte(t, behind)
	root, err := gofuse.NewLoopbackRoot(behind)
	succeed(t, err)

	disk := &heldDisk{root.(*gofuse.LoopbackNode), make(chan struct{})}
	_, err = gofuse.Mount(dir, disk, &gofuse.Options{MountOptions: fuse.MountOptions{DirectMountStrict: true}})
	succeed(t, err)
	t.Cleanup(func() { _ = unix.Unmount(dir, unix.MNT_DETACH) })
	return dir, sync.OnceFunc(func() { close(disk.released) })
}

// newMachine returns the node box1, box2 and so on, at the address that the manual gives it.
func newMachine(network *bridge, number, disks int) *testNode {
	t := network.t
	t.Helper()
	ns, address := network.attach(number - 1)
	succeed(t, ns.do(func() error { return unix.Unshare(unix.CLONE_NEWUTS) }))
	succeed(t, ns.do(func() error { return unix.Sethostname(fmt.Append(nil, "box", number)) }))

	n := newNode(t, "--listen", address+":7400", "--allow-http", operatingWebhook)
	n.net = ns
	for i := range disks {
		dir := fmt.Sprint(n.dir, "/disk", i+1)
		mountTerabyte(t, dir)
		n.flags = append(n.flags, "--disk", dir)
	}
	return n
}

// operatingWebhook takes the place of ntfy, in the network namespace of each node.
const operatingWebhook = "http://127.0.0.1:8080/"

func (n *testNode) serveWebhook() {
	var l net.Listener
	succeed(n.t, n.net.do(func() (err error) {
		l, err = net.Listen("tcp", "127.0.0.1:8080")
		return err
	}))
	server := &http.Server{Handler: http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})}
	go func() { _ = server.Serve(l) }() // until it is closed
	n.t.Cleanup(func() { _ = server.Close() })
}

// TestOperatingGuide pastes Operating into a node that loses a disk, gets two, and is joined by
// another node.
func TestOperatingGuide(t *testing.T) {
	testkit.NeedRoot(t)
	spare, release := mountHeldDisk(t)
	defer release() // a node cannot be killed while it waits for that disk

	network := newBridge(t)
	box1, box2 := newMachine(network, 1, 3), newMachine(network, 2, 1)
	mountTerabyte(t, box1.dir+"/disk4")
	box1.serveWebhook()
	box2.serveWebhook()
	box1.start()
	for i := range 12 {
		box1.write(fmt.Sprintf("photos/%d.jpg", i), randomText(byte(i), 1<<20))
	}

	shell := shownAs(box1.shell(), []string{
		"/srv/wakefs", box1.data,
		"/mnt/wakefs", box1.mnt,
		"/disk", box1.dir + "/disk",
		"https://ntfy.sh/", operatingWebhook,
	}, []string{
		`term \d+, [\d,]+ changes`, "term 2, 50 changes",
		`(?m)^(data +/srv/wakefs), .*`, "$1, 100 GiB free",
		`(1\.9T) +[\d.]+M`, "$1 13M",
		`(?m)^box1 +\w+ +(10\S+) +\d+ +2\.9 TiB +\S+ \w*B`, "box1 a065a308 $1 17 2.9 TiB 18 MiB",
		`(?m)^box2 +\w+ +(10\S+) +\d+ +983 GiB +\S+ \w*B`, "box2 3355c71d $1 25 983 GiB 0 B",
		`\d+ inodes, \d+ stripes, \d+ shards`, "22 inodes, 12 stripes, 36 shards",
		`node remove [0-9a-f]{8}\b`, "node remove 3355c71d",
	})

	disk2 := box1.dir + "/disk2"
	followGuide(t, "OPERATING.md", box1.dir, shell, func(b docBlock) {
		switch {
		case b.heading == "When a disk counts as failed":
			succeed(t, unix.Unmount(disk2, unix.MNT_DETACH))
		case strings.Contains(b.text, "$ wakefs disk replace"):
			succeed(t, unix.Mount(spare, disk2, "", unix.MS_BIND, ""))
		case strings.Contains(b.text, "$ wakefs status | head"):
			release()
		case b.heading == "Adding a node" && strings.Contains(b.text, "$ wakefs node list"):
			token := strings.TrimSpace(box1.ok("token", "add", "--role", "node"))
			box2.flags = append(box2.flags, "--join", "10.0.0.1:7400", "--token", token)
			box2.start()
		}
	})
	box1.stop()
}
