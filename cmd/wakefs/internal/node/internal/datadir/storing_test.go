package datadir

import (
	"os"
	"path/filepath"
	"reflect"
	"testing"

	"github.com/wakefs/wakefs/fs"
)

// TestStoring checks that only the next process in the same directory gets the records.
func TestStoring(t *testing.T) {
	data, clone := t.TempDir(), filepath.Join(t.TempDir(), "clone")
	open := func(dir string, want Abandoned) *Storing {
		t.Helper()
		s, got, err := OpenStoring(dir)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = s.Close() })
		if !reflect.DeepEqual(got, want) {
			t.Fatalf("%s has %+v, want %+v", dir, got, want)
		}
		return s
	}
	s := open(data, Abandoned{})
	s.Add(7, 100)
	s.Add(7, 101)
	if err := os.CopyFS(clone, os.DirFS(data)); err != nil {
		t.Fatal(err)
	}
	open(clone, Abandoned{})
	open(data, Abandoned{Sessions: []fs.SessionID{7}, Stripes: []fs.StripeID{100, 101}})
	open(data, Abandoned{})
}
