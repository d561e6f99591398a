package gc

import (
	"runtime"
	"slices"
	"sync"
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/testkit"
)

// TestOrphanModel has sessions open, close and release orphans at random, with releases that are
// delayed, duplicated or lost. An open orphan is never deleted, and all others eventually are.
func TestOrphanModel(t *testing.T) {
	rng := testkit.Rand(t)
	for round := range 200 {
		var o orphanTable
		o.reset(uint64(round))
		sessions := []fs.SessionID{1, 2, 3}
		held := map[fs.SessionID]map[fs.Ino]bool{1: {}, 2: {}, 3: {}}
		live := map[fs.Ino]bool{}
		type reply struct {
			from fs.SessionID
			of   []fs.Orphan
		}
		var late []reply
		take := func() {
			for _, ino := range o.take() {
				for _, s := range sessions {
					if held[s][ino] {
						t.Fatalf("round %d: orphan %d is deleted while session %d holds it", round, ino, s)
					}
				}
				delete(live, ino)
			}
		}
		keepAlive := func(s fs.SessionID, of []fs.Orphan) {
			offered, _ := o.release(s, of)
			release := slices.DeleteFunc(offered, func(a fs.Orphan) bool { return held[s][a.Ino] })
			if len(release) > 0 {
				late = append(late, reply{s, release})
			}
		}
		for range 300 {
			s := sessions[rng.IntN(len(sessions))]
			switch rng.IntN(6) {
			case 0: // a file, perhaps open, loses its last name; it may have been an orphan before
				ino := fs.Ino(rng.IntN(50) + 1)
				if !live[ino] {
					live[ino] = true
					for _, s := range sessions {
						held[s][ino] = rng.IntN(3) == 0
					}
					o.add([]fs.Ino{ino}, sessions)
				}
			case 1:
				for ino := range held[s] {
					delete(held[s], ino)
					break
				}
			case 2, 3:
				keepAlive(s, nil)
			case 4: // a release arrives, and may arrive again
				if len(late) > 0 {
					i := rng.IntN(len(late))
					a := late[i]
					if rng.IntN(3) > 0 {
						late = slices.Delete(late, i, i+1)
					}
					keepAlive(a.from, a.of)
				}
			case 5:
				take()
			}
		}
		for s := range held {
			clear(held[s])
		}
		for range 10 {
			for _, s := range sessions {
				offered, _ := o.release(s, nil)
				for len(offered) > 0 {
					offered, _ = o.release(s, offered)
				}
			}
		}
		take()
		if len(live) > 0 || len(o.orphans) > 0 {
			t.Fatalf("round %d: %d orphans remain that no session holds", round, len(live))
		}
	}
}

// TestOrphansAreOfferedInBatches checks that a session that holds more orphans than fit in one
// response is offered the others too.
func TestOrphansAreOfferedInBatches(t *testing.T) {
	var o orphanTable
	o.reset(1)
	var inos []fs.Ino
	for i := range 3*maxCandidates + 5 {
		inos = append(inos, fs.Ino(i+1))
	}
	o.add(inos, []fs.SessionID{1})
	seen := map[fs.Ino]bool{}
	for range 4 {
		offered, _ := o.release(1, nil)
		for _, a := range offered {
			seen[a.Ino] = true
		}
	}
	if len(seen) != len(inos) {
		t.Errorf("%d of %d orphans were offered", len(seen), len(inos))
	}
	if again, _ := o.release(1, []fs.Orphan{{Ino: 1, Mark: 2}}); len(again) != 0 {
		t.Errorf("after one release, %d orphans are offered again", len(again))
	}
	if again, _ := o.release(1, nil); len(again) != maxCandidates {
		t.Errorf("the next keep-alive is offered %d orphans", len(again))
	}
}

// TestOrphanedAgain checks that a release does not count for the next loss of an inode's name.
func TestOrphanedAgain(t *testing.T) {
	var o orphanTable
	o.reset(1)
	sessions := []fs.SessionID{1, 2}
	o.add([]fs.Ino{7}, sessions)
	first, _ := o.release(1, nil)
	o.release(1, first)
	o.add([]fs.Ino{7}, sessions) // session 1 has it open this time
	second, _ := o.release(2, nil)
	if _, ready := o.release(2, second); ready {
		t.Fatal("the orphan is ready although a session has not released it")
	}
	second, _ = o.release(1, nil)
	if _, ready := o.release(1, second); !ready {
		t.Error("the orphan is not ready although all have released it")
	}
}

// A session that ends just after it was listed does not keep the orphan.
func TestSessionEndsDuringAdd(t *testing.T) {
	r := NewReaper(nil, Config{Clock: func() int64 { return 1 }})
	for i := range 100 {
		session := fs.SessionID(i + 1)
		var ending sync.WaitGroup
		r.Add([]fs.Ino{7}, func() []fs.SessionID {
			ending.Go(func() { r.SessionEnded(session) })
			runtime.Gosched()
			return []fs.SessionID{session}
		})
		ending.Wait()

		if len(r.orphans.take()) != 1 {
			t.Fatalf("session %d has ended, and still holds the orphan", session)
		}
	}
}

// A node that crashes again and again leaves sessions behind, which keep every deleted file.
func TestOrphansOfManySessions(t *testing.T) {
	testkit.Slow(t)
	testkit.SkipUnderRace(t)
	const files = 5000
	var sessions []fs.SessionID
	for i := range 1000 {
		sessions = append(sessions, fs.SessionID(1000-i))
	}

	var o orphanTable
	o.reset(1)
	before := liveHeap()
	for i := range files {
		o.add([]fs.Ino{fs.Ino(i + 1)}, sessions)
	}
	for _, s := range sessions[:10] {
		for offered, _ := o.release(s, nil); len(offered) > 0; {
			offered, _ = o.release(s, offered)
		}
	}
	if each := (liveHeap() - before) / files; each > 1000 {
		t.Errorf("an orphan takes %d bytes", each)
	}

	for i, s := range sessions {
		if ready := o.sessionEnded(s); ready != (i == len(sessions)-1) {
			t.Fatalf("after %d of %d sessions have ended, ready is %v", i+1, len(sessions), ready)
		}
	}
	if got := len(o.take()); got != files {
		t.Errorf("%d of %d orphans are ready", got, files)
	}
}

func liveHeap() int64 {
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}
