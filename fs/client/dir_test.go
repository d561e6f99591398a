package client_test

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/meta/testcluster"
)

// fillingMeta simulates a root directory to which others keep adding files in name order, as a copy
// does.
type fillingMeta struct {
	fs.Meta
	files, more int // existing files, and files added with each request
	getAttrs    int // requests for the directory's attributes
	listed      int // pages of names
}

func (m *fillingMeta) GetAttr(ctx context.Context, ino fs.Ino) (fs.Attr, error) {
	m.getAttrs++
	a, err := m.Meta.GetAttr(ctx, ino)
	a.Version += fs.Version(m.files)
	return a, err
}

func (m *fillingMeta) Names(_ context.Context, _ fs.Ino, after string, limit int) ([]fs.Dirent, error) {
	m.listed++
	m.files += m.more
	if m.files > 1<<20 {
		return nil, errors.New("the listing does not end")
	}
	next := 0
	if after != "" {
		last, err := strconv.Atoi(after)
		if err != nil {
			return nil, err
		}
		next = last + 1
	}
	var list []fs.Dirent
	for ; next < m.files && len(list) < limit; next++ {
		list = append(list, fs.Dirent{Name: fmt.Sprintf("%09d", next),
			Attr: fs.Attr{Ino: fs.Ino(next + 100), Mode: fs.ModeRegular}})
	}
	return list, nil
}

// TestFillingDirectory checks that a listing ends however fast others add files. It must not fetch
// the directory's attributes for each page, because that would wait for their commits.
func TestFillingDirectory(t *testing.T) {
	w := testcluster.New(t)
	const files = 10_000
	filled := &fillingMeta{Meta: w.Meta, files: files, more: 5_000}
	c := client.New(client.Options{Meta: filled, Stripes: w.Stripes})
	d, err := c.OpenDir(t.Context(), fs.RootIno)
	if err != nil {
		t.Fatal(err)
	}
	seen, last := 0, client.Position(0)
	for more := true; more; {
		room := 100
		err := d.Read(t.Context(), last, func(p *client.Place) bool {
			room--
			if room < 0 {
				return false
			}
			seen, last = seen+1, p.At
			return true
		})
		if err != nil {
			t.Fatal(err)
		}
		more = room < 0
	}
	if seen < files || filled.getAttrs > 2 {
		t.Errorf("listed %d files with %d GetAttr calls, want at least %d files and at most 2 calls", seen,
			filled.getAttrs, files)
	}
}

// TestDirectoryInPieces reopens a large directory for each page, as an NFS server does, and checks
// that it is not listed again each time.
func TestDirectoryInPieces(t *testing.T) {
	w := testcluster.New(t)
	const files = 20_000
	counted := &fillingMeta{Meta: w.Meta, files: files}
	c := client.New(client.Options{Meta: counted, Stripes: w.Stripes})
	seen, last, pieces := 0, client.Position(0), 0
	for more := true; more; pieces++ {
		d, err := c.OpenDir(t.Context(), fs.RootIno)
		if err != nil {
			t.Fatal(err)
		}
		room := 128
		err = d.Read(t.Context(), last, func(p *client.Place) bool {
			room--
			if room < 0 {
				return false
			}
			seen, last = seen+1, p.At
			return true
		})
		if err != nil {
			t.Fatal(err)
		}
		more = room < 0
	}
	if seen != files || counted.listed > pieces/10 {
		t.Errorf("listed %d of %d files in %d pages with %d Names calls", seen, files, pieces, counted.listed)
	}
	counted.files++
	d, err := c.OpenDir(t.Context(), fs.RootIno)
	if err != nil {
		t.Fatal(err)
	}
	seen = 0
	if err := d.Read(t.Context(), 0, func(*client.Place) bool { seen++; return true }); err != nil || seen != files+1 {
		t.Errorf("a new listing has %d files, want %d; %v", seen, files+1, err)
	}
}

// TestHandlesShareListing checks that the handles of a directory share one listing even if it
// changes between opens, and that each returns the entries that existed when it started.
func TestHandlesShareListing(t *testing.T) {
	w := testcluster.New(t)
	const files, handles = 1000, 20
	growing := &fillingMeta{Meta: w.Meta, files: files}
	c := client.New(client.Options{Meta: growing, Stripes: w.Stripes})
	var dirs []*client.Dir
	var first client.Position
	for range handles {
		d, err := c.OpenDir(t.Context(), fs.RootIno)
		if err == nil {
			err = d.Read(t.Context(), 0, func(p *client.Place) bool { first = p.At; return false })
		}
		if err != nil {
			t.Fatal(err)
		}
		dirs = append(dirs, d)
		growing.files++
	}
	inMemory := map[*client.Place]bool{}
	for i, d := range dirs {
		seen := 1
		err := d.Read(t.Context(), first, func(p *client.Place) bool { seen++; inMemory[p] = true; return true })
		if err != nil || seen != files+i {
			t.Errorf("handle %d got %d entries, want %d; %v", i, seen, files+i, err)
		}
	}
	if len(inMemory) > growing.files {
		t.Errorf("%d handles hold %d entries of a directory of %d", handles, len(inMemory), growing.files)
	}
}
