package e2e

import (
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/wakefs/wakefs/cmd/wakefs/e2e/internal/model"
	"github.com/wakefs/wakefs/fs/testkit"
)

// TestModel runs some seeds of the model of the whole product.
func TestModel(t *testing.T) {
	runModel(t, modelOnOneNode(t), envInt(t, "WAKEFS_SEEDS", seedsInTest))
}

// TestModelOfTeams runs some seeds whose judge knows only what people have meant.
func TestModelOfTeams(t *testing.T) {
	runTeams(t, modelOnOneNode(t), envInt(t, "WAKEFS_SEEDS", seedsInTest))
}

const (
	seedsInTest = 24
	seedsAtOnce = 4
	// reducingTime limits the search for fewer steps, for each class of failure.
	reducingTime = time.Minute
)

func runModel(t *testing.T, m *model.Model, seeds int) {
	for _, f := range m.RunDirected() {
		t.Error(f)
	}
	if runSeeds(t, m, m.Run, seeds, seedsAtOnce) && seeds >= seedsInTest {
		checkEachWaySucceeded(t, m.Succeeded())
	}
}

func runTeams(t *testing.T, m *model.Model, seeds int) {
	runSeeds(t, m, m.RunTeams, seeds, 2*seedsAtOnce) // changes to users mostly wait
	must, mustNot, open := m.Verdicts()
	t.Logf("a person had to read %d times, and must not %d times; %d cases were left open", must, mustNot, open)
	if open > must || open > mustNot {
		t.Error("the judge has left too much open")
	}
}

// runSeeds runs seeds from WAKEFS_SEED on, and reports the shortest failure of each class.
func runSeeds(t *testing.T, m *model.Model, run func(uint64) *model.Failure, seeds, atOnce int) (passed bool) {
	first := testkit.Seed(t)
	var mu sync.Mutex
	failures := map[string][]*model.Failure{}
	inSlots(atOnce, seeds, func(i int) {
		f := run(first + uint64(i))
		if f != nil {
			t.Logf("seed %d: %s", f.Seed, f.Class())
			mu.Lock()
			defer mu.Unlock()
			failures[f.Class()] = append(failures[f.Class()], f)
		}
	})
	succeeded := m.Succeeded()
	maps.DeleteFunc(succeeded, func(_ string, n int) bool { return n == 0 })
	t.Log("steps that succeeded:", succeeded)

	classes := slices.Sorted(maps.Keys(failures))
	inSlots(atOnce, len(classes), func(i int) {
		list := failures[classes[i]]
		shortest := slices.MinFunc(list, func(a, b *model.Failure) int { return a.Steps() - b.Steps() })
		reduced := m.Reduce(shortest, time.Now().Add(reducingTime))
		t.Errorf("%d of %d seeds fail like %v", len(list), seeds, reduced)
	})
	return len(failures) == 0
}

// checkEachWaySucceeded fails if a way in has only been refused, as when a program is missing on
// both sides. The name of a kind of step begins with its way.
func checkEachWaySucceeded(t *testing.T, succeeded map[string]int) {
	byWay := map[string]int{}
	for kind, n := range succeeded {
		way, _, _ := strings.Cut(kind, ":")
		byWay[way] += n
	}
	for way, n := range byWay {
		if n == 0 && way != "code" { // which is rare, and mostly has to be refused
			t.Errorf("no step of %q has succeeded, so it has checked nothing", way)
		}
	}
}

// modelOnOneNode starts a node and a second mount.
func modelOnOneNode(t *testing.T) *model.Model {
	testkit.NeedRoot(t)
	s3, console := testkit.Addr(t), testkit.Addr(t)
	n := startNode(t, "--allow-run", "sh", "--listen", testkit.Addr(t), "--s3", s3, "--web", console)
	return newModel(t, [2]*testNode{n, n.mount()}, s3, console)
}

// newModel prepares a running file system for the model. Commands go to the first node.
func newModel(t *testing.T, mounts [2]*testNode, s3, console string) *model.Model {
	for _, program := range []string{"setfacl", "setfattr"} {
		_, err := exec.LookPath(program)
		if err != nil {
			t.Skipf("%v; run make programs", err)
		}
	}
	n := mounts[0]
	config := model.Config{
		Data: n.data, S3: s3, Console: console, Scratch: filepath.Join(n.dir, "local"), Wakefs: n.run,
		WithToken: tokenUser(n.listen()),
	}
	for i, mount := range mounts {
		config.Mounts[i] = mount.mnt
		err := os.Chmod(mount.dir, 0o755)
		if err != nil {
			t.Fatal(err)
		}
	}
	without := os.Getenv("WAKEFS_WITHOUT")
	if without != "" {
		config.Without = regexp.MustCompile(without)
	}
	m, err := model.New(config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(m.Close)
	return m
}

// inParallel calls f for the numbers below n, seedsAtOnce at a time.
func inParallel(n int, f func(int)) { inSlots(seedsAtOnce, n, f) }

func inSlots(atOnce, n int, f func(int)) {
	var running sync.WaitGroup
	slots := make(chan struct{}, atOnce)
	for i := range n {
		slots <- struct{}{}
		running.Go(func() {
			defer func() { <-slots }()
			f(i)
		})
	}
	running.Wait()
}
