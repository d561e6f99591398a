package e2e

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"strings"
	"sync"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs/testkit"
)

// giveSmallDisks adds disks of the given size to a node that has not started.
func (n *testNode) giveSmallDisks(count, mib int) {
	n.t.Helper()
	for i := range count {
		dir := fmt.Sprint(n.dir, "/small", i)
		mounted := errors.Join(os.Mkdir(dir, 0o755), unix.Mount("tmpfs", dir, "tmpfs", 0, fmt.Sprint("size=", mib, "m")))
		if mounted != nil {
			n.t.Fatal(mounted)
		}
		n.t.Cleanup(func() { _ = unix.Unmount(dir, unix.MNT_DETACH) })
		n.flags = append(n.flags, "--disk", dir)
	}
	n.t.Cleanup(n.kill) // before the disks go
}

// df returns what the kernel says about a node's mount, in bytes.
func (n *testNode) df() (size, free int) {
	n.t.Helper()
	var st unix.Statfs_t
	if err := unix.Statfs(n.mnt, &st); err != nil {
		n.t.Fatal(err)
	}
	return int(st.Blocks) * int(st.Frsize), int(st.Bavail) * int(st.Frsize)
}

// images are files that are overwritten in place, and their twins in memory.
type images struct {
	*testNode
	rnd   *rand.Rand
	noise []byte
	twins map[string][]byte
	busy  []string // those that are overwritten
}

const imageSize = 16 << 20

func (m *images) random(n int) []byte { return m.noise[m.rnd.IntN(imageSize):][:n] }

// overwrite writes about total bytes, in blocks of 4 KiB to 4 MiB, while another program reads a
// file that does not change but is moved.
func (m *images) overwrite(total int, unchanged string) {
	m.t.Helper()
	reads := make(chan struct{}, 1)
	var reader sync.WaitGroup
	defer reader.Wait()
	defer close(reads)
	path, want := m.path(unchanged), m.twins[unchanged]
	reader.Go(func() { readBlocks(m.t, reads, path, want) })
	for written := 0; written < total; {
		name, size := m.busy[m.rnd.IntN(len(m.busy))], 4<<10<<m.rnd.IntN(11)
		f, err := os.OpenFile(m.path(name), os.O_WRONLY, 0)
		for i := 0; i < max((512<<10)/size, 1) && err == nil; i++ {
			off, data := m.rnd.IntN(imageSize/size)*size, m.random(size)
			_, err = f.WriteAt(data, int64(off))
			select {
			case reads <- struct{}{}:
			default:
			}
			written += copy(m.twins[name][off:], data)
		}
		if err := errors.Join(err, f.Close()); err != nil {
			m.t.Fatalf("after %d MiB: %v\n%s", written>>20, err, m.ok("status"))
		}
	}
}

// readBlocks compares a block of a file, past the page cache, for each signal.
func readBlocks(t *testing.T, signals <-chan struct{}, path string, want []byte) {
	f, err := os.OpenFile(path, os.O_RDONLY|unix.O_DIRECT, 0)
	if err != nil {
		t.Error(err)
		return
	}
	defer f.Close() // it was only read
	got, off := make([]byte, 16<<10), 0
	for range signals {
		if _, err := f.ReadAt(got, int64(off)); err != nil || !bytes.Equal(got, want[off:][:len(got)]) {
			t.Errorf("%s differs at %d while it is moved: %v", path, off, err)
			return
		}
		off = (off + 17*len(got)) % len(want)
	}
}

// overwriteForEver fills 80 % of what df shows, with a snapshot and a clone among it, and
// overwrites the capacity again and again. After each round, it calls restart.
func overwriteForEver(n *testNode, restart func(round int)) {
	m := &images{testNode: n, rnd: testkit.Rand(n.t), noise: []byte(randomText(5, 2*imageSize)), twins: map[string][]byte{}}
	size, _ := n.df()
	const kept = 2 // files whose old content the snapshot and the clone keep
	for i := range size*8/10/imageSize - kept {
		name := fmt.Sprint("image", i)
		m.twins[name], m.busy = bytes.Clone(m.random(imageSize)), append(m.busy, name)
		n.write(name, string(m.twins[name]))
		if i == 0 {
			m.overwrite(imageSize, m.snapshotAfter(name))
		}
	}
	n.prints("cp image1 clone", "")
	m.twins["clone"] = bytes.Clone(m.twins["image1"])
	for round := range envInt(n.t, "WAKEFS_OVERWRITES", 2) {
		m.overwrite(size, []string{".past/kept/image0", "clone"}[round%2])
		m.interrupt(func() { restart(round) })
	}
	for name, want := range m.twins {
		if got, err := os.ReadFile(n.path(name)); err != nil || !bytes.Equal(got, want) {
			n.t.Errorf("%s differs from its twin: %v", name, err)
		}
	}
	n.ok("fsck")
}

