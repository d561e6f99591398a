package client_test

import (
	"context"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/fs/wire"
)

// plainTable says who holds each byte of each file. Owners 0 and 1 are on mount a, the others on b.
// The last byte stands for flock.
type plainTable [2][4][7]fs.LockType

const flockByte = 6

func bytesOf(l fs.Lock) (first, last int64) {
	if l.Flock {
		return flockByte, flockByte
	}
	return l.Start, min(l.End, flockByte-1)
}

func (p *plainTable) blocks(l fs.Lock) bool {
	first, last := bytesOf(l)
	for owner, bytes := range p[l.Ino-database] {
		for _, held := range bytes[first : last+1] {
			both := held != fs.Unlock && l.Type != fs.Unlock && uint64(owner) != l.Owner
			if both && max(held, l.Type) == fs.LockWrite {
				return true
			}
		}
	}
	return false
}

func (p *plainTable) set(l fs.Lock) {
	first, last := bytesOf(l)
	for i := first; i <= last; i++ {
		p[l.Ino-database][l.Owner][i] = l.Type
	}
}

func (w *lockWorld) mountOf(owner uint64) *lockMount { return []*lockMount{w.a, w.b}[owner/2] }

func randomLock(random *rand.Rand, owner uint64) fs.Lock {
	start := random.Int64N(flockByte)
	l := fs.Lock{
		Ino: database + fs.Ino(random.IntN(2)), Owner: owner, Type: fs.LockType(random.IntN(3)),
		Start: start, End: min(start+random.Int64N(3), flockByte-1), Flock: random.IntN(6) == 0,
		Keep: random.IntN(30) != 0,
	}
	if l.Flock || l.Type == fs.Unlock && random.IntN(3) == 0 {
		l.Start = 0
		l.End = fs.MaxSize
	}
	return l
}

// disturbNetwork lets connections overtake each other, and resets some before or after a message.
func (w *lockWorld) disturbNetwork(seed uint64) {
	var mu sync.Mutex
	random := rand.New(rand.NewPCG(seed, 1))
	w.net.SetFault(func(write wire.Write) wire.Fault {
		mu.Lock()
		defer mu.Unlock()
		return wire.Fault{
			Delay: time.Duration(random.Int64N(int64(2 * roundTrip))),
			Cut:   random.IntN(150) == 0, CutAfter: write.N * random.IntN(2),
		}
	})
}

// TestKeptLocksAnswerLikePlainTable makes one request at a time, so each has one right answer.
func TestKeptLocksAnswerLikePlainTable(t *testing.T) {
	testkit.Slow(t)
	inLockWorld(t, func(t *testing.T, w *lockWorld) {
		seed := testkit.Seed(t)
		random := rand.New(rand.NewPCG(seed, 0))
		w.disturbNetwork(seed)
		var table plainTable
		local := 0
		request := func(l fs.Lock) {
			m, blocked := w.mountOf(l.Owner), table.blocks(l)
			switch {
			case l.Type != fs.Unlock && random.IntN(8) == 0:
				held, err := m.Meta().TestLock(t.Context(), l)
				if err != nil || blocked != (held.Type != fs.Unlock) {
					t.Fatalf("F_GETLK %+v: %+v, %v; the table is %v", l, held, err, table)
				}
			case blocked:
				m.fails(l, fs.KindWouldBlock)
			default:
				l.Wait = random.IntN(2) == 0
				if m.locks(l) == 0 {
					local++
				}
				table.set(l)
			}
		}
		for range 150 {
			owner := random.Uint64N(4)
			for range random.IntN(30) {
				request(randomLock(random, owner))
				time.Sleep(time.Duration(random.IntN(3)*random.IntN(100)) * time.Millisecond)
			}
			switch random.IntN(20) {
			case 0:
				w.newLeader()
			case 1:
				w.mountOf(owner).crash()
			}
			for range random.IntN(4) {
				request(randomLock(random, random.Uint64N(4)))
			}
			if random.IntN(3) == 0 {
				continue
			}
			for i := range uint64(16) { // without conflicts, the files are delegated again
				request(fs.Lock{Ino: database + fs.Ino(i%2), Flock: i&2 != 0, Owner: i / 4, End: fs.MaxSize, Keep: true})
			}
			time.Sleep(time.Duration(random.IntN(3)) * 3 * time.Second)
		}
		if local < 500 {
			t.Errorf("only %d requests were decided by their mount", local)
		}
	})
}

// TestKeptLocksExcludeConcurrentPrograms lets requests, recalls and faults overlap. No outage is
// long enough for a loss.
func TestKeptLocksExcludeConcurrentPrograms(t *testing.T) {
	testkit.Slow(t)
	inLockWorld(t, func(t *testing.T, w *lockWorld) {
		seed := testkit.Seed(t)
		w.disturbNetwork(seed)
		var mu sync.Mutex
		var table plainTable
		step := func(random *rand.Rand, l fs.Lock) {
			m := w.mountOf(l.Owner)
			ctx, cancel := context.WithTimeout(t.Context(), time.Duration(1<<random.IntN(14))*roundTrip)
			defer cancel()
			err := m.Meta().Lock(ctx, l)
			if fs.KindOf(err) == fs.KindLockLost || fs.KindOf(err) == fs.KindDeadlock {
				t.Errorf("%+v: %v", l, err)
			}
			mu.Lock()
			if err == nil && table.blocks(l) {
				t.Errorf("%+v was granted; the table is %v", l, table)
			}
			if err == nil {
				table.set(l)
			}
			mu.Unlock()
			time.Sleep(time.Duration(random.IntN(100)) * time.Millisecond)
			l.Type = fs.Unlock
			mu.Lock()
			table.set(l)
			mu.Unlock()
			if err := m.lock(l); err != nil {
				t.Errorf("%+v: %v", l, err)
			}
		}
		end := time.Now().Add(5 * time.Minute)
		var programs sync.WaitGroup
		for owner := range uint64(4) {
			random := rand.New(rand.NewPCG(seed, 2+owner))
			programs.Go(func() {
				for time.Now().Before(end) {
					l := randomLock(random, owner)
					for range random.IntN(60) {
						l.Type = fs.LockRead + fs.LockType(random.IntN(2))
						l.Wait = random.IntN(2) == 0
						step(random, l)
					}
					time.Sleep(time.Duration(random.IntN(6000)) * time.Millisecond)
				}
			})
		}
		for random := rand.New(rand.NewPCG(seed, 0)); time.Now().Before(end); {
			m := w.mountOf(random.Uint64N(4))
			m.cutOff(true)
			if random.IntN(3) == 0 {
				w.newLeader()
			}
			time.Sleep(time.Duration(random.IntN(5000)) * time.Millisecond)
			m.cutOff(false)
			time.Sleep(time.Duration(10+random.IntN(20)) * time.Second)
		}
		programs.Wait()
	})
}
