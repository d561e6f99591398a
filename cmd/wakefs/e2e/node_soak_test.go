package e2e

import (
	"bytes"
	"errors"
	"fmt"
	"hash/fnv"
	iofs "io/fs"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs/testkit"
)

// soak writes files to a node while it injects faults, and tracks what must exist.
type soak struct {
	*testNode
	rng  *rand.Rand
	disk func(i int) string

	mu    sync.Mutex
	files map[string]*fileState

	snapshots  []soakSnapshot // oldest first
	beforeKill func()         // may be nil
}

// soakFault is what a round does to the node.
type soakFault struct {
	name      string
	do        func()
	losesData bool // acknowledged changes need not survive it
}

// soakSnapshot is a snapshot, and the version that each file has in it.
type soakSnapshot struct {
	name     string
	versions map[string]int
}

// fileState is what is known about one name.
type fileState struct {
	version int // the newest that was written; 0: none
	// the versions that may exist, 0 for none; several after a kill during a change
	possible map[int]bool
	all      map[int]bool // those that metadata of any age may have
}

// The number of names in a soak, and of the goroutines that share them.
const (
	soakNames   = 60
	soakWriters = 4
)

// TestSoak injects one fault per round, never more than parity covers. Every acknowledged change
// must survive, as must the snapshots between the rounds, and no file may ever have another's
// content.
func TestSoak(t *testing.T) {
	runSoak(t, 8, func(_ *soak, _ int, fault soakFault) { fault.do() })
}

// runSoak calls inject with the fault of each round.
func runSoak(t *testing.T, rounds int, inject func(s *soak, round int, fault soakFault)) {
	// With hours of dead stripes on the disks, corruption would hardly ever hit live data.
	n := newNode(t, "--keep-deleted", "2s")
	s := &soak{testNode: n, rng: testkit.Rand(t), files: map[string]*fileState{}}
	s.disk = func(i int) string { return filepath.Join(n.dir, fmt.Sprint("disk", i)) }
	for i := range 3 { // outside the data directory, which may be lost
		if err := os.Mkdir(s.disk(i), 0o755); err != nil {
			t.Fatal(err)
		}
		n.flags = append(n.flags, "--disk", s.disk(i))
	}
	for i := range soakNames {
		s.files[fmt.Sprintf("f%02d", i)] = &fileState{possible: map[int]bool{0: true}, all: map[int]bool{0: true}}
	}
	faultKinds := []soakFault{
		{name: "killed", do: s.killed},
		{name: "killed again at its start", do: s.killedTwice},
		{name: "stopped", do: s.stopped},
		{name: "disk away for a while", do: s.diskAway},
		{name: "disk lost and replaced", do: s.diskLost},
		{name: "corruption on a disk", do: s.corrupt},
		{name: "metadata lost and restored", do: s.metadataLost},
		{name: "older metadata put back", do: s.olderMetadata, losesData: true},
	}
	n.start()
	count := map[string]int{}
	for round := range rounds {
		fault := faultKinds[round%len(faultKinds)]
		if round >= len(faultKinds) {
			fault = faultKinds[s.rng.IntN(len(faultKinds))]
		}
		inject(s, round, fault)
		s.checkSnapshots(fault.name)
		count[fault.name]++
		s.check(fmt.Sprintf("round %d, %s", round, fault.name))
		if t.Failed() {
			return
		}
		s.snapshot(fmt.Sprint("round", round))
	}
	n.stop()
	t.Logf("%d rounds: %v", rounds, count)
}

// snapshot takes a snapshot after check, and keeps only the newest two.
func (s *soak) snapshot(name string) {
	s.ok("snapshot", "add", name)
	snapshot := soakSnapshot{name, map[string]int{}}
	for file, k := range s.files {
		for v := range k.possible { // there is only one
			snapshot.versions[file] = v
		}
	}
	s.snapshots = append(s.snapshots, snapshot)
	if len(s.snapshots) > 2 {
		s.ok("snapshot", "remove", s.snapshots[0].name)
		s.snapshots = s.snapshots[1:]
	}
}

// checkSnapshots reads all files in the snapshots.
func (s *soak) checkSnapshots(when string) {
	for _, snapshot := range s.snapshots {
		for file, want := range snapshot.versions {
			if v, err := s.lookIn(".past/"+snapshot.name, file); err != nil || v != want {
				s.t.Errorf("%s: %s has version %d in %s, %v; want %d", when, file, v, snapshot.name, err, want)
			}
		}
	}
}

