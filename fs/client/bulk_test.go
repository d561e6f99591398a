package client_test

import (
	"bytes"
	"context"
	"fmt"
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/meta/testcluster"
)

// lostResponseMeta applies a Tx but loses the response, as when the leader fails at that moment.
type lostResponseMeta struct{ fs.Meta }

func (s lostResponseMeta) Propose(ctx context.Context, tx *fs.Tx, wait fs.Wait) (fs.Result, error) {
	res, err := s.Meta.Propose(ctx, tx, wait)
	if err == nil {
		err = fs.Errorf("propose", fs.KindUnavailable, "", "no response")
	}
	return res, err
}

// TestBulkUndecided checks that files whose Tx has an unknown outcome keep their data and are not
// reported as failed.
func TestBulkUndecided(t *testing.T) {
	w := testcluster.New(t)
	c := client.New(client.Options{Meta: lostResponseMeta{w.Meta}, Stripes: w.Stripes, Clock: w.Clock.Load})
	b := c.NewBulk(t.Context(), &fs.Cred{}, func(f *client.NewFile, err error) { t.Errorf("%s: %v", f.Name, err) })
	var inos []fs.Ino
	data := func(i int) []byte { return bytes.Repeat([]byte{byte('a' + i)}, 9000+i) }
	for i := range 3 {
		ino, err := b.Add(client.NewFile{Parent: fs.RootIno, Name: fmt.Sprint("f", i), Mode: fs.ModeRegular | 0o644,
			Data: data(i)})
		if err != nil {
			t.Fatal(err)
		}
		inos = append(inos, ino)
	}
	if err := b.Close(); fs.KindOf(err) != fs.KindUnavailable {
		t.Errorf("closing: %v", err)
	}
	for i, ino := range inos {
		if got, err := w.Client.ReadFile(t.Context(), ino, 1<<20); err != nil || !bytes.Equal(got, data(i)) {
			t.Errorf("file %d: %d bytes, %v", i, len(got), err)
		}
	}
}
