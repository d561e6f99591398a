package metacache

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// keeping is metadata that remembers what it was asked. It is for the mounts of a cluster with several, whose kernels ask before each use of a
// name: the answer is nearly always the one from before, and the metadata says when it is not (fs.Meta.Recalls).
//
// What is kept may be used under a lease. Nobody renews it when nothing was asked for a moment, so a mount at rest costs nothing and delays nobody; the
// first question after that is a real one, and a new lease is on its way meanwhile.
type Cache struct {
	fs.Meta
	cfg   Config
	began time.Time // moments are counted from here

	on   atomic.Bool   // changes are told before they are acknowledged
	want chan struct{} // has a token when a lease is wanted

	mu       sync.Mutex
	gone     forgotten
	attrs    map[fs.Ino]keptAttr
	names    map[nameIn]keptName
	whole    map[fs.Ino]fs.Version // directories of which names has every entry, as of a version
	lists    map[fs.Ino]keptList
	visits   map[fs.Ino]*visit
	answers  int           // kept since it began
	anew     func()        // begins anew
	life     uint64        // grows when it does
	told     uint64        // all that was told before this position is forgotten
	lease    moment        // until then all may be used, if
	leasedAt uint64        // told has come to here
	takes    moment        // how long the question for the last one took
	used     moment        // when somebody last had a use for one
	answered chan struct{} // closed when the next answer to such a question comes

	contents, older map[fs.Ino]*content // of small files
	contentBytes    int64               // in contents

	running context.Context // of what is asked for ahead; nil: it does not run
	aside   sync.WaitGroup  // of that
}

// moment is a time on this machine's clock that never jumps.
type moment time.Duration

type nameIn struct {
	dir  fs.Ino
	name string
}

type keptAttr struct {
	attr  fs.Attr
	asked moment
	dir   fs.Ino // where it was found; 0: nobody knows
}

type keptName struct {
	ino   fs.Ino
	err   error // there is no such name
	asked moment
	made  bool   // by this session; it may be another's by now
	tx    *fs.Tx // of this session, on its way, that makes or removes it
}

// keptList is what a directory was listed as.
type keptList struct {
	version fs.Version
	names   []keptEntry
}

type keptEntry struct {
	name string
	ino  fs.Ino
	mode uint32
}

// Config connects a Cache to its host.
type Config struct {
	// Invalidate is called with the changes that the leader has recalled, after the cache has
	// dropped them and before it acknowledges them. The host invalidates its own caches and the
	// kernel's. It may block for up to fs.KeepFor.
	Invalidate func([]fs.Change)
	// ReadExtent reads a striped extent, starting skip bytes into it. Read-ahead calls it.
	ReadExtent func(ctx context.Context, e *fs.Extent, skip int, dst []byte) error
}

// New returns a cache in front of meta. It passes every request through until Run activates it.
func New(meta fs.Meta, cfg Config) *Cache {
	return &Cache{
		Meta: meta, cfg: cfg, began: time.Now(), want: make(chan struct{}, 1), anew: func() {},
		attrs: make(map[fs.Ino]keptAttr), names: make(map[nameIn]keptName), whole: make(map[fs.Ino]fs.Version),
		lists: make(map[fs.Ino]keptList), visits: make(map[fs.Ino]*visit), contents: make(map[fs.Ino]*content),
		answered: make(chan struct{}),
	}
}

// Active reports whether the cache is subscribed to recalls, and therefore in use.
func (k *Cache) Active() bool { return k.on.Load() }

func (k *Cache) now() moment { return moment(time.Since(k.began)) }

// run listens to what others change, while it is wanted.
func (k *Cache) Run(ctx context.Context, wanted func() bool) {
	var leases sync.WaitGroup
	defer leases.Wait()
	leases.Go(func() { k.renew(ctx) })
	defer k.end()
	k.mu.Lock()
	k.running = ctx
	k.mu.Unlock()
	defer func() {
		k.mu.Lock()
		k.running = nil // nothing more begins
		k.mu.Unlock()
		k.aside.Wait()
	}()
	for {
		k.end()
		pause := fs.KeepFor // in which the kernel forgets too
		if !wanted() {
			pause = time.Second
		}
		if fs.Sleep(ctx, pause) != nil {
			return
		}
		if wanted() {
			k.listen(ctx)
		}
	}
}

// question is when something was asked.
type question struct {
	asked moment
	gone  uint64 // what was forgotten by then
}

func (k *Cache) askLocked() question {
	now := k.now()
	k.useLocked(now)
	return question{now, k.gone.next}
}

// keepLocked remembers an answer about an inode, and with a name about that, unless it was forgotten since the question. a.Ino 0 with err: there is no
// such name.
func (k *Cache) keepLocked(q question, n nameIn, a *fs.Attr, err error) (all bool) {
	if k.answers++; k.answers > fs.MostKept {
		k.anew()
		return false
	}
	if !k.on.Load() {
		return false
	}
	if a.Ino != 0 && !k.gone.since(q.gone, nameIn{dir: a.Ino}) {
		dir := n.dir
		if n.name == "" {
			dir = k.attrs[a.Ino].dir
		}
		k.attrs[a.Ino] = keptAttr{*a, q.asked, dir}
	}
	if n.name != "" && k.gone.since(q.gone, n) {
		return false
	}
	if n.name != "" {
		k.names[n] = keptName{ino: a.Ino, err: err, asked: q.asked}
	}
	return true
}