// interrupt calls restart in the middle of a write, and then repeats that write.
func (m *images) interrupt(restart func()) {
	name, data := m.busy[0], m.random(6<<20)
	copy(m.twins[name], data)
	// Another process has the file open. This one's descriptors are flushed when it starts a node,
	// and on full disks that flush may wait for the same node.
	write := func(meanwhile func()) error {
		dd := exec.Command("dd", "of="+m.path(name), "conv=notrunc", "bs=1M", "iflag=fullblock")
		in, err := dd.StdinPipe()
		if err == nil {
			err = dd.Start()
		}
		if err != nil {
			m.t.Fatal(err)
		}
		if _, err := in.Write(data); err != nil {
			m.t.Fatal(err)
		}
		meanwhile()
		return errors.Join(in.Close(), dd.Wait())
	}
	_ = write(restart) // its mount may be gone
	if err := write(func() {}); err != nil {
		m.t.Fatal(err)
	}
}

// snapshotAfter takes a snapshot once a file has garbage in its stripes, and returns the file's
// path in it.
func (m *images) snapshotAfter(name string) string {
	f, err := os.OpenFile(m.path(name), os.O_WRONLY, 0)
	for off := 0; off < imageSize && err == nil; off += 128 << 10 {
		data := m.random(64 << 10)
		copy(m.twins[name][off:], data)
		_, err = f.WriteAt(data, int64(off))
	}
	if err := errors.Join(err, f.Close()); err != nil {
		m.t.Fatal(err)
	}
	m.ok("snapshot", "add", "kept")
	m.twins[".past/kept/"+name] = bytes.Clone(m.twins[name])
	return ".past/kept/" + name
}

// TestOverwritingOneNode overwrites files on three small disks, and kills the node.
func TestOverwritingOneNode(t *testing.T) {
	testkit.NeedRoot(t)
	n := newNode(t, "--snapshot-every", "2s")
	n.giveSmallDisks(3, 128)
	n.start()
	overwriteForEver(n, func(int) {
		n.kill()
		n.start()
	})
}

// startSmallCluster starts three nodes with a disk of 128 MiB each. healthy waits until they are.
func startSmallCluster(t *testing.T) (nodes []*testNode, healthy func()) {
	testkit.NeedRoot(t)
	first := testkit.Addr(t)
	for i := range 3 {
		n := newNode(t, "--snapshot-every", "2s", "--listen", first)
		if i > 0 {
			token := strings.TrimSpace(nodes[0].ok("token", "--role", "node"))
			n.flags = append(n.flags[:3], testkit.Addr(t), "--join", first, "--token", token)
		}
		n.giveSmallDisks(1, 128)
		n.start()
		nodes = append(nodes, n)
	}
	healthy = func() {
		nodes[0].eventually("the cluster is healthy", func() error {
			st := nodes[0].status()
			if size, _ := nodes[0].df(); !st.Healthy || size < 200<<20 {
				return fmt.Errorf("%d MiB; %+v", size>>20, st.Problems)
			}
			return nil
		})
	}
	nodes[0].spread(3)
	healthy()
	return nodes, healthy
}

// TestOverwritingThreeNodes does the same on three nodes, and kills each in turn.
func TestOverwritingThreeNodes(t *testing.T) {
	nodes, healthy := startSmallCluster(t)
	overwriteForEver(nodes[0], func(round int) {
		nodes[round%3].kill()
		nodes[round%3].start()
		healthy()
	})
}

