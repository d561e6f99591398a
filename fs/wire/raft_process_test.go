package wire_test

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/fs/wire"
	"github.com/wakefs/wakefs/meta"
)

// memberEnv turns the test binary into a raft member: "DIR I ADDR ADDR …", where I is the index of
// its own address.
const memberEnv = "WAKEFS_WIRE_TEST_MEMBER"

func init() {
	if role := os.Getenv(memberEnv); role != "" {
		fmt.Fprintln(os.Stderr, runMember(strings.Fields(role)))
		os.Exit(1)
	}
}

func runMember(args []string) error {
	var self int
	if _, err := fmt.Sscan(args[1], &self); err != nil {
		return err
	}
	dir, addrs := args[0], args[2:]
	peers := make([]meta.Candidate, len(addrs))
	for i, a := range addrs {
		peers[i] = meta.Candidate{Name: fmt.Sprint("n", i), Addr: a, Alive: true}
	}
	layer := wire.NewRaftLayer(wire.NetDialer(nil), addrs[self])
	n, err := meta.Open(meta.Options{
		Dir: dir, Name: peers[self].Name, Join: self > 0, Streams: layer, Stable: 300 * time.Millisecond,
		FixedPlacement: true,
		Peers:          func() []meta.Candidate { return peers },
	})
	if err != nil {
		return err
	}
	s := wire.NewServer(wire.ServerOptions{SessionKey: []byte("of the cluster")})
	s.ServeMeta(n)
	s.ServeRaft(layer)
	s.Handle("members", func(context.Context, []byte) ([]byte, error) { return json.Marshal(n.Members()) })
	l, err := wire.Listen(addrs[self], nil)
	if err != nil {
		return err
	}
	return s.Serve(l)
}

// processCluster is three such processes.
type processCluster struct {
	t     *testing.T
	dir   string
	addrs []string
	procs []*exec.Cmd
}

func startTeam(t *testing.T) *processCluster {
	m := &processCluster{t: t, dir: t.TempDir(), procs: make([]*exec.Cmd, 3)}
	for range m.procs {
		m.addrs = append(m.addrs, testkit.Addr(t))
	}
	t.Cleanup(func() {
		for _, p := range m.procs {
			if p != nil {
				_ = p.Process.Kill() // it may already be dead
				_ = p.Wait()         // reports the kill, which is expected
			}
		}
	})
	return m
}

func (m *processCluster) start(i int) {
	m.t.Helper()
	p := exec.Command(os.Args[0])
	p.Env = append(os.Environ(),
		memberEnv+"="+strings.Join(append([]string{filepath.Join(m.dir, fmt.Sprint(i)), fmt.Sprint(i)}, m.addrs...), " "))
	p.Stderr = os.Stderr
	if err := p.Start(); err != nil {
		m.t.Fatal(err)
	}
	m.procs[i] = p
}

// leader waits until there is a leader and all three voters respond.
func (m *processCluster) leader(ctx context.Context) (lead int) {
	m.t.Helper()
	testkit.Eventually(m.t, "a leader of three", func() error {
		var last error
		for i, addr := range m.addrs {
			a := wire.NewAdmin(wire.ClientOptions{Dial: wire.NetDialer(nil)}, addr)
			b, err := a.Call(ctx, "members", nil)
			a.Close()
			var members []meta.Member
			if err == nil {
				err = json.Unmarshal(b, &members)
			}
			voters := 0
			for _, x := range members {
				if x.Voter && (x.Leader || time.Since(x.Heard) < time.Second) {
					voters++
				}
				if x.Leader && x.Name == fmt.Sprint("n", i) && err == nil {
					lead = i
				}
			}
			if voters == 3 {
				return nil
			}
			last = fmt.Errorf("%s: %+v, %v", addr, members, err)
		}
		return last
	})
	return lead
}

// TestLeaderLost kills and freezes the leader's process while a client writes. The client must
// continue with the same session, and create every file exactly once.
func TestLeaderLost(t *testing.T) {
	testkit.Slow(t)
	m := startTeam(t)
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute)
	defer cancel()
	for i := range m.procs {
		m.start(i)
	}
	c := wire.NewMetaClient(wire.ClientOptions{Dial: wire.NetDialer(nil)}, m.addrs...)
	defer c.Close()
	var s fs.Meta
	testkit.Eventually(t, "a session", func() (err error) { s, err = c.OpenSession(ctx, "test"); return err })
	files := 0
	create := func(wait fs.Wait) {
		t.Helper()
		ino, _, err := s.Alloc(ctx)
		if err != nil {
			t.Fatal(err)
		}
		tx := &fs.Tx{
			Time: 1, Ops: []fs.Op{&fs.Create{
				Parent: fs.RootIno, Name: fmt.Sprint(files), Ino: ino, Mode: fs.ModeRegular | 0o644,
			}},
		}
		if _, err := s.Propose(ctx, tx, wait); err != nil {
			t.Fatal(err)
		}
		files++
	}
	create(fs.Committed)
	for _, how := range []syscall.Signal{syscall.SIGKILL, syscall.SIGSTOP, syscall.SIGSTOP, syscall.SIGKILL} {
		lead := m.leader(ctx)
		for range 20 {
			create(fs.Accepted)
		}
		if err := m.procs[lead].Process.Signal(how); err != nil {
			t.Fatal(err)
		}
		start := time.Now()
		create(fs.Committed)
		t.Logf("leader n%d got signal %v: the next commit took %v", lead, how, time.Since(start))
		if how == syscall.SIGSTOP {
			if err := m.procs[lead].Process.Signal(syscall.SIGCONT); err != nil {
				t.Fatal(err)
			}
		} else {
			_ = m.procs[lead].Wait() // it was killed
			m.start(lead)
		}
	}
	if err := s.Sync(ctx); err != nil {
		t.Fatal(err)
	}
	var list []fs.Dirent
	testkit.Eventually(t, "a listing", func() (err error) { list, err = s.ReadDir(ctx, fs.RootIno, "", 1<<20); return err })
	if len(list) != files {
		t.Errorf("%d files of %d", len(list), files)
	}
}
