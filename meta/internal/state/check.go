package state

import (
	"errors"
	"fmt"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

// Findings is the result of Inspect and the input of Machine.Repair.
type Findings struct {
	Count    uint64   // number of violations
	Problems []string // descriptions of the first 1000

	// What Repair must examine. Each list has at most maxFindings elements.
	entries []nameIn
	inodes  []fs.Ino
	strays  [][]byte // keys of records whose inode, stripe, ledger or invocation does not exist
	stripes []liveError
	indexed [][]byte // keys that the uses or the fill index lack, or should not have
	census  census   // with the amounts by which the rows are too low
	quotas  []Quota  // with the amounts by which the usage is too low

	counted, found Counters // the stored and the actual counts; other fields are unused
}

// NeedsRepair reports whether Repair has work: a violation, or records that it can free.
func (f *Findings) NeedsRepair() bool { return f.Count > 0 || len(f.strays) > 0 }

// liveError records by how many bytes a stripe's counts are too low. That is 0 if only its index
// entries are wrong.
type liveError struct {
	id fs.StripeID
	by references
}

// maxFindings limits each list in Findings.
const maxFindings = 1000

func note[T any](list *[]T, v T) {
	if len(*list) < maxFindings {
		*list = append(*list, v)
	}
}

// Check returns the Problems that Inspect finds. The list is empty if the view is consistent.
func Check(r kv.Reader) ([]string, error) {
	f, err := Inspect(r)
	return f.Problems, err
}

// Inspect scans a whole view for violations of the invariants in the package comment. Its memory
// use does not grow with the view. r must be a consistent snapshot. It returns an error only if r
// fails; corrupt records are reported as findings.
func Inspect(r kv.Reader) (*Findings, error) { return inspect(r, 16<<10, 1<<20) }

func inspect(r kv.Reader, inodeWindow, stripeWindow int) (*Findings, error) {
	c := checker{r: r, inodeWindow: inodeWindow, stripeWindow: stripeWindow, rooted: map[fs.Ino]bool{}}
	ok, err := load(r, []byte{tagCounters}, c.counted.decode)
	if errors.Is(err, kv.ErrIO) {
		return &c.Findings, wrapErr("check", "", err)
	}
	if !ok || err != nil {
		c.counted = Counters{}
		c.reportf("the counters are missing or corrupt")
		return &c.Findings, nil
	}
	steps := []func() error{
		c.checkSystem, c.checkTree, c.checkHistory, c.checkStripes, c.checkIndexes, c.checkQueue, c.checkOutcomes,
		c.checkSent,
		c.checkFollowers,
	}
	for _, step := range steps {
		if err := errors.Join(step(), c.failed); err != nil {
			return &c.Findings, wrapErr("check", "", err)
		}
	}
	found := c.found.counts()
	for i, x := range c.counted.counts() {
		if *x.n != *found[i].n {
			c.reportf("the counters record %d %s, but there are %d", *x.n, x.of, *found[i].n)
		}
	}
	return &c.Findings, nil
}

type count struct {
	of string
	n  *uint64
}

// counts returns the counters that can be verified by counting records.
func (c *Counters) counts() [13]count {
	h := &c.History
	return [...]count{
		{"inodes", &c.Inodes}, {"bytes in use", &c.Used}, {"stripes", &c.Stripes},
		{"orphans", &c.Orphans}, {"dead stripes", &c.Dead}, {"degraded stripes", &c.Degraded},
		{"before-images", &h.Images}, {"bytes of before-images", &h.ImageBytes},
		{"undo records", &h.Records}, {"bytes of undo records", &h.RecordBytes},
		{"bytes retained by history", &h.Retained}, {"reclaimable bytes", &h.Reclaimable}, {"quotas", &h.Quotas},
	}
}

type checker struct {
	Findings
	r      kv.Reader
	failed error // the first storage error in a lookup

	inodeWindow, stripeWindow int // how many of each are held in memory at a time

	rooted map[fs.Ino]bool // cache of directories known not to be in a cycle
	// sums holds the weighted sums of all extent lengths minus those of all stripes' counts. See
	// weight.
	sums references
}

func (c *checker) reportf(format string, args ...any) {
	c.Count++
	if len(c.Problems) < maxFindings {
		c.Problems = append(c.Problems, fmt.Sprintf(format, args...))
	}
}

// ok reports whether a lookup succeeded, and records a storage error.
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

// each visits the records with a tag. It reports corrupt records as findings.
func (c *checker) each(tag byte, decode func(*fs.Decoder), fn func(k []byte)) error {
	return c.between([]byte{tag}, tagEnd(tag), decode, fn)
}

// between is like each, for a range of keys.
func (c *checker) between(lo, hi []byte, decode func(*fs.Decoder), fn func(k []byte)) error {
	return scan(c.r, lo, hi, false, func(k, v []byte) (bool, error) {
		if decode != nil {
			if err := parse(k, v, decode); err != nil {
				c.reportf("%v", err)
				return true, nil
			}
		}
		fn(k)
		return true, c.failed
	})
}

func (c *checker) checkSystem() error {
	id, err := System(c.r)
	if err == nil && id != "" && !id.Valid() {
		c.reportf("the filesystem ID is corrupt: %q", id)
	}
	return err
}
