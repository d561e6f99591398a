//go:build sim

package node

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"path"
	"runtime"
	"strings"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/fs/disk/pebblefs"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/meta"
	"github.com/wakefs/wakefs/triggers/calllog"
	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/worker"
)

// A meteredSite is a single node whose costs are counted.
type meteredSite struct {
	*loneSite
	handle func(*wake.Context, wake.Event) error

	reads  atomic.Uint64 // records of the metadata's store
	logged atomic.Uint64 // bytes written to the raft log
	stored atomic.Uint64 // bytes written to the data disks
}

func newMeteredSite(c *scenario, handle func(*wake.Context, wake.Event) error) *meteredSite {
	s := &meteredSite{loneSite: c.newSite(3), handle: handle}
	s.cfg.History = true
	s.cfg.SnapshotEvery = meta.DefaultSnapshotEvery
	s.insert(s.cfg.Data, 64<<30)
	disk.Simulate(s.cfg.Data, meteredDisk{s.disks[s.cfg.Data], "meta/wal/", &s.logged})
	for _, name := range s.cfg.Disk {
		disk.Simulate(name, meteredDisk{s.disks[name], "", &s.stored})
	}
	return s
}

func (s *meteredSite) start() {
	env := thisMachine()
	env.newPool = func(worker.Options) pool { return inProcess{handle: s.handle} }
	env.openLog = func(string) (*calllog.Log, error) { return calllog.OpenLog("") }
	env.tuneMeta = func(o *meta.Options) { o.Reserve, o.Reads = 1<<20, &s.reads }
	log := slog.New(slog.NewTextHandler(s.Output(), &slog.HandlerOptions{Level: slog.LevelWarn}))
	var err error
	s.node, err = open(context.Background(), s.cfg, env, log)
	s.must(err)

	for _, dir := range []string{"/in", "/out"} {
		_, err := s.node.front.Files().MkdirAll(s.Context(), &fs.Cred{}, dir, 0o777)
		s.must(err)
	}
	time.Sleep(5 * time.Second) // the work of the start is no pattern's
}

// costOf returns what a phase of a pattern costs.
func (s *meteredSite) costOf(phase string, run func()) []cost {
	totals := func() []cost {
		s.must(s.node.meta.Drain(s.Context()))
		var m runtime.MemStats
		runtime.ReadMemStats(&m)
		return []cost{
			{phase + ": records read", s.reads.Load()},
			{phase + ": bytes of the raft log", s.logged.Load()},
			{phase + ": allocations", m.Mallocs},
			{phase + ": bytes allocated", m.TotalAlloc},
		}
	}
	before := totals()
	run()
	costs := totals()
	for i := range costs {
		costs[i].amount -= before[i].amount
		if costs[i].amount == 0 {
			s.Fatalf("%s: nothing was counted", costs[i].name)
		}
	}
	return costs
}

// dataMark begins each 32 bytes of what the patterns write, so that they can be found anywhere.
const (
	dataMark = "\xf5growth\xf5"
	markStep = 32
)

func markedData(seed, size int) []byte {
	data := noiseOf(fmt.Sprint(seed), size)
	for off := 0; off < size; off += markStep {
		copy(data[off:], dataMark)
	}
	return data
}

// metadata reads the store of the stopped node. It returns the size of all records, and how much of
// that is the patterns' data.
func (s *meteredSite) metadata() (size, data uint64) {
	store, err := pebble.Open("meta/state", &pebble.Options{FS: pebblefs.New(s.disks[s.cfg.Data]), ReadOnly: true})
	s.must(err)
	records, err := store.NewIter(nil)
	s.must(err)
	for records.First(); records.Valid(); records.Next() {
		size += uint64(len(records.Key()) + len(records.Value()))
		data += uint64(markStep * bytes.Count(records.Value(), []byte(dataMark)))
	}
	err = records.Close()
	s.must(errors.Join(err, store.Close()))
	return size, data
}

