package trial

import (
	"context"
	"os"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/wakefs/wakefs/chunks"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/meta"
)

// scratch is a file system in memory.
type scratch struct {
	node  *meta.Node
	meta  fs.Meta
	files *client.Client
	me    fs.Cred
	date  int64 // timestamp for writes, ns; 0 for the current time

	stop    context.CancelFunc
	running sync.WaitGroup
}

type memoryServers map[fs.ServerID]fs.ShardStore

func (m memoryServers) Server(id fs.ServerID) (fs.ShardStore, error) {
	if s, ok := m[id]; ok {
		return s, nil
	}
	return nil, fs.E("chunk server", fs.KindUnavailable, "", nil)
}

func newScratch(ctx context.Context) (*scratch, error) {
	servers := memoryServers{}
	n, err := meta.Memory(meta.Options{Servers: servers, Clock: now})
	if err != nil {
		return nil, err
	}
	s := &scratch{node: n, me: fs.Cred{UID: uint32(os.Getuid()), GID: uint32(os.Getgid())}}
	if s.meta, err = n.OpenSession(ctx, "test"); err != nil {
		return nil, err
	}
	const id = 1
	servers[id] = chunks.NewMem(id)
	if _, err := s.meta.Propose(ctx, &fs.Tx{Time: now(), Ops: []fs.Op{&fs.PutServer{Info: fs.ServerInfo{
		UUID: "memory", Domain: "memory",
	}}}}, fs.Committed); err != nil {
		return nil, err
	}
	if err := s.report(ctx, servers[id]); err != nil {
		return nil, err
	}
	ctx, s.stop = context.WithCancel(ctx)
	s.running.Go(func() { s.keepAlive(ctx, servers[id]) })
	s.files = client.New(client.Options{Meta: s.meta, Stripes: client.NewStripes(s.meta, servers, 1), Clock: s.clock})
	return s, nil
}

func (s *scratch) clock() int64 {
	if s.date != 0 {
		return s.date
	}
	return now()
}

func (s *scratch) report(ctx context.Context, disk fs.ShardStore) error {
	st, err := disk.Status(ctx)
	if err == nil {
		_, err = s.meta.ReportStatus(ctx, []fs.ServerStatus{st})
	}
	return err
}

// keepAlive renews the session and reports the disk until ctx ends. The metadata gives up both if
// they stay silent for as long as a function may run.
func (s *scratch) keepAlive(ctx context.Context, disk fs.ShardStore) {
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		// If these keep failing, the function's next write reports it.
		_ = s.report(ctx, disk)
		_, _ = s.meta.KeepAlive(ctx, nil)
	}
}

func (s *scratch) close() {
	s.stop()
	s.running.Wait()
	_ = s.node.Close() // nothing is persistent
}

// tree returns the attributes of all files except directories, by path.
func (s *scratch) tree(ctx context.Context) (map[string]fs.Attr, error) {
	out := make(map[string]fs.Attr)
	var walk func(dir fs.Ino, at string) error
	walk = func(dir fs.Ino, at string) error {
		for e, err := range fs.Entries(ctx, s.meta, dir, "") {
			if err != nil {
				return err
			}
			p := path.Join(at, e.Name)
			if e.Attr.IsDir() {
				if err := walk(e.Attr.Ino, p); err != nil {
					return err
				}
				continue
			}
			out[p] = e.Attr
		}
		return nil
	}
	return out, walk(fs.RootIno, "/")
}

// headBytes is how much of a file is shown.
const headBytes = 400

// changed lists the files that differ from before.
func (s *scratch) changed(ctx context.Context, before map[string]fs.Attr) ([]admin.TrialFile, error) {
	after, err := s.tree(ctx)
	if err != nil {
		return nil, err
	}
	var out []admin.TrialFile
	for p, a := range after {
		if old, ok := before[p]; ok && old.DataVersion == a.DataVersion && old.Ino == a.Ino {
			continue
		}
		f := admin.TrialFile{Path: p, Size: a.Size}
		if a.IsRegular() {
			h, _, err := s.files.Open(ctx, &s.me, a.Ino, client.Read)
			if err != nil {
				return nil, err
			}
			b := make([]byte, headBytes)
			n, err := h.ReadAt(ctx, b, 0)
			if err != nil {
				return nil, err
			}
			f.Head = string(b[:n])
			if !printable(f.Head) {
				f.Head = ""
			}
		}
		out = append(out, f)
	}
	for p := range before {
		if _, ok := after[p]; !ok {
			out = append(out, admin.TrialFile{Path: p, Size: -1})
		}
	}
	slices.SortFunc(out, func(a, b admin.TrialFile) int { return strings.Compare(a.Path, b.Path) })
	return out, nil
}

func printable(s string) bool {
	for _, r := range s {
		if r == 0xFFFD || r < ' ' && r != '\n' && r != '\t' && r != '\r' {
			return false
		}
	}
	return true
}
