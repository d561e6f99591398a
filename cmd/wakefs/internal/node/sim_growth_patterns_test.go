//go:build sim

package node

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"path"
	"slices"
	"strconv"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/triggers/wake"
)

// A growthPattern is a use of the file system that the manual recommends. Its results are in /out.
type growthPattern struct {
	name       string
	handle     func(*wake.Context, wake.Event) error // the function that /in wakes, or nil
	work       func(s *meteredSite, n int)
	results    func(n int) map[string][]byte // by path
	smallFiles bool                          // its data may wait in the metadata for ten minutes
}

var growthPatterns = []growthPattern{
	{name: "table", handle: appendRow, work: dropFiles, results: oneFile("/out/table", allUnits)},
	{name: "sqlite", work: commitToSQLite, results: oneFile("/out/db", lastDatabase)},
	{name: "index", handle: rewriteIndex, work: dropFiles, results: oneFile("/out/index", lastUnit)},
	{name: "hot-folder", handle: fileAway, work: dropFiles, results: filePerUnit, smallFiles: true},
	{name: "log", work: writeLog, results: oneFile("/out/log", wholeLog)},
	{name: "many-files", handle: unpack, work: dropArchive, results: unpackedFiles, smallFiles: true},
}

const (
	unitSize = 8 << 10 // bytes that one unit of work writes
	unitTime = 100 * time.Millisecond
	// unitFiles is how many files stand for one unit in an archive.
	unitFiles = 8
	// unitPages is how many pages of a database do.
	unitPages = 8
	pageSize  = unitSize / 2
)

func unitData(i int) []byte { return markedData(i, unitSize) }
func lastUnit(n int) []byte { return unitData(n - 1) }

func allUnits(n int) (data []byte) {
	for i := range n {
		data = append(data, unitData(i)...)
	}
	return data
}

func oneFile(name string, content func(n int) []byte) func(int) map[string][]byte {
	return func(n int) map[string][]byte { return map[string][]byte{name: content(n)} }
}

func filePerUnit(n int) map[string][]byte {
	files := map[string][]byte{}
	for i := range n {
		files[fmt.Sprint("/out/", i)] = unitData(i)
	}
	return files
}

// numberOf returns the number that is the name of an event's file.
func numberOf(e wake.Event) int {
	i, _ := strconv.Atoi(path.Base(e.Path)) // another name gives wrong results
	return i
}

// dropFiles wakes the function once for each unit.
func dropFiles(s *meteredSite, n int) {
	for i := range n {
		s.must(s.node.front.Files().WriteFile(s.Context(), &fs.Cred{}, fmt.Sprint("/in/", i), []byte("x"), 0o644))
		time.Sleep(unitTime)
	}
	s.awaitCalls(n)
}

func appendRow(c *wake.Context, e wake.Event) error {
	w, err := c.Append("/out/table")
	if err != nil {
		return err
	}
	_, err = w.Write(unitData(numberOf(e)))
	return errors.Join(err, w.Close())
}

func rewriteIndex(c *wake.Context, e wake.Event) error {
	return c.WriteFile("/out/index", unitData(numberOf(e)))
}

func fileAway(c *wake.Context, e wake.Event) error {
	return errors.Join(c.WriteFile("/out/"+path.Base(e.Path), unitData(numberOf(e))), c.Remove(e.Path))
}

// dropArchive wakes the function once, for all units.
func dropArchive(s *meteredSite, n int) {
	s.must(s.node.front.Files().WriteFile(s.Context(), &fs.Cred{}, fmt.Sprint("/in/", n), []byte("x"), 0o644))
	s.awaitCalls(1)
}

func unpack(c *wake.Context, e wake.Event) error {
	for i := range numberOf(e) * unitFiles {
		if err := c.WriteFile(fmt.Sprint("/out/", i), markedData(i, unitSize/unitFiles)); err != nil {
			return err
		}
	}
	return nil
}

