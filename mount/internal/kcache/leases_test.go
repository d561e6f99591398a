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
		return l.grant(k, k == subdir, at, time.Now().Add(fs.LeaseTTL))
	}
	change := func(k Dentry) int {
		revoked, until := l.changed([]fs.Change{{Ino: 7}, {Parent: k.Dir, Name: k.Name}})
		if wait := time.Until(until); len(revoked) > 0 && (wait <= 0 || wait > fs.LeaseTTL) {
			t.Errorf("a change waits for %v at most", wait)
		}
		return len(revoked)
	}

	began := l.generation()
	for _, k := range []Dentry{file, subdir, other} {
		if ttl := grant(k, began); ttl <= 0 || ttl >= fs.LeaseTTL {
			t.Errorf("%v has TTL %v", k, ttl)
		}
	}
	if revoked, _ := l.changed([]fs.Change{{Ino: 7}}); len(revoked) > 0 || l.generation() != began {
		t.Errorf("an attribute change revoked %v", revoked)
	}
	if n := change(Dentry{1, "x"}); n != 0 {
		t.Errorf("a change of an unleased name revoked %d leases", n)
	}
	if ttl := grant(other, began); ttl != 0 {
		t.Errorf("a lookup from before a change has TTL %v", ttl)
	}
	if ttl := grant(file, l.generation()); ttl != 0 {
		t.Errorf("a file in a contended directory has TTL %v", ttl)
	}
	if grant(subdir, l.generation()) <= 0 || grant(other, l.generation()) <= 0 {
		t.Error("a subdirectory, or a file in another directory, got no lease")
	}
	if n := change(subdir); n != 1 {
		t.Errorf("a change of a leased name revoked %d leases, want 1", n)
	}
	if n := change(subdir); n != 0 {
		t.Errorf("a second change revoked %d leases, want 0", n)
	}
	l.revokeTimedOut([]Dentry{subdir})
	if ttl := grant(subdir, l.generation()); ttl != 0 {
		t.Errorf("a name has TTL %v after a revocation timed out", ttl)
	}
	l.renaming(other, Dentry{3, "d"})
	if change(other) != 1 || change(Dentry{3, "d"}) != 1 {
		t.Error("the lease on a renamed name was not revoked")
	}
}

// TestDentryLeasesAreBounded checks that both tables are bounded, and that too many contended
// directories suspend all leases.
func TestDentryLeasesAreBounded(t *testing.T) {
	var l dentryLeases
	for i := range maxContended + 1 {
		l.changed([]fs.Change{{Parent: fs.Ino(i + 1), Name: "a"}})
	}
	if ttl := l.grant(Dentry{1, "b"}, false, l.generation(), time.Now().Add(fs.LeaseTTL)); ttl != 0 ||
		len(l.contended) > maxContended {
		t.Errorf("a name has TTL %v with %d contended directories tracked", ttl, len(l.contended))
	}
	for i := range 2 * maxLeases {
		l.resume = time.Time{}
		l.grant(Dentry{maxContended + 9, string(rune(i))}, false, l.generation(), time.Now().Add(fs.LeaseTTL))
	}
	if len(l.young) > maxLeases {
		t.Errorf("%d names are leased", len(l.young))
	}
}
