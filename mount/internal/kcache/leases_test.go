package kcache

import (
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// TestDentryLeases checks that a lease ends before a changing mount stops waiting, and that
// contended directories get few leases.
func TestDentryLeases(t *testing.T) {
	var l dentryLeases
	file, subdir, other := Dentry{1, "a"}, Dentry{1, "b"}, Dentry{2, "c"}
	grant := func(k Dentry, at uint64) time.Duration {
		return l.grant(k, k == subdir, at, time.Now().Add(fs.KeepFor))
	}
	change := func(k Dentry) int {
		revoked, until := l.changed([]fs.Change{{Ino: 7}, {Parent: k.Dir, Name: k.Name}})
		if wait := time.Until(until); len(revoked) > 0 && (wait <= 0 || wait > fs.KeepFor) {
			t.Errorf("a change waits for %v at most", wait)
		}
		return len(revoked)
	}

	began := l.generation()
	for _, k := range []Dentry{file, subdir, other} {
		if ttl := grant(k, began); ttl <= 0 || ttl >= fs.KeepFor {
			t.Errorf("%v is believed for %v", k, ttl)
		}
	}
	if revoked, _ := l.changed([]fs.Change{{Ino: 7}}); len(revoked) > 0 || l.generation() != began {
		t.Errorf("a change of attributes takes %v back", revoked)
	}
	if n := change(Dentry{1, "x"}); n != 0 {
		t.Errorf("a change of a name that was not lent takes %d back", n)
	}
	if ttl := grant(other, began); ttl != 0 {
		t.Errorf("an answer from before a change is believed for %v", ttl)
	}
	if ttl := grant(file, l.generation()); ttl != 0 {
		t.Errorf("where others change names a file's is believed for %v", ttl)
	}
	if grant(subdir, l.generation()) <= 0 || grant(other, l.generation()) <= 0 {
		t.Error("folders there, and files elsewhere, are not believed any more")
	}
	if n := change(subdir); n != 1 {
		t.Errorf("a change of a name that was lent takes %d back", n)
	}
	if n := change(subdir); n != 0 {
		t.Errorf("it is taken back %d times more", n)
	}
	l.revokeTimedOut([]Dentry{subdir})
	if ttl := grant(subdir, l.generation()); ttl != 0 {
		t.Errorf("a name is believed for %v though somebody had to wait", ttl)
	}
	l.renaming(other, Dentry{3, "d"})
	if change(other) != 1 || change(Dentry{3, "d"}) != 1 {
		t.Error("a name that was moved here is not taken back")
	}
}

// TestDentryLeasesAreBounded checks that both tables are bounded, and that too many contended
// directories suspend all leases.
func TestDentryLeasesAreBounded(t *testing.T) {
	var l dentryLeases
	for i := range maxContended + 1 {
		l.changed([]fs.Change{{Parent: fs.Ino(i + 1), Name: "a"}})
	}
	if ttl := l.grant(Dentry{1, "b"}, false, l.generation(), time.Now().Add(fs.KeepFor)); ttl != 0 || len(l.contended) > maxContended {
		t.Errorf("a name is believed for %v, %d places are remembered", ttl, len(l.contended))
	}
	for i := range 2 * maxLeases {
		l.resume = time.Time{}
		l.grant(Dentry{maxContended + 9, string(rune(i))}, false, l.generation(), time.Now().Add(fs.KeepFor))
	}
	if len(l.young) > maxLeases {
		t.Errorf("%d names are lent", len(l.young))
	}
}