func unpackedFiles(n int) map[string][]byte {
	files := map[string][]byte{}
	for i := range n * unitFiles {
		files[fmt.Sprint("/out/", i)] = markedData(i, unitSize/unitFiles)
	}
	return files
}

// logStart is what a log has at first. Each append to a file whose start is still inline reads that
// start. The cost is bounded, but would hide any growth behind it.
func logStart() []byte { return markedData(-1, 256<<10) }

func wholeLog(n int) []byte { return append(logStart(), allUnits(n)...) }

// writeLog syncs each line, and never pauses for longer than a unit.
func writeLog(s *meteredSite, n int) {
	const line = 1 << 10
	log := s.create("log", client.Write)
	s.must(errors.Join(log.WriteAt(s.Context(), logStart(), 0, true), log.Fsync(s.Context())))
	for i := range n {
		data := unitData(i)
		for off := 0; off < unitSize; off += line {
			s.must(errors.Join(log.WriteAt(s.Context(), data[off:][:line], 0, true), log.Fsync(s.Context())))
		}
		time.Sleep(unitTime)
	}
	s.must(log.Release(s.Context()))
}

// sqliteTx returns the two random pages that the i-th of n transactions writes, by offset.
func sqliteTx(i, n int) map[int64][]byte {
	rng := rand.New(rand.NewPCG(uint64(i), 0))
	pages := map[int64][]byte{}
	for page := range slices.Chunk(unitData(i), pageSize) {
		pages[rng.Int64N(int64(n*unitPages))*pageSize] = page
	}
	return pages
}

func firstDatabase(n int) []byte { return markedData(n, n*unitPages*pageSize) }

func lastDatabase(n int) []byte {
	db := firstDatabase(n)
	for i := range n {
		for off, data := range sqliteTx(i, n) {
			copy(db[off:], data)
		}
	}
	return db
}

// commitToSQLite makes the writes of SQLite with a rollback journal: it syncs a new journal, writes
// the pages in place, syncs them, and deletes the journal.
func commitToSQLite(s *meteredSite, n int) {
	ctx := s.Context()
	db := s.create("db", client.Read|client.Write)
	s.must(errors.Join(db.WriteAt(ctx, firstDatabase(n), 0, false), db.Fsync(ctx)))
	for i := range n {
		journal := s.create("db-journal", client.Write)
		s.must(errors.Join(journal.WriteAt(ctx, markedData(-i, pageSize), 0, false), journal.Fsync(ctx)))
		for off, data := range sqliteTx(i, n) {
			s.must(db.WriteAt(ctx, data, off, false))
		}
		s.must(errors.Join(db.Fsync(ctx), journal.Release(ctx)))
		s.unlink("/out/db-journal")
		time.Sleep(unitTime)
	}
	s.must(db.Release(ctx))
}

// check compares the files with the results.
func (p *growthPattern) check(s *meteredSite, n int) {
	for name, want := range p.results(n) {
		if got, err := readFile(s.Context(), s.node.front.Files(), name); err != nil || !bytes.Equal(got, want) {
			s.Fatalf("%s has %d bytes that differ from the %d that were written: %v", name, len(got), len(want), err)
		}
	}
}

// undo takes back the calls of a function. A program's writes have no undo, so it takes back the
// deletion of their results.
func (p *growthPattern) undo(s *meteredSite) {
	if p.handle != nil {
		s.undo(admin.UndoRequest{Trigger: "f", Version: s.function().Version})
		return
	}
	since := time.Now()
	for name := range p.results(0) {
		s.unlink(name)
	}
	s.awaitReaper()
	s.undo(admin.UndoRequest{Path: []byte("/out"), Since: since})
}

func (p *growthPattern) checkUndone(s *meteredSite, n int) {
	if p.handle == nil {
		p.check(s, n)
		return
	}
	left, err := s.node.session.Names(s.Context(), s.inode("/out"), "", 1)
	if err != nil || len(left) > 0 {
		s.Fatalf("the undo has left %v in /out: %v", left, err)
	}
}
