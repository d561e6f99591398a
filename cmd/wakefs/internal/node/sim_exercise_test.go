//go:build sim

package node

import (
	"bytes"
	"fmt"
	"slices"
	"testing"

	"github.com/wakefs/wakefs/chunks"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/fs/node/admin"
)

// An exercise is a simulation without users and random faults, which a test leads step by step.
type exercise struct {
	operator
	written []int // the sizes of the files
}

// runExercise starts a node for each list of disk sizes, in MiB, writes some files, and calls
// steps. Afterwards the cluster must become healthy, and have all files.
func runExercise(t *testing.T, nodes [][]int64, steps func(*exercise)) {
	t.Parallel()
	simulate(t, 1, func(s *simulation) { s.exercise(nodes, steps) })
}

// exercise implements runExercise.
func (s *simulation) exercise(nodes [][]int64, steps func(*exercise)) {
	s.keepsHistory = false // automatic snapshots would change the metadata
	s.exerciseAsSet(nodes, steps)
}

// exerciseAsSet is exercise with or without history, as keepsHistory says.
func (s *simulation) exerciseAsSet(nodes [][]int64, steps func(*exercise)) {
	defer s.spawn(s.watchdog)()
	s.offsite = nil
	// Scores that follow the real CPUs would change the metadata.
	s.tuneChunks = func(o *chunks.Options) { o.CPUIdle = nil }
	c := &exercise{operator: operator{s, s.rng}}
	for _, sizes := range nodes {
		c.startNode(sizes)
	}
	c.awaitHealth()
	c.writeFiles()
	steps(c)
	c.awaitHealth()
	c.readFiles()
	for _, x := range slices.Backward(s.nodes()) {
		x.stop()
	}
	s.background.Wait()
	s.passed = true
}

func (c *exercise) startNode(sizes []int64) {
	var bays []*disk.Mem
	for _, size := range sizes {
		bays = append(bays, newDisk(c.rng, size))
	}
	x := c.newNodeMachine(c.rng)
	x.setBays(bays)
	if len(c.nodes()) == 0 {
		c.must("the first node does not start", x.start("", ""))
	} else {
		c.admit(x)
	}
	c.add(x)
}

// first returns the process of the first node.
func (c *exercise) first() *process { return c.nodes()[0].proc.Load() }

func numberedFile(i, size int) (name string, content []byte) {
	return fmt.Sprint("/file", i), bytes.Repeat([]byte{byte(i + 1)}, size)
}

func (c *exercise) writeFile(size int) error { return c.writeFileOn(c.first(), size) }

func (c *exercise) writeFileOn(p *process, size int) error {
	defer c.expect("a file is written")()
	name, content := numberedFile(len(c.written), size)
	err := p.files.WriteFile(p.ctx, &fs.Cred{}, name, content, 0o666)
	if err == nil {
		c.written = append(c.written, size)
	}
	return err
}

// writeFiles writes enough files for every disk to get shards.
func (c *exercise) writeFiles() {
	for range 16 {
		c.must("writing a file", c.writeFile(50<<10))
	}
}

func (c *exercise) readFiles() {
	defer c.expect("the files are read")()
	p := c.first()
	for i, size := range c.written {
		name, want := numberedFile(i, size)
		got, err := readFile(p.ctx, p.files, name)
		c.must("reading "+name, err)
		if !bytes.Equal(got, want) {
			c.fatalf("%s has the wrong content", name)
		}
	}
}

// reports returns an error unless the status has a problem, a warning or a remark of a kind.
func (c *exercise) reports(kind string) error {
	st, err := command[admin.Status](c.first(), "status", struct{}{})
	if err != nil {
		return err
	}
	all := slices.Concat(st.Attention, st.Remarks)
	if !slices.ContainsFunc(all, func(p admin.Problem) bool { return p.Kind == kind }) {
		return fmt.Errorf("the status has only %q", all)
	}
	return nil
}

func (c *exercise) awaitReport(kind string) {
	c.until("the status reports "+kind, func() error { return c.reports(kind) })
}
