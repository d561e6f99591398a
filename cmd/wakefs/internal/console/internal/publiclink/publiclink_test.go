package publiclink

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/mount/account"
)

// notes is metadata that has one file, and checks no conflicts.
type notes struct {
	fs.Meta
	values map[string][]byte
}

func (m *notes) Note(_ context.Context, name string) ([]byte, error) { return m.values[name], nil }
func (m *notes) Path(context.Context, fs.Ino) (string, error)        { return "/file", nil }

func (m *notes) Propose(_ context.Context, tx *fs.Tx, _ fs.Wait) (fs.Result, error) {
	for _, op := range tx.Ops {
		m.values[op.(*fs.PutNote).Name] = op.(*fs.PutNote).Value
	}
	return fs.Result{}, nil
}

func TestLinksExpireAndMakeRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, f := &notes{values: map[string][]byte{}}, File{Ino: 2, Dir: 1, Name: "file"}
		add := func() (string, error) {
			links, err := Of(t.Context(), m, f.Ino)
			if err != nil {
				return "", err
			}
			key, err := links.Add(f, account.Sign("ada", "secret", links.Subject(), time.Hour))
			if err != nil {
				return "", err
			}
			return key, links.Store(t.Context(), m, f)
		}
		var key string
		var err error
		for range MaxPerFile {
			if key, err = add(); err != nil {
				t.Fatal(err)
			}
		}

		time.Sleep(time.Hour - time.Second)
		if _, err := Find(t.Context(), m, key, f.Name); err != nil {
			t.Errorf("in its last second, the link gives %v", err)
		}
		if _, err := add(); err == nil {
			t.Error("the file has got one link too many")
		}
		time.Sleep(time.Second)
		if _, err := Find(t.Context(), m, key, f.Name); fs.KindOf(err) != fs.KindNotFound {
			t.Errorf("an expired link gives %v", err)
		}
		if _, err := add(); err != nil {
			t.Errorf("expired links leave no room: %v", err)
		}
	})
}
