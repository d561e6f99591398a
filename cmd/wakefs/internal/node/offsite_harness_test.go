//go:build sim

package node

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/offsite"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/fs/wire"
	"github.com/wakefs/wakefs/meta"
	"github.com/wakefs/wakefs/mount/s3/bucket"
	"github.com/wakefs/wakefs/triggers/calllog"
	"github.com/wakefs/wakefs/triggers/worker"
)

// A scenario scripts single nodes and their buckets in virtual time, for what random faults would
// seldom reach.
type scenario struct {
	*testing.T
	bucket, other *watchedBucket // at mainURL and otherURL
	recovery      admin.Recovery
	sites         int
	skipped       atomic.Int64 // ns by which all wall clocks are ahead of the virtual time
}

const (
	mainURL  = "http://127.0.0.1/bucket/main"
	otherURL = "http://127.0.0.1/bucket/other"
)

func runScenario(t *testing.T, script func(*scenario)) {
	t.Parallel()
	testkit.Simulate(t, func(t *testing.T) {
		wire.Simulate(wire.NewMemory())
		c := &scenario{T: t}
		c.bucket = &watchedBucket{Mem: bucket.NewMem(), now: c.now}
		c.other = &watchedBucket{Mem: bucket.NewMem(), now: c.now}
		script(c)
	})
}

func (c *scenario) now() time.Time { return time.Now().Add(time.Duration(c.skipped.Load())) }

func (c *scenario) must(err error) {
	c.Helper()
	if err != nil {
		c.Fatal(err)
	}
}

func (c *scenario) refused(err error, text string) {
	c.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		c.Fatalf("got %v, want an error with %q", err, text)
	}
}

func (c *scenario) dial(cfg bucket.Config) (bucket.Bucket, error) {
	if cfg.URL == otherURL {
		return c.other, nil
	}
	return c.bucket, nil
}

func (c *scenario) reader() *offsite.Reader {
	r, err := offsite.NewReader(c.recovery, c.dial, func(*admin.OffsiteProgress) {})
	c.must(err)
	return r
}

func (c *scenario) verify(point string) admin.OffsiteVerdict {
	verdict, err := c.reader().Verify(c.Context(), point, disk.NewMem())
	c.must(err)
	return verdict
}

// objects returns the names in the main bucket that have a prefix, in order.
func (c *scenario) objects(prefix string) (names []string) {
	c.must(c.bucket.Mem.List(c.Context(), prefix, func(o bucket.Object) error {
		names = append(names, o.Name)
		return nil
	}))
	slices.Sort(names)
	return names
}

func (c *scenario) object(name string) []byte {
	data, err := c.bucket.Mem.Get(c.Context(), name, 1<<30)
	c.must(err)
	return data
}

// replace changes an object behind the node's back. Nil deletes it.
func (c *scenario) replace(name string, data []byte) {
	if data == nil {
		c.must(c.bucket.Mem.Delete(c.Context(), name))
	} else {
		c.must(c.bucket.Mem.Put(c.Context(), name, data))
	}
}

// watchedBucket counts what is written, has the scenario's clock, and can intercept requests.
type watchedBucket struct {
	*bucket.Mem
	now         func() time.Time
	puts, bytes atomic.Int64
	modified    sync.Map
	unlisted    sync.Map // the names that listings leave out
	hook        atomic.Pointer[func(request string) error]
}

var errLinkDown = fs.Errorf("request", fs.KindUnavailable, "", "the link is down")

// intercept calls hook before each request, such as "put packs/…".
func (b *watchedBucket) intercept(hook func(request string) error) { b.hook.Store(&hook) }

func (b *watchedBucket) disconnect() { b.intercept(func(string) error { return errLinkDown }) }
func (b *watchedBucket) reconnect()  { b.hook.Store(nil) }

func (b *watchedBucket) before(request string) error {
	if hook := b.hook.Load(); hook != nil {
		return (*hook)(request)
	}
	return nil
}

func (b *watchedBucket) Put(ctx context.Context, name string, data []byte) error {
	if err := b.before("put " + name); err != nil {
		return err
	}
	if name != "refused" { // a clone's notice is no part of the copy
		b.puts.Add(1)
	}
	b.bytes.Add(int64(len(data)))
	b.modified.Store(name, b.now())
	return b.Mem.Put(ctx, name, data)
}

func (b *watchedBucket) Get(ctx context.Context, name string, limit int64) ([]byte, error) {
	if err := b.before("get " + name); err != nil {
		return nil, err
	}
	return b.Mem.Get(ctx, name, limit)
}

func (b *watchedBucket) GetRange(ctx context.Context, name string, off int64, into []byte) error {
	if err := b.before("get " + name); err != nil {
		return err
	}
	return b.Mem.GetRange(ctx, name, off, into)
}

func (b *watchedBucket) Delete(ctx context.Context, name string) error {
	if err := b.before("delete " + name); err != nil {
		return err
	}
	return b.Mem.Delete(ctx, name)
}

func (b *watchedBucket) List(ctx context.Context, prefix string, visit func(bucket.Object) error) error {
	if err := b.before("list " + prefix); err != nil {
		return err
	}
	return b.Mem.List(ctx, prefix, func(o bucket.Object) error {
		if _, hidden := b.unlisted.Load(o.Name); hidden {
			return nil
		}
		if at, ok := b.modified.Load(o.Name); ok {
			o.Modified = at.(time.Time)
		}
		return visit(o)
	})
}

// A loneSite is a file system of one node.
type loneSite struct {
	*scenario
	cfg   Config
	skew  atomic.Int64         // ns by which its clock is ahead
	disks map[string]*disk.Mem // by path
	node  *Node                // nil while it is stopped
}

