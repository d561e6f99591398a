package userfs

import (
	"context"
	"errors"
	"sync"
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/meta"
)

// overtakenMeta calls rival before each change to a speculation.
type overtakenMeta struct {
	fs.Meta
	rival func()
}

func (m overtakenMeta) Speculate(o fs.SpeculateOptions) fs.Speculation {
	return overtakenSpeculation{m.Meta.Speculate(o), m.rival}
}

type overtakenSpeculation struct {
	fs.Speculation
	rival func()
}

func (s overtakenSpeculation) Propose(ctx context.Context, tx *fs.Tx, wait fs.Wait) (fs.Result, error) {
	s.rival()
	return s.Speculation.Propose(ctx, tx, wait)
}

// A browser uploads the files of a new folder side by side, and each upload creates the folder.
func TestFolderIsCreatedByAnotherMeanwhile(t *testing.T) {
	ctx := t.Context()
	for name, operation := range map[string]func(*FS) error{
		"MkdirAll":      func(u *FS) error { return u.MkdirAll(ctx, "/trip/day") },
		"CheckMkdirAll": func(u *FS) error { return u.CheckMkdirAll(ctx, "/trip/day") },
		"CheckPut":      func(u *FS) error { return u.CheckPut(ctx, "/trip/plan", 1, false) },
		"Restore":       func(u *FS) error { return u.Restore(ctx, Past+"/s/old/plan", "/trip/plan", false) },
		"RestoreAll": func(u *FS) error {
			k, err := u.StatKept(ctx, Past+"/s/old")
			if err != nil {
				return err
			}
			k.Former = "/trip"
			r, err := u.RestoreAll(ctx, []Choice{{k, Always}})
			return errors.Join(append(r.Problems, err)...)
		},
	} {
		t.Run(name, func(t *testing.T) {
			must := func(err error) {
				t.Helper()
				if err != nil {
					t.Fatal(err)
				}
			}
			clock := func() int64 { return 1e18 }
			node, err := meta.Memory(meta.Options{Clock: clock, History: true})
			must(err)
			defer func() { must(node.Close()) }()
			session, err := node.OpenSession(ctx, "test")
			must(err)
			overtaken := &overtakenMeta{Meta: session}
			files := client.New(client.Options{Meta: overtaken, Stripes: client.NewStripes(session, nil, 1), Clock: clock})
			old, err := files.MkdirAll(ctx, &fs.Cred{}, "/old", 0o755)
			must(err)
			_, err = files.Make(ctx, &fs.Cred{}, &fs.Create{Parent: old.Ino, Name: "plan", Mode: fs.ModeRegular})
			must(err)
			_, err = session.Propose(ctx, &fs.Tx{Ops: []fs.Op{&fs.Snapshot{Name: "s"}}}, fs.Committed)
			must(err)
			overtaken.rival = sync.OnceFunc(func() {
				_, err := files.MkdirAll(ctx, &fs.Cred{}, "/trip", 0o755)
				must(err)
			})
			must(operation(&FS{Files: files, Clock: clock, WithTimeout: context.WithCancel}))
		})
	}
}
