//go:build sim

package node

import (
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// mateEndings are those of the files of a shapefile. Each has two parts of one record, and the
// first wakes the function.
var mateEndings = []string{".shp", ".dbf", ".shx"}

func (r *record) mate(i int) string { return "/mates/" + r.name + mateEndings[i] }

// writeMates writes the files of a shapefile, in any order or at the same time.
func (m *mailroom) writeMates(rng *rand.Rand) {
	r := m.records.add(2*len(mateEndings), 0)
	time.Sleep(upTo(rng, busyTime))

	var writers sync.WaitGroup
	for i := range mateEndings {
		own := split(rng)
		writers.Go(func() {
			dawdle(own)
			if own.IntN(6) == 0 {
				m.writeHalfAndDie(own, r.mate(i))
				time.Sleep(upTo(own, busyTime))
			}
			m.writeMate(own, r, i)
		})
	}
	writers.Wait()
}

// writeMate writes a file of a shapefile in its place, or under a temporary name.
func (m *mailroom) writeMate(rng *rand.Rand, r *record, i int) {
	name := r.mate(i) + pick(rng, "", "", ".part")
	m.onAnyMachine(rng, func(p *process) {
		m.openFile(rng, p, name, overwriting).writeHalves(rng, r.part(2*i), r.part(2*i+1))
		if name != r.mate(i) {
			m.must("renaming "+name, rename(p.ctx, p.files, name, r.mate(i)))
		}
	})
}

// writeLonelyFiles writes files whose mates stay away. They may be more than the window has room
// for, and must hold up no other file.
func (m *mailroom) writeLonelyFiles(rng *rand.Rand) (lonely []*record) {
	for range pick(rng, 0, 1, 2, 5) {
		r := m.records.add(2*len(mateEndings), 0)
		m.writeMate(rng, r, 0)
		lonely = append(lonely, r)
	}
	return lonely
}

func (m *mailroom) completeLonelyFiles(rng *rand.Rand, lonely []*record) {
	for _, r := range lonely {
		for _, i := range rng.Perm(len(mateEndings) - 1) {
			m.writeMate(rng, r, 1+i)
		}
	}
}

// writeFolder writes a folder's marker while its other files are still open.
func (m *mailroom) writeFolder(rng *rand.Rand) {
	r := m.records.add(6, 0)
	dir := "/runs/" + r.name
	time.Sleep(upTo(rng, busyTime))

	m.onAnyMachine(rng, func(p *process) {
		_, err := p.files.MkdirAll(p.ctx, &fs.Cred{}, dir+"/below", 0o777)
		m.must("creating "+dir, err)

		var files []*outputFile
		for _, name := range []string{"data", "below/data", "done"} {
			files = append(files, m.openFile(rng, p, fmt.Sprint(dir, "/", name), overwriting))
		}
		for _, i := range rng.Perm(len(files)) {
			files[i].writeHalves(rng, r.part(2*i), r.part(2*i+1))
		}
	})
}
