//go:build sim

package node

import (
	"context"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/offsite"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/mount/s3/bucket"
)

type bucketCondition string

const (
	bucketHealthy bucketCondition = "healthy"
	bucketDown    bucketCondition = "down"
	bucketStalled bucketCondition = "stalled" // requests wait until the condition changes
	bucketFull    bucketCondition = "full"
	bucketSlow    bucketCondition = "slow"
	// Some requests fail. A change then takes effect at once, later or never.
	bucketFlaky        bucketCondition = "flaky"
	bucketFlakyDeletes bucketCondition = "flaky for deletions"
)

var errBucketLink = fs.Errorf("bucket request", fs.KindUnavailable, "", "the link has failed")

// faultyBucket is the server of a bucket. Partitions of the cluster do not affect it, so a deposed
// leader still reaches it.
type faultyBucket struct {
	objects *bucket.Mem
	witness *witness
	latency time.Duration
	skew    atomic.Int64   // clock offset, ns
	late    sync.WaitGroup // failed changes that are still to take effect
	// beforePut stalls the next Put until it returns.
	beforePut atomic.Pointer[func()]

	mu        sync.Mutex
	rng       *rand.Rand
	condition bucketCondition
	changed   chan struct{} // closed and replaced when the condition changes
	modified  map[string]time.Time
	reads     []objectRange
}

type objectRange struct {
	name     string
	off, len int
}

func newFaultyBucket(rng *rand.Rand, w *witness) *faultyBucket {
	return &faultyBucket{
		objects: bucket.NewMem(), witness: w, latency: pick(rng, 5*time.Millisecond, 50*time.Millisecond),
		rng: rng, condition: bucketHealthy, changed: make(chan struct{}), modified: make(map[string]time.Time),
	}
}

func (b *faultyBucket) set(c bucketCondition) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.condition = c
	close(b.changed)
	b.changed = make(chan struct{})
}

// state returns the condition, a channel that its end closes, and random numbers for one request.
func (b *faultyBucket) state() (bucketCondition, <-chan struct{}, *rand.Rand) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.condition, b.changed, split(b.rng)
}

// store replaces an object, or deletes it if data is nil.
func (b *faultyBucket) store(name string, data []byte) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.modified[name] = time.Now().Add(time.Duration(b.skew.Load()))
	if data == nil {
		b.witness.s.must("deleting "+name, b.objects.Delete(context.Background(), name))
	} else {
		b.witness.s.must("storing "+name, b.objects.Put(context.Background(), name, data))
	}
}

func (b *faultyBucket) load(name string) []byte {
	data, err := b.objects.Get(context.Background(), name, 1<<30)
	b.witness.s.must("loading "+name, err)
	return data
}

func (b *faultyBucket) names(prefix string) (names []string) {
	err := b.objects.List(context.Background(), prefix, func(o bucket.Object) error {
		names = append(names, o.Name)
		return nil
	})
	b.witness.s.must("listing the bucket", err)
	return names
}

// points returns the names of the points, oldest first.
func (b *faultyBucket) points() (points []string) {
	for _, name := range b.names(pointFolder) {
		points = append(points, strings.TrimPrefix(name, pointFolder))
	}
	return points
}

// clone returns a healthy bucket with the same objects and clock. No change may be under way.
func (b *faultyBucket) clone() *faultyBucket {
	_, _, rng := b.state()
	twin := newFaultyBucket(rng, b.witness)
	twin.skew.Store(b.skew.Load())
	for _, name := range b.names("") {
		twin.store(name, b.load(name))
	}
	return twin
}

// takeReads returns the ranges that were requested since the last call.
func (b *faultyBucket) takeReads() []objectRange {
	b.mu.Lock()
	defer b.mu.Unlock()
	reads := b.reads
	b.reads = nil
	return reads
}

// A bucketLink is the bucket.Bucket of one process.
type bucketLink struct {
	*faultyBucket
	p        *process
	readOnly bool
}

func (x *machine) bucketDialer(p *process) offsite.Dialer {
	return func(bucket.Config) (bucket.Bucket, error) {
		if x.restoredFrom != nil {
			return bucketLink{x.restoredFrom, p, true}, nil
		}
		return bucketLink{x.s.offsite.bucket, p, false}, nil
	}
}

// reach takes a request to the server. One that is under way outlives a killed process.
func (l bucketLink) reach(ctx context.Context) error {
	if l.p.dead.Load() {
		return errBucketLink
	}
	condition, changed, rng := l.state()
	l.witness.count("requests while "+string(condition), 1)
	delay := upTo(rng, l.latency)
	switch condition {
	case bucketStalled:
		delay = 24 * time.Hour
	case bucketSlow:
		delay = upTo(rng, 3*time.Second)
	}
	select {
	case <-ctx.Done():
		return fs.E("bucket request", fs.KindOf(ctx.Err()), "", ctx.Err())
	case <-changed:
	case <-time.After(delay):
	}
	if condition == bucketDown || condition == bucketFlaky && rng.IntN(20) == 0 {
		return errBucketLink
	}
	return nil
}

// change is Put, or Delete if data is nil.
func (l bucketLink) change(ctx context.Context, name string, data []byte) error {
	if l.readOnly && name != "refused" {
		l.witness.s.fatalf("a restored site changes %s", name)
	}
	if err := l.reach(ctx); err != nil {
		return err
	}
	condition, _, rng := l.state()
	if condition == bucketFull && data != nil {
		return fs.E("bucket put", fs.KindNoSpace, name, nil)
	}
	apply := func() {
		l.witness.changed(l.p, name, data)
		l.store(name, data)
	}
	flaky := condition == bucketFlaky || condition == bucketFlakyDeletes && data == nil
	if !flaky || rng.IntN(3) > 0 {
		apply()
		return nil
	}
	switch rng.IntN(3) {
	case 0:
		l.witness.count("failures without effect", 1)
	case 1:
		l.witness.count("failures with effect", 1)
		apply()
	default:
		l.witness.count("failures with late effect", 1)
		data = slices.Clone(data)
		l.late.Go(func() {
			time.Sleep(upTo(rng, 30*time.Second))
			apply()
		})
	}
	return errBucketLink
}

func (l bucketLink) Put(ctx context.Context, name string, data []byte) error {
	l.witness.checkOpaque(name, data)
	if stall := l.beforePut.Swap(nil); stall != nil {
		(*stall)()
	}
	return l.change(ctx, name, data)
}

func (l bucketLink) Delete(ctx context.Context, name string) error { return l.change(ctx, name, nil) }

func (l bucketLink) Get(ctx context.Context, name string, limit int64) ([]byte, error) {
	if err := l.reach(ctx); err != nil {
		return nil, err
	}
	return l.objects.Get(ctx, name, limit)
}

func (l bucketLink) GetRange(ctx context.Context, name string, off int64, into []byte) error {
	l.mu.Lock()
	l.reads = append(l.reads, objectRange{name, int(off), len(into)})
	l.mu.Unlock()
	if err := l.reach(ctx); err != nil {
		return err
	}
	return l.objects.GetRange(ctx, name, off, into)
}

func (l bucketLink) List(ctx context.Context, prefix string, visit func(bucket.Object) error) error {
	if err := l.reach(ctx); err != nil {
		return err
	}
	return l.objects.List(ctx, prefix, func(o bucket.Object) error {
		l.mu.Lock()
		o.Modified = l.modified[o.Name]
		l.mu.Unlock()
		return visit(o)
	})
}