// soakContent returns version v of a file. Every byte identifies the file and version.
func soakContent(name string, v int) []byte {
	h := fnv.New64a()
	fmt.Fprint(h, name, v)
	rng := rand.New(rand.NewPCG(h.Sum64(), 0))
	size := rng.IntN(20_000)
	if rng.IntN(4) == 0 {
		size = rng.IntN(6 << 20)
	}
	head := fmt.Sprintf("%s %d %d\n", name, v, size)
	b := make([]byte, len(head)+size)
	copy(b, head)
	var seed [32]byte
	copy(seed[:], head)
	rand.NewChaCha8(seed).Read(b[len(head):])
	return b
}

// write changes files until the node ends or done is closed, and notes what was acknowledged.
func (s *soak) write(seed uint64, done <-chan struct{}) {
	var wg sync.WaitGroup
	for w := range soakWriters {
		rng := rand.New(rand.NewPCG(seed, uint64(w)))
		wg.Go(func() {
			for {
				select {
				case <-done:
					return
				default:
				}
				name := fmt.Sprintf("f%02d", rng.IntN(soakNames/soakWriters)*soakWriters+w)
				if err := s.change(name, rng.IntN(4) == 0); err != nil {
					return
				}
			}
		})
	}
	wg.Wait()
}

// change makes one acknowledged change of a name. An error leaves open whether it happened.
func (s *soak) change(name string, remove bool) error {
	s.mu.Lock()
	k := s.files[name]
	v := 0
	if !remove {
		k.version++
		v = k.version
	}
	k.possible[v], k.all[v] = true, true
	s.mu.Unlock()
	err := s.replace(name, v)
	if err == nil {
		s.mu.Lock()
		k.possible = map[int]bool{v: true}
		s.mu.Unlock()
	}
	return err
}

// replace writes a temporary file, renames it, and syncs the directory.
func (s *soak) replace(name string, v int) error {
	if v == 0 {
		if err := os.Remove(s.path(name)); err != nil && !errors.Is(err, iofs.ErrNotExist) {
			return err
		}
	} else {
		if err := os.WriteFile(s.path("new-"+name), soakContent(name, v), 0o644); err != nil {
			return err
		}
		if err := os.Rename(s.path("new-"+name), s.path(name)); err != nil {
			return err
		}
	}
	dir, err := os.Open(s.mnt)
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}

// busy runs writers while f runs.
func (s *soak) busy(f func()) {
	done := make(chan struct{})
	var wg sync.WaitGroup
	seed := s.rng.Uint64()
	wg.Go(func() { s.write(seed, done) })
	time.Sleep(time.Duration(s.rng.IntN(400)) * time.Millisecond) // a random moment for the fault
	f()
	close(done)
	wg.Wait()
}

func (s *soak) kill() {
	if s.beforeKill != nil {
		s.beforeKill()
	}
	s.testNode.kill()
}

func (s *soak) killed() {
	s.busy(s.kill)
	s.start()
}

func (s *soak) killedTwice() {
	s.busy(s.kill)
	cmd := wakefsCommand(s.t.Context(), append([]string{"up", "--data", s.data, "--mount", s.mnt}, s.flags...)...)
	if err := cmd.Start(); err != nil {
		s.t.Fatal(err)
	}
	time.Sleep(time.Duration(s.rng.IntN(300)) * time.Millisecond)
	_ = cmd.Process.Kill()
	_ = cmd.Wait()
	s.start()
}

func (s *soak) stopped() {
	s.busy(func() {})
	s.stop()
	s.start()
}

// diskAway removes a disk under the node, and half of the time kills the node before the disk
// returns.
func (s *soak) diskAway() {
	disk := s.disk(s.rng.IntN(3))
	kill := s.rng.IntN(2) == 0
	s.busy(func() {
		s.rename(disk, disk+".away")
		time.Sleep(time.Duration(s.rng.IntN(600)) * time.Millisecond)
		if kill {
			s.kill()
		}
	})
	s.check("with a disk away")
	s.rename(disk+".away", disk)
	if kill {
		s.start()
	}
	s.awaitRepaired()
}

func (s *soak) diskLost() {
	s.busy(func() {})
	s.stop()
	if err := os.RemoveAll(s.disk(s.rng.IntN(3))); err != nil {
		s.t.Fatal(err)
	}
	flags := s.flags
	s.flags = append(flags[:len(flags):len(flags)], "--replace-disks")
	s.start()
	s.flags = flags
	s.awaitRepaired()

	s.stop() // the flag applies again only after a start without it
	s.start()
}

