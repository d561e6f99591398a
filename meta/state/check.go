package state

import (
	"errors"
	"fmt"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/kv"
)

// Findings is what Inspect found. Machine.Repair acts on it.
type Findings struct {
	Count    uint64   // of violations
	Problems []string // the first thousand, in words for people

	// What a repair must look at; each list has at most maxFindings elements.
	entries []nameIn
	inodes  []fs.Ino
	strays  [][]byte // keys of records whose inode or stripe is not there
	stripes []liveError

	counted, found Counters // only the counts
}

// liveError is by how many bytes a stripe's Live is too low; 0 if only its index entries are wrong.
type liveError struct {
	id fs.StripeID
	by int64
}

// maxFindings bounds each list in Findings.
const maxFindings = 1000

func note[T any](list *[]T, v T) {
	if len(*list) < maxFindings {
		*list = append(*list, v)
	}
}

// Check returns the Problems that Inspect finds; nothing if all is well.
func Check(r kv.Reader) ([]string, error) {
	f, err := Inspect(r)
	return f.Problems, err
}

// Inspect reads a whole view and finds what violates the invariants of the package comment. Its
// memory does not grow with the view. The reader must be of one moment. An error is the reader's;
// damaged records are among the findings.
func Inspect(r kv.Reader) (*Findings, error) { return inspect(r, 16<<10, 1<<20) }

func inspect(r kv.Reader, inodeWindow, stripeWindow int) (*Findings, error) {
	c := checker{r: r, inodeWindow: inodeWindow, stripeWindow: stripeWindow, rooted: map[fs.Ino]bool{}}
	ok, err := load(r, []byte{tagCounters}, c.counted.decode)
	if errors.Is(err, kv.ErrIO) {
		return &c.Findings, named("check", "", err)
	}
	if !ok || err != nil {
		c.counted = Counters{}
		c.say("the counters are missing or damaged")
		return &c.Findings, nil
	}
	for _, step := range []func() error{c.readSystem, c.checkTree, c.checkStripes, c.readQueue} {
		if err := errors.Join(step(), c.failed); err != nil {
			return &c.Findings, named("check", "", err)
		}
	}
	found := c.found.counts()
	for i, x := range c.counted.counts() {
		if *x.n != *found[i].n {
			c.say("%d %s are counted, there are %d", *x.n, x.of, *found[i].n)
		}
	}
	return &c.Findings, nil
}

type count struct {
	of string
	n  *uint64
}

// counts lists the counters that count records.
func (c *Counters) counts() [6]count {
	return [...]count{
		{"inodes", &c.Inodes}, {"bytes in use", &c.Used}, {"stripes", &c.Stripes},
		{"orphans", &c.Orphans}, {"dead stripes", &c.Dead}, {"degraded stripes", &c.Degraded},
	}
}

type checker struct {
	Findings
	r      kv.Reader
	failed error // the first error of the reader in a lookup

	inodeWindow, stripeWindow int // how many of each are in memory at a time

	rooted map[fs.Ino]bool // cache of directories that are in no cycle
	// liveSum is the weighted sum of all extents minus that of all stripes' Live; see weight.
	liveSum uint64
}

func (c *checker) say(format string, args ...any) {
	c.Count++
	if len(c.Problems) < maxFindings {
		c.Problems = append(c.Problems, fmt.Sprintf(format, args...))
	}
}

// ok reports whether a lookup succeeded, and keeps an error of the reader.
func (c *checker) ok(err error) bool {
	if c.failed == nil && errors.Is(err, kv.ErrIO) {
		c.failed = err
	}
	return err == nil
}

func (c *checker) has(key []byte) bool {
	has, err := exists(c.r, key)
	return c.ok(err) && has
}

func exists(r kv.Reader, key []byte) (bool, error) {
	return load(r, key, func(*fs.Decoder) {})
}

// each visits the records of a tag. A damaged one is a finding.
func (c *checker) each(tag byte, decode func(*fs.Decoder), fn func(k []byte)) error {
	return c.between([]byte{tag}, tagEnd(tag), decode, fn)
}

// between is each for a range of keys.
func (c *checker) between(lo, hi []byte, decode func(*fs.Decoder), fn func(k []byte)) error {
	return scan(c.r, lo, hi, false, func(k, v []byte) (bool, error) {
		if decode != nil {
			if err := parse(k, v, decode); err != nil {
				c.say("%v", err)
				return true, nil
			}
		}
		fn(k)
		return true, c.failed
	})
}

func (c *checker) readSystem() error {
	id, err := System(c.r)
	if err == nil && id != "" && !id.Valid() {
		c.say("the file system's ID is damaged: %q", id)
	}
	return err
}
