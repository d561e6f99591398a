package stripe_test

import (
	"slices"
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/meta/testcluster"
)

// partitioned simulates a client whose link to one server is down.
type partitioned struct {
	testcluster.Servers
	from  fs.ServerID
	tried int
}

func (c *partitioned) Server(id fs.ServerID) (fs.ShardStore, error) {
	if id == c.from {
		c.tried++
		return nil, fs.E("chunk server", fs.KindUnavailable, "", nil)
	}
	return c.Servers.Server(id)
}

// TestWriteBackoff checks that a client that cannot reach a server writes to the others, still with
// parity, and rarely retries that server. Other clients must keep using it.
func TestWriteBackoff(t *testing.T) {
	w := testcluster.New(t)
	ctx := t.Context()
	link := &partitioned{Servers: w.Servers, from: 2}
	isolated := client.NewStripes(w.Meta, link, 1)
	write := func(s *client.Stripes) fs.PG {
		t.Helper()
		_, id, err := w.Meta.Alloc(ctx)
		if err != nil {
			t.Fatal(err)
		}
		st, _, err := s.Write(ctx, id, fs.Owner{Ino: 1}, make([]byte, 100_000))
		if err != nil {
			t.Fatal(err)
		}
		m, err := w.Meta.ClusterMap(ctx)
		if err != nil {
			t.Fatal(err)
		}
		at := slices.IndexFunc(m.PGs, func(pg fs.PG) bool { return pg.ID == st.PG })
		return m.PGs[at]
	}
	for range 100 {
		if pg := write(isolated); slices.Contains(pg.Members, 2) || pg.Scheme.M == 0 {
			t.Fatalf("the client without disk 2 wrote to %+v", pg)
		}
		if pg := write(w.Stripes); len(pg.Members) != 3 {
			t.Fatalf("the client with all disks wrote to %+v", pg)
		}
	}
	if link.tried > 20 { // one retry per backoff period
		t.Errorf("the disk that cannot be reached was tried %d times for 100 stripes", link.tried)
	}
}
