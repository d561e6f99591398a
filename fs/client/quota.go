package client

import (
	"cmp"
	"context"
	"maps"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// The leader enforces quotas when data is committed, which may be at close. To fail the write
// instead, the client estimates the room in each quota from the leader's last answer and its own
// writes. The estimate only admits: a write is refused only after a commit and a fresh answer.

// quotaTTL is how long an answer about quotas is used.
const quotaTTL = int64(time.Second)

// maxQuotaDirs bounds the directories whose quotas are remembered.
const maxQuotaDirs = 1024

// quotaEstimates is what a client knows about quotas. mu is locked last.
type quotaEstimates struct {
	exist atomic.Bool // the leader has said so; without quotas, a write costs no more than this load
	heard atomic.Bool // exist reflects a response of the leader, or a call of presume

	mu   sync.Mutex
	dirs map[fs.Ino]quotasOfDir
	room map[fs.Ino]int64 // by a quota's directory, the bytes that are neither used nor buffered
}

// quotasOfDir names the quotas that limit the bytes in a directory.
type quotasOfDir struct {
	quotas []fs.Ino
	at     int64 // ns
}

// quotaKey returns the key of a file in quotaEstimates.dirs. One with several names has quotas of
// its own, and an orphan has none.
func quotaKey(a *fs.Attr) fs.Ino {
	switch a.Nlink {
	case 0:
		return 0
	case 1:
		return a.Parent
	}
	return a.Ino
}

// observe notes whether a Tx's result says that there are quotas.
func (e *quotaEstimates) observe(ops []fs.Op, res *fs.Result) {
	if len(res.Ops) == 0 {
		return
	}
	switch ops[0].(type) {
	case *fs.Create, *fs.SetAttr, *fs.Commit:
		if res.Ops[0].ID2 == fs.HasQuotas {
			e.exist.Store(true)
		}
		e.heard.Store(true)
	}
}

// presume makes the next write ask for its quotas, in a process that has committed nothing yet.
func (e *quotaEstimates) presume() {
	if !e.heard.Load() {
		e.exist.Store(true)
		e.heard.Store(true)
	}
}

// refused discards the estimates after the leader has refused something that they admitted.
func (e *quotaEstimates) refused() {
	e.exist.Store(true)
	e.discard()
}

func (e *quotaEstimates) discard() {
	e.mu.Lock()
	defer e.mu.Unlock()
	clear(e.dirs)
}

// take deducts n bytes from the quotas of a directory, and returns those. It deducts nothing unless
// they are known and all have the room.
func (e *quotaEstimates) take(dir fs.Ino, n, now int64) (quotas []fs.Ino, known, fits bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	d, ok := e.dirs[dir]
	if !ok || now < d.at || now-d.at > quotaTTL {
		return nil, false, false
	}
	if slices.ContainsFunc(d.quotas, func(q fs.Ino) bool { return e.room[q] < n }) {
		return d.quotas, true, false
	}
	for _, q := range d.quotas {
		e.room[q] -= n
	}
	return d.quotas, true, true
}

// Quotas returns the quotas that limit what is written to a file or created in a directory, the
// nearest first. Their usage lacks what is still buffered.
func (c *Client) Quotas(ctx context.Context, ino fs.Ino) (list []fs.Quota, err error) {
	b, err := c.o.Meta.GetXattr(ctx, ino, fs.QuotaXattr) // the cache knows only stored attributes
	if fs.KindOf(err) == fs.KindNoAttr {
		c.quotas.exist.Store(false)
		return nil, nil
	}
	d := fs.Decoder{B: b}
	for err == nil && len(d.B) > 0 {
		var q fs.Quota
		q.Decode(&d)
		list, err = append(list, q), d.Err
	}
	return list, err
}

func leastLeft(list []fs.Quota) int64 {
	left := int64(math.MaxInt64)
	for i := range list {
		left = min(left, list[i].BytesLeft())
	}
	return left
}

// admit returns KindQuota if writing n bytes would exceed a quota.
func (f *file) admit(ctx context.Context, off, n int64, atEnd bool) error {
	c := f.c
	tooLarge := !atEnd && off > fs.MaxSize-n // the caller refuses that
	if !c.quotas.exist.Load() || tooLarge {
		return nil
	}
	if fits, err := f.reserveRoom(ctx, n); fits || err != nil {
		return err
	}
	if !atEnd {
		var err error
		if n, err = f.growth(ctx, off, off+n); n == 0 || err != nil {
			return err
		}
	}
	f.mu.Lock()
	quotas := f.mu.quotas
	f.mu.Unlock()
	c.eachBuffering(ctx, quotas, func(other *file, _ int64) {
		if other != f {
			_ = other.commit(ctx, flushOptions{wait: fs.Accepted}) // its own close reports the error
		}
	})
	if err := f.commit(ctx, flushOptions{wait: fs.Accepted}); err != nil {
		return err
	}
	left, err := f.refreshQuotas(ctx)
	if err == nil && n > left {
		return fs.Errorf("write", fs.KindQuota, "", "the quota of its folder has room for %d bytes", left)
	}
	f.takeRoom(n)
	return err
}

// reserveRoom is like takeRoom, but asks the leader if the quotas are not known.
func (f *file) reserveRoom(ctx context.Context, n int64) (fits bool, err error) {
	if known, fits := f.takeRoom(n); known {
		return fits, nil
	}
	if _, err := f.refreshQuotas(ctx); err != nil {
		return false, err
	}
	_, fits = f.takeRoom(n)
	return fits, nil
}

// takeRoom is quotaEstimates.take for the file's directory.
func (f *file) takeRoom(n int64) (known, fits bool) {
	now := f.c.o.Clock()
	f.mu.Lock()
	defer f.mu.Unlock()
	quotas, known, fits := f.c.quotas.take(f.mu.dir, n, now)
	if known {
		f.mu.quotas = quotas
	}
	return known, fits
}

// refreshQuotas renews the estimates for the file's directory. It returns how many bytes the leader
// would accept.
func (f *file) refreshQuotas(ctx context.Context) (int64, error) {
	c := f.c
	// The file may have been moved or deleted since it was opened.
	a, err := c.meta.GetAttr(ctx, f.ino)
	if err != nil {
		return 0, err
	}
	var list []fs.Quota
	if a.Nlink > 0 {
		list, err = c.Quotas(ctx, f.ino)
	}
	if err != nil {
		return 0, err
	}
	d, room := quotasOfDir{at: c.o.Clock()}, map[fs.Ino]int64{}
	for _, q := range list {
		if q.MaxBytes > 0 {
			d.quotas, room[q.Dir] = append(d.quotas, q.Dir), q.BytesLeft()
			c.eachBuffering(ctx, []fs.Ino{q.Dir}, func(_ *file, bytes int64) { room[q.Dir] -= bytes })
		}
	}
	f.mu.Lock()
	f.mu.dir = quotaKey(&a)
	f.mu.Unlock()
	e := &c.quotas
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.dirs == nil || len(e.dirs) >= maxQuotaDirs {
		e.dirs, e.room = map[fs.Ino]quotasOfDir{}, map[fs.Ino]int64{}
	}
	e.dirs[quotaKey(&a)] = d
	maps.Copy(e.room, room)
	return leastLeft(list), nil
}

// eachBuffering calls fn, with no lock held, for the files that have buffered bytes under any of
// the quotas.
func (c *Client) eachBuffering(ctx context.Context, quotas []fs.Ino, fn func(f *file, bytes int64)) {
	buffered := map[*file]int64{}
	c.mu.Lock()
	for _, f := range c.mu.files {
		f.mu.Lock()
		if slices.ContainsFunc(f.mu.quotas, func(q fs.Ino) bool { return slices.Contains(quotas, q) }) {
			for _, s := range f.mu.spans {
				buffered[f] += s.end - s.off
			}
		}
		f.mu.Unlock()
		if buffered[f] > 0 {
			f.refs++
		}
	}
	c.mu.Unlock()
	for f, bytes := range buffered {
		fn(f, bytes)
		c.putAndDiscard(ctx, f)
	}
}

// growth returns how many bytes in [off, end) the file has neither stored nor buffered.
func (f *file) growth(ctx context.Context, off, end int64) (int64, error) {
	for {
		v, err := f.committed(ctx, off, end)
		if err != nil {
			return 0, err
		}
		f.mu.Lock()
		if f.mu.edits != v.edits { // a commit has moved data out of the spans
			f.mu.Unlock()
			continue
		}
		spans := f.mu.spans[f.mu.spans.after(off):]
		var have [][2]int64
		for i := 0; i < len(spans) && spans[i].off < end; i++ {
			have = append(have, [2]int64{spans[i].off, spans[i].end})
		}
		f.mu.Unlock()
		for i := range v.extents {
			if e := &v.extents[i]; e.Off < end && e.End() > off {
				have = append(have, [2]int64{e.Off, e.End()})
			}
		}
		slices.SortFunc(have, func(a, b [2]int64) int { return cmp.Compare(a[0], b[0]) })
		missing := int64(0)
		for _, r := range have {
			missing, off = missing+max(r[0]-off, 0), max(off, r[1])
		}
		return missing + max(end-off, 0), nil
	}
}
