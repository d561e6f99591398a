package kcache

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// The program whose open is to drop the old pages may be stalled for any time.
func TestPagesAreNotKeptBeforeTheKernelReadsAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pages, a := new(pageState), &fs.Attr{Ino: 2, Version: 5, DataVersion: 5}
		pages.attr(a, true)
		pages.open(a)
		time.Sleep(time.Minute)
		if _, keep := pages.open(a); keep {
			t.Error("a second open keeps pages that may be old")
		}
		pages.read(a.Ino, 1)
		if _, keep := pages.open(a); !keep {
			t.Error("the new pages are dropped")
		}
	})
}

// After a rollback of the node, the same version can stand for other content.
func TestPagesAreNotKeptAfterChangesWereLost(t *testing.T) {
	pages := new(pageState)
	a := &fs.Attr{Ino: 2, Version: 5, DataVersion: 5}
	pages.open(a)
	pages.primed(a)
	if _, keep := pages.open(a); !keep {
		t.Fatal("the pages of an unchanged file are dropped")
	}
	pages.forgetContents()
	if _, keep := pages.open(a); keep {
		t.Error("an open keeps pages from before")
	}
}