// corrupt flips bits in the data of a disk.
func (s *soak) corrupt() {
	s.busy(func() {})
	segments, err := filepath.Glob(filepath.Join(s.disk(s.rng.IntN(3)), "*.seg"))
	if err != nil || len(segments) == 0 {
		s.t.Fatal("no segments", err)
	}
	f, err := os.OpenFile(segments[s.rng.IntN(len(segments))], os.O_RDWR, 0)
	if err != nil {
		s.t.Fatal(err)
	}
	defer f.Close()
	st, err := f.Stat()
	if err != nil {
		s.t.Fatal(err)
	}
	for range 20 {
		at, b := 4096+s.rng.Int64N(max(st.Size()-4096, 1)), make([]byte, 1)
		if _, err := f.ReadAt(b, at); err != nil {
			continue // behind its end by now
		}
		b[0] ^= 1 << s.rng.IntN(8)
		if _, err := f.WriteAt(b, at); err != nil {
			s.t.Fatal(err)
		}
	}
	s.dropCaches()
	s.check("with a corrupt disk")
	s.eventually("the corruption is repaired", func() error {
		out, _, code := s.run("fsck", "--repair")
		if code != 0 {
			return errors.New(out)
		}
		return nil
	})
}

// metadataLost deletes the data directory after a clean stop, and restores it from the copies on
// the disks.
func (s *soak) metadataLost() {
	s.busy(func() {})
	s.stop()
	if err := os.RemoveAll(s.data); err != nil {
		s.t.Fatal(err)
	}
	s.restore()
	s.start()
}

// olderMetadata puts back an earlier data directory. Files may then be of any age, but each has its
// own content or none.
func (s *soak) olderMetadata() {
	s.stop()
	saved := filepath.Join(s.dir, "saved")
	if out, err := exec.Command("cp", "-a", s.data, saved).CombinedOutput(); err != nil {
		s.t.Fatalf("%v: %s", err, out)
	}
	s.start()
	s.busy(func() {})
	if s.rng.IntN(2) == 0 {
		s.kill()
	} else {
		s.stop()
	}
	if err := os.RemoveAll(s.data); err != nil {
		s.t.Fatal(err)
	}
	s.rename(saved, s.data)
	s.start()
	s.stop()
	s.ok("recover", "--yes") // accepts the older metadata
	s.start()
	s.mu.Lock()
	for _, k := range s.files {
		k.possible = k.all
	}
	s.mu.Unlock()
	s.busy(func() {}) // new files next to old data that the metadata does not know
	for name := range s.files {
		if err := os.Remove(s.path("new-" + name)); err != nil && !errors.Is(err, iofs.ErrNotExist) {
			s.t.Error(err)
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for name, k := range s.files {
		if len(k.possible) == 1 {
			continue
		}
		v, err := s.look(name)
		if err != nil { // its old data may be gone: removed after the copy was made
			v = 0
			if err := os.Remove(s.path(name)); err != nil {
				s.t.Errorf("%s cannot be removed: %v", name, err)
			}
		}
		k.possible = map[int]bool{v: true}
	}
}

func (s *soak) restore() {
	args := []string{"restore", "--data", s.data}
	for i := range 3 {
		args = append(args, "--disk", s.disk(i))
	}
	if out, errs, code := runWakefs(s.t, args...); code != 0 {
		s.t.Fatalf("restore: exit %d\n%s%s", code, out, errs)
	}
}

func (s *soak) rename(from, to string) {
	if err := os.Rename(from, to); err != nil {
		s.t.Fatal(err)
	}
}

// awaitRepaired waits until no shard is missing.
func (s *soak) awaitRepaired() {
	s.t.Helper()
	s.eventually("everything is whole again", func() error {
		out, _, code := s.run("fsck")
		if code != 0 {
			return errors.New(out)
		}
		return nil
	})
}

// look returns the stored version of a file, or an error if it is unreadable. Foreign content fails
// the test.
func (s *soak) look(name string) (int, error) { return s.lookIn("", name) }

// lookIn is like look, in a folder.
func (s *soak) lookIn(dir, name string) (int, error) {
	b, err := os.ReadFile(s.path(dir, name))
	if errors.Is(err, iofs.ErrNotExist) {
		return 0, nil
	}
	if err != nil {
		return 0, err
	}
	var whose string
	var v int
	if n, _ := fmt.Sscanf(string(b[:min(len(b), 40)]), "%s %d", &whose, &v); n == 2 && whose == name &&
		bytes.Equal(b, soakContent(name, v)) {
		return v, nil
	}
	s.t.Errorf("%s has %d bytes that begin with %.40q, which is no version of it", name, len(b), b)
	return 0, nil
}

// check reads everything while the node runs.
func (s *soak) check(when string) {
	s.t.Helper()
	if s.cmd == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for name, k := range s.files {
		v, err := s.look(name)
		if err != nil || !k.possible[v] {
			s.t.Errorf("%s: %s has version %d, %v; acknowledged was one of %v", when, name, v, err, k.possible)
			continue
		}
		k.possible = map[int]bool{v: true}
	}
}
