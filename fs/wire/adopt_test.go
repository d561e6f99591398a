package wire_test

import (
	"log/slog"
	"net"
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/wire"
	"github.com/wakefs/wakefs/meta"
)

// TestAdopt checks that an adopted session's new Txs are applied, and not mistaken for duplicates
// of old ones.
func TestAdopt(t *testing.T) {
	service, err := meta.Memory(meta.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer service.Close()
	key := []byte("the key of all servers")
	server := wire.NewServer(wire.ServerOptions{Log: slog.New(slog.DiscardHandler), SessionKey: key})
	server.ServeMeta(service)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	go func() { _ = server.Serve(l) }() // until Close
	defer server.Close(t.Context())
	far := wire.NewMetaClient(wire.ClientOptions{Dial: wire.NetDialer(nil)}, l.Addr().String())
	defer far.Close()

	here, err := service.OpenSession(t.Context(), "mount")
	if err != nil {
		t.Fatal(err)
	}
	create := func(m fs.Meta, name string) {
		t.Helper()
		ino, _, err := m.Alloc(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		tx := &fs.Tx{
			Time: 1, Ops: []fs.Op{&fs.Create{Parent: fs.RootIno, Name: name, Ino: ino, Mode: fs.ModeRegular | 0o644}},
		}
		if _, err := m.Propose(t.Context(), tx, fs.Committed); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if a, err := m.Lookup(t.Context(), fs.RootIno, name); err != nil || a.Ino != ino {
			t.Errorf("%s was acknowledged but does not exist: %v, %v", name, a.Ino, err)
		}
	}
	for _, name := range []string{"a", "b", "c"} {
		create(here, name)
	}
	last := here.(interface{ LastSeq() fs.Seq }).LastSeq()
	if last < 3 {
		t.Errorf("the last Seq is %d", last)
	}
	moved := far.Adopt(here.Session(), "mount", key, last)
	for _, name := range []string{"d", "e", "f", "g", "h"} {
		create(moved, name)
	}
}