// meteredDisk counts the bytes that are written to the files whose names have a prefix.
type meteredDisk struct {
	disk.FS
	prefix  string
	written *atomic.Uint64
}

func (d meteredDisk) OpenFile(name string, flag disk.Flag) (disk.File, error) {
	f, err := d.FS.OpenFile(name, flag)
	if err != nil || !strings.HasPrefix(name, d.prefix) {
		return f, err
	}
	return meteredFile{f, d.written}, nil
}

type meteredFile struct {
	disk.File
	written *atomic.Uint64
}

func (f meteredFile) WriteAt(b []byte, off int64) (int, error) {
	f.count(b)
	return f.File.WriteAt(b, off)
}

func (f meteredFile) WriteV(bufs [][]byte, off int64) error {
	for _, b := range bufs {
		f.count(b)
	}
	return f.File.WriteV(bufs, off)
}

// count leaves out the zeros with which files are prepared.
func (f meteredFile) count(b []byte) { f.written.Add(uint64(len(bytes.TrimRight(b, "\x00")))) }

// function returns the state of the only function, if it has one yet.
func (s *meteredSite) function() admin.Function {
	c := admin.Dial(admin.Socket(s.cfg.Data))
	defer c.Close()
	list, err := admin.Call[[]admin.Function](s.Context(), c, "trigger.list", struct{}{})
	s.must(err)
	return append(list, admin.Function{})[0]
}

// await waits for a condition, in virtual time.
func (s *meteredSite) await(what string, done func() bool) {
	s.Helper()
	for deadline := time.Now().Add(10 * time.Minute); !done(); time.Sleep(time.Second) {
		if time.Now().After(deadline) {
			s.Fatalf("waited in vain for %s; the function is %+v", what, s.function())
		}
	}
}

func (s *meteredSite) deploy() {
	script := scriptWith("on arrive /in/*", "concurrency 1", "budget ops=1000000")
	s.must(s.node.front.Files().WriteFile(s.Context(), &fs.Cred{}, "/triggers/f.go", script, 0o644))
	s.await("the function", func() bool { return s.function().State == admin.StateLive })
}

// awaitCalls waits until the function has succeeded n times, each at the first attempt.
func (s *meteredSite) awaitCalls(n int) {
	s.await("the calls", func() bool {
		f := s.function()
		if f.Failed+f.Dead > 0 {
			s.Fatalf("calls have failed: %+v", f)
		}
		return f.Done == uint64(n)
	})
}

// awaitReaper waits until only history has the deleted files.
func (s *meteredSite) awaitReaper() {
	s.await("the reaper", func() bool {
		st, err := s.node.session.Status(s.Context())
		s.must(err)
		return st.Orphans == 0
	})
}

func (s *meteredSite) undo(q admin.UndoRequest) {
	c := admin.Dial(admin.Socket(s.cfg.Data))
	defer c.Close()
	var r admin.UndoReport
	s.must(admin.Lines(s.Context(), c, "undo", q, func(line []byte) error { return json.Unmarshal(line, &r) }))
	if !r.Done || r.Undone == 0 || r.Undone != r.Total {
		s.Fatalf("the undo is not complete: %+v", r)
	}
}

func (s *meteredSite) inode(name string) fs.Ino {
	a, err := s.node.front.Files().Resolve(s.Context(), name, true)
	s.must(err)
	return a.Ino
}

// create creates a file in /out.
func (s *meteredSite) create(name string, flags client.OpenFlags) *client.Handle {
	h, _, err := s.node.front.Files().Create(s.Context(), &fs.Cred{}, s.inode("/out"), name, 0o644, 0, flags)
	s.must(err)
	return h
}

func (s *meteredSite) unlink(name string) {
	_, err := s.node.front.Files().Unlink(s.Context(), &fs.Cred{}, s.inode(path.Dir(name)), path.Base(name), false)
	s.must(err)
}
