package wire

import (
	"context"
	"testing"

	"github.com/wakefs/wakefs/fs"
)

// A server of release 0.8.0 sends only the directory. That must not count as a missing name.
func TestLookupPathOnEarlierRelease(t *testing.T) {
	net := NewMemory()
	l, err := net.Listen("meta")
	if err != nil {
		t.Fatal(err)
	}
	serveOn(t, l, ServerOptions{}, func(s *Server) {
		s.ServeMeta(newFakeService())
		s.register(mGetAttr, handler{class: Metadata, serve: func(_ context.Context, r *request) error {
			r.out = (&fs.Attr{Ino: fs.RootIno, Mode: fs.ModeDir}).Append(r.out)
			return nil
		}})
	})

	c := NewMetaClient(quick(net.DialFrom("client")), "meta")
	t.Cleanup(c.Close)
	session, err := c.OpenSession(testContext(t), "functions")
	if err != nil {
		t.Fatal(err)
	}

	view := session.Speculate(fs.SpeculateOptions{}).(fs.RemoteSpeculation)
	_, _, err = view.LookupPath(testContext(t), fs.RootIno, []string{"in", "scan"})
	wantKind(t, err, fs.KindUnsupported)
}
