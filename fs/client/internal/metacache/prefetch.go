package metacache

import (
	"context"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// Over a slow connection each question costs what many at a time do. So what is likely to be asked next is asked for before: this file has what a
// keeping does while an answer takes longer than slowAnswer.

const (
	slowAnswer = moment(5 * time.Millisecond)
	// aroundPage is how many entries of a directory are asked for when several of its names were.
	aroundPage = 1024
	// mostAround is how many questions for names in a large directory there are, at most, before more of it is listed.
	mostAround = 64
	// mostContent is the largest file whose content is kept or read ahead, in bytes.
	mostContent = 16 << 10
	// mostContents bounds the contents that are kept: twice as many bytes.
	mostContents = 2 << 20
	// The files that are read ahead at a time: a few at first, more while they are wanted.
	firstAhead, mostAhead = 4, 128
	aheadBytes            = 256 << 10
	// mostVisits is of how many directories is known what was asked lately.
	mostVisits = 32
)

// visit is what was asked lately in a directory.
type visit struct {
	misses, due int  // names that were asked for since it was listed, and how many make it listed
	listing     bool // that goes on

	order []fs.Ino // of the files, in which they are being read; nil: nobody knows
	last  fs.Ino   // that was read
	at    int      // position of last in order
	upTo  int      // those before this position are kept or asked for
	step  int      // how many are asked for at a time
}

func (k *Cache) slowLocked() bool { return k.takes > slowAnswer && k.on.Load() && k.running != nil }

func (k *Cache) visitLocked(dir fs.Ino) *visit {
	p := k.visits[dir]
	if p == nil {
		if len(k.visits) >= mostVisits {
			clear(k.visits)
		}
		p = &visit{due: 2}
		k.visits[dir] = p
	}
	return p
}

// asideLocked does something beside what programs ask for. slowLocked has said that the keeping runs.
func (k *Cache) asideLocked(do func(context.Context)) {
	ctx := k.running
	k.aside.Go(func() { do(ctx) })
}

// missedLocked hears of each question for a name. Who asks for several in a directory mostly goes on with others.
func (k *Cache) missedLocked(dir fs.Ino, name string) {
	if !k.slowLocked() {
		return
	}
	p := k.visitLocked(dir)
	if p.misses++; p.misses < p.due || p.listing {
		return
	}
	first := p.due == 2
	p.misses, p.due, p.listing = 0, min(2*p.due, mostAround), true
	k.asideLocked(func(ctx context.Context) {
		if first { // who needs an answer asks again, so errors are nobody's
			_, _ = k.GetAttr(ctx, dir)
			_, _ = k.Names(ctx, dir, "", aroundPage)
		} else {
			_, _ = k.ReadDir(ctx, dir, name, aroundPage)
		}
		k.mu.Lock()
		p.listing = false
		k.mu.Unlock()
	})
}