func (c *scenario) newSite(disks int) *loneSite {
	c.sites++
	s := &loneSite{scenario: c, disks: map[string]*disk.Mem{}}
	s.cfg = Config{Data: fmt.Sprint("/site", c.sites), Disks: 1, Workers: 1, Buffers: 64 << 20, SnapshotEvery: time.Minute}
	s.insert(s.cfg.Data, 1<<30)
	for i := range disks {
		s.cfg.Disk = append(s.cfg.Disk, fmt.Sprint(s.cfg.Data, "-disk", i))
		s.insert(s.cfg.Disk[i], 8<<30)
	}
	c.Cleanup(s.stop)
	return s
}

// insert puts an empty disk at a path.
func (s *loneSite) insert(path string, capacity int64) {
	d := disk.NewMem()
	d.SetCapacity(capacity)
	s.disks[path] = d
	disk.Simulate(path, d)
}

func (s *loneSite) start() *loneSite {
	s.Helper()
	s.must(s.tryStart())
	return s
}

func (s *loneSite) tryStart() (err error) {
	env := thisMachine()
	env.clock = func() int64 { return s.now().UnixNano() + s.skew.Load() }
	env.newPool = func(worker.Options) pool { return inProcess{} }
	env.openLog = func(string) (*calllog.Log, error) { return calllog.OpenLog("") }
	env.tuneMeta = func(o *meta.Options) { o.Reserve = 1 << 20 }
	env.dialBucket = s.dial
	log := slog.New(slog.NewTextHandler(s.Output(), &slog.HandlerOptions{Level: slog.LevelWarn}))
	s.node, err = open(context.Background(), s.cfg, env, log.With("site", s.cfg.Data))
	return err
}

func (s *loneSite) stop() {
	if s.node != nil {
		s.must(s.node.Close(context.Background()))
		s.node = nil
	}
}

// restored starts a site from a point.
func (c *scenario) restored(disks int, o OffsiteRestore) *loneSite {
	c.Helper()
	s := c.newSite(disks)
	_, err := (&OffsiteCopy{c.reader()}).Restore(c.Context(), &s.cfg, o)
	c.must(err)
	return s.start()
}

func (s *loneSite) set(q admin.OffsiteRequest) error {
	recovery, err := s.node.offsite.Set(s.Context(), q)
	if err == nil {
		s.recovery = recovery
	}
	return err
}

func newCopyAt(url string, every time.Duration) admin.OffsiteRequest {
	return admin.OffsiteRequest{Recovery: admin.Recovery{URL: url, KeyID: "id", Secret: "secret"}, Every: every}
}

// copiedSite starts a site with three disks, whose copy has some files.
func (c *scenario) copiedSite(every time.Duration, files ...string) *loneSite {
	s := c.newSite(3).start()
	s.write(files...)
	c.must(s.set(newCopyAt(mainURL, every)))
	s.sync()
	return s
}

func (s *loneSite) trySync(check bool) (last admin.OffsiteSync, err error) {
	err = s.node.offsite.Sync(s.Context(), admin.OffsiteSyncRequest{Check: check}, func(r admin.OffsiteSync) error {
		last = r
		return nil
	})
	return last, err
}

func (s *loneSite) sync() admin.OffsiteSync {
	s.Helper()
	result, err := s.trySync(false)
	s.must(err)
	return result
}

// siteFile is the size of each file.
const siteFile = 300 << 10

// noiseOf returns the content of a file, which does not compress.
func noiseOf(name string, size int) []byte {
	data := make([]byte, size)
	_, _ = rand.NewChaCha8(sha256.Sum256([]byte(name))).Read(data) // never fails
	return data
}

func (s *loneSite) write(names ...string) {
	s.Helper()
	for _, name := range names {
		s.must(s.node.front.Files().WriteFile(s.Context(), &fs.Cred{}, name, noiseOf(name, siteFile), 0o644))
	}
	s.must(s.node.meta.Drain(s.Context())) // so that none is a late stripe of the next round
}

// remove deletes a file, and gives the collector time.
func (s *loneSite) remove(name string) {
	_, err := s.node.front.Files().Unlink(s.Context(), &fs.Cred{}, fs.RootIno, name[1:], false)
	s.must(errors.Join(err, s.node.front.Files().SyncAll(s.Context())))
	time.Sleep(5 * time.Second)
}

func (s *loneSite) has(names ...string) *loneSite {
	s.Helper()
	for _, name := range names {
		got, err := readFile(s.Context(), s.node.front.Files(), name)
		if err != nil || !bytes.Equal(got, noiseOf(name, siteFile)) {
			s.Fatalf("%s on %s: %d bytes that differ, %v", name, s.cfg.Data, len(got), err)
		}
	}
	return s
}

func (s *loneSite) cannotRead(name string) error {
	s.Helper()
	_, err := readFile(s.Context(), s.node.front.Files(), name)
	if err == nil {
		s.Fatalf("%s can be read on %s", name, s.cfg.Data)
	}
	return err
}

// reports checks that the status has exactly these kinds of problem.
func (s *loneSite) reports(want ...string) admin.Status {
	s.Helper()
	st, err := s.node.Status(s.Context())
	s.must(err)
	if !slices.EqualFunc(st.Problems, want, func(p admin.Problem, kind string) bool { return p.Kind == kind }) {
		s.Fatalf("%s has the problems %q, want %q", s.cfg.Data, st.Problems, want)
	}
	return st
}

// call makes an admin call, which must succeed.
func (s *loneSite) call(name string, request any) {
	s.Helper()
	node := admin.Dial(admin.Socket(s.cfg.Data))
	defer node.Close()
	_, err := admin.Call[any](s.Context(), node, name, request)
	s.must(err)
}