// TestFullDisksNameTheSnapshot fills disks with what only a snapshot keeps. status must say so, and
// deleting the snapshot must let the next write through.
func TestFullDisksNameTheSnapshot(t *testing.T) {
	testkit.NeedRoot(t)
	n := newNode(t)
	n.giveSmallDisks(3, 64)
	n.start()
	_, free := n.df()
	content := make([]byte, free*3/4)
	n.write("big", string(content))
	n.ok("snapshot", "add", "forgotten")
	n.prints("rm big", "")
	if err := os.WriteFile(n.path("next"), content, 0o644); !errors.Is(err, syscall.ENOSPC) {
		t.Fatalf("writing more than fits: %v", err)
	}
	n.eventually("status names the snapshot", func() error {
		if out := n.printedStatus(); !strings.Contains(out, "named snapshots (forgotten) hold") {
			return errors.New(out)
		}
		return nil
	})
	n.ok("snapshot", "remove", "forgotten")
	n.write("next", string(content))
}

// TestKilledWriterTakesNoSpace kills a node that has stored data of an open file, but not committed
// it. All of that space must be writable again.
func TestKilledWriterTakesNoSpace(t *testing.T) {
	testkit.NeedRoot(t)
	n := newNode(t)
	n.giveSmallDisks(3, 64)
	n.start()
	_, before := n.df()
	kept := randomText(6, 5<<20)
	n.write("kept", kept)
	for i := range 8 {
		f, err := os.Create(n.path(fmt.Sprint("open", i)))
		if err != nil {
			t.Fatal(err)
		}
		defer f.Close() // which fails, since its mount is gone
		if _, err := f.Write(make([]byte, 4<<20)); err != nil {
			t.Fatal(err)
		}
	}
	n.eventually("the stripes are stored", func() error {
		if _, free := n.df(); free > before-32<<20 {
			return fmt.Errorf("%d MiB are free", free>>20)
		}
		return nil
	})
	n.kill()
	n.start()
	n.prints("rm -f open*", "")
	n.eventually("their space is free", func() error {
		if _, free := n.df(); free < before-len(kept)-1<<20 {
			return fmt.Errorf("%d of %d MiB are free", free>>20, before>>20)
		}
		return nil
	})
	n.write("next", string(make([]byte, before-len(kept)-1<<20)))
	n.expect("kept", kept)

	// The killed process may have any file open, as far as the leader knows, until its sessions
	// expire. A writer must wait for that.
	n.prints("rm next", "")
	n.write("last", string(make([]byte, before/2)))
}

// TestRemovalThatCannotFit asks for disk changes that would stall on a full file system, and fill
// it for good.
func TestRemovalThatCannotFit(t *testing.T) {
	testkit.NeedRoot(t)
	n := newNode(t)
	n.giveSmallDisks(3, 64)
	small := n.dir + "/smaller"
	if err := errors.Join(os.Mkdir(small, 0o755), unix.Mount("tmpfs", small, "tmpfs", 0, "size=40m")); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = unix.Unmount(small, unix.MNT_DETACH) })
	n.start()
	_, free := n.df()
	content := randomText(7, free)
	n.write("f", content)
	n.says(exitFailed, []string{"disk", "remove", "2"}, "there is room for only")
	n.says(exitFailed, []string{"disk", "remove", "2", "--undo"}, "not being removed")

	n.stop()
	n.prints("mkdir ../away; mv ../small0/* ../away", "")
	n.start()
	n.says(exitFailed, []string{"disk", "remove", "1"}, "wakefs disk replace")
	n.stop()
	n.prints("rm -rf ../small0/*; mv ../away/* ../small0", "")
	n.start()

	n.says(exitFailed, []string{"disk", "replace", "2", small}, "it stays")
	n.prints("dd if=/dev/zero of=f bs=1M count=20 conv=notrunc status=none", "")
	n.expect("f", string(make([]byte, 20<<20))+content[20<<20:])
}

func TestDrainThatCannotFit(t *testing.T) {
	nodes, _ := startSmallCluster(t)
	n := nodes[0]
	_, free := n.df()
	n.write("f", randomText(7, free*3/4))
	n.prints("sync f", "")
	n.says(exitFailed, []string{"node", "drain", n.flags[3]}, "there is room for only")
}
