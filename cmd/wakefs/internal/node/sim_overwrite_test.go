//go:build sim

package node

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
)

const (
	volume     = "/volume"
	volumeSize = 5 << 20
	blockLen   = 4 << 10
)

// overwriter is a user who overwrites parts of one file in place, like a database or a virtual
// machine. Each block is filled with the number of the write.
type overwriter struct {
	user
	blocks [volumeSize / blockLen][]uint32 // the writes that each block may hold
}

// writeOldFiles stores data while the first node is alone. Nodes that join must protect it too.
func (s *simulation) writeOldFiles() {
	p := s.running()[0]
	s.overwriter = new(overwriter)
	for i := range s.overwriter.blocks {
		s.overwriter.blocks[i] = []uint32{0}
	}
	s.must("writing "+volume, p.files.WriteFile(p.ctx, &fs.Cred{}, volume, make([]byte, volumeSize), 0o666))
	s.must("writing /old", p.files.WriteFile(p.ctx, &fs.Cred{}, "/old", filled(300<<10, 1), 0o666))
	s.ledger.beginBlocks(0, volumeSize, 0).ack()
	s.ledger.beginFile("/old", filled(300<<10, 1)).ack()
}

func filled(n int, with uint32) []byte {
	return bytes.Repeat(binary.LittleEndian.AppendUint32(nil, with), n/4)
}

func (s *simulation) runOverwriter(seed uint64) func(done <-chan struct{}) {
	w := s.overwriter
	w.user = user{s: s, id: users + 1, rng: rand.New(rand.NewPCG(seed, users+1))}
	budget := lighter(pick(w.rng, 20, 20, 60, 150), 20) << 20
	return func(done <-chan struct{}) {
		for budget > 0 {
			s.wmu.Lock()
			stirred := s.stirred
			s.wmu.Unlock()
			select {
			case <-done:
				return
			case <-stirred:
			case <-time.After(upTo(w.rng, 20*time.Second)):
			}
			for range 4 {
				budget -= w.step()
			}
		}
	}
}

// step overwrites some ranges of 4 KiB to 4 MiB, and returns the number of bytes.
func (w *overwriter) step() (written int) {
	w.s.idle.RLock()
	defer w.s.idle.RUnlock()
	running := w.s.running()
	if len(running) == 0 {
		return 0
	}
	l := pick(w.rng, running...)
	w.n, w.begun = w.n+1, time.Now()
	defer w.s.expect(fmt.Sprintf("overwrite %d on %s returns", w.n, l.addr))()
	size, number := blockLen<<w.rng.IntN(11), uint32(w.n)
	offsets := make([]int, min(1+w.rng.IntN(64), max(1, 2<<20/size)))
	for i := range offsets {
		offsets[i] = w.rng.IntN((volumeSize-size)/blockLen+1) * blockLen
	}
	change := w.s.ledger.beginBlocks(number, size, offsets...)
	acked := w.acked(l, "overwriting "+volume, overwrite(l.ctx, l.files, filled(size, number), offsets))
	if acked {
		change.ack()
	}
	for _, off := range offsets {
		for i := off / blockLen; i < (off+size)/blockLen; i++ {
			if acked && len(w.blocks[i]) == 1 { // a write with an unknown outcome may still arrive
				w.blocks[i][0] = number
			} else {
				w.blocks[i] = append(w.blocks[i], number)
			}
		}
	}
	return size * len(offsets)
}

func overwrite(ctx context.Context, c *client.Client, data []byte, offsets []int) error {
	a, err := c.Resolve(ctx, volume, true)
	if err != nil {
		return err
	}
	h, _, err := c.Open(ctx, &fs.Cred{}, a.Ino, client.Write)
	if err != nil {
		return err
	}
	for _, off := range offsets {
		if err == nil {
			err = h.WriteAt(ctx, data, int64(off), false)
		}
	}
	if err == nil {
		err = h.Fsync(ctx)
	}
	return errors.Join(err, h.Release(ctx))
}

// check reads the file on one node, after the overwriter has stopped.
func (w *overwriter) check(l *process) {
	b, err := readFile(l.ctx, l.files, volume)
	if err != nil || len(b) != volumeSize {
		w.s.fatalf("%s on %s: %d bytes of %d, %v", volume, l.addr, len(b), volumeSize, err)
	}
	for i, may := range w.blocks {
		block := b[i*blockLen:][:blockLen]
		number := binary.LittleEndian.Uint32(block)
		if !slices.Contains(may, number) || !bytes.Equal(block[4:], block[:blockLen-4]) {
			w.s.fatalf("block %d of %s on %s begins as write %d, and must be one of %v", i, volume, l.addr, number, may)
		}
	}
}
