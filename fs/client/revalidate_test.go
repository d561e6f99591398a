package client_test

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/meta/testcluster"
)

// TestRevalidate checks that a cache is dropped exactly once after writes by another client, even
// between this client's own, and never otherwise.
func TestRevalidate(t *testing.T) {
	w, ctx := testcluster.New(t), t.Context()
	for i, c := range []struct {
		writers string // in order: m, this client writes; o, another does; c, close; t, truncate
		drops   int
	}{{"", 0}, {"mm", 0}, {"mcm", 0}, {"mtm", 0}, {"o", 1}, {"ot", 1}, {"om", 1}, {"mo", 1}, {"mom", 1}, {"moc", 1}} {
		mine := w.Create(fmt.Sprint(i))
		other, _, err := w.NewClient().Open(ctx, testcluster.Root, mine.Ino(), client.Write)
		if err != nil {
			t.Fatal(err)
		}
		for _, who := range c.writers {
			if h := map[rune]*client.Handle{'m': mine, 'o': other}[who]; h != nil {
				err = errors.Join(err, h.WriteAt(ctx, []byte{byte(who)}, 0, false), h.Fsync(ctx))
			} else if who == 't' {
				_, refused := w.Client.SetAttr(ctx, testcluster.Root,
					&fs.SetAttr{Ino: mine.Ino(), Set: fs.SetSize, Size: 2})
				err = errors.Join(err, refused)
			} else {
				err = errors.Join(err, mine.Flush(ctx))
			}
		}
		drops := 0
		for range 2 {
			w.Client.Revalidate(ctx, mine.Ino(), func(fs.Ino) { drops++ })
		}
		if err != nil || drops != c.drops {
			t.Errorf("after %q: %d drops, want %d: %v", c.writers, drops, c.drops, err)
		}
	}
}

// stormyMeta reports a change by another session during each request about a file.
type stormyMeta struct {
	fs.Meta
	c        *client.Client
	requests int
}

func (m *stormyMeta) storm(ino fs.Ino) error {
	m.requests++
	if m.requests > 10 {
		return errors.New("the request is repeated for as long as the file changes")
	}
	m.c.Changed(fs.Change{Ino: ino})
	return nil
}

func (m *stormyMeta) GetAttr(ctx context.Context, ino fs.Ino) (fs.Attr, error) {
	a, err := m.Meta.GetAttr(ctx, ino)
	return a, errors.Join(err, m.storm(ino))
}

func (m *stormyMeta) Extents(ctx context.Context, ino fs.Ino, off, length int64) (fs.Attr, []fs.Extent, error) {
	a, list, err := m.Meta.Extents(ctx, ino, off, length)
	return a, list, errors.Join(err, m.storm(ino))
}

// TestChangesByOthersStarveNoReader checks that stat and read return even if another session
// changes the file faster than the metadata service responds.
func TestChangesByOthersStarveNoReader(t *testing.T) {
	w, ctx := testcluster.New(t), t.Context()
	stormy := &stormyMeta{Meta: w.Meta}
	stormy.c = client.New(client.Options{Meta: stormy, Stripes: w.Stripes})
	h, _, err := stormy.c.Open(ctx, testcluster.Root, w.Create("f").Ino(), client.Read)
	if err == nil {
		_, err = h.ReadAt(ctx, make([]byte, 1), 0)
	}
	if err != nil {
		t.Error(err)
	}
}
