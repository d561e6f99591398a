package e2e

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/mount/s3/s3test"
)

// recordInbox has a folder for each archiver. It is in a bucket, and is the folder of labMachine.
const recordInbox = "inbox/lab/"

// archiverScript has no guard. It appends each file as one line to an archive, and removes it.
const archiverScript = `//wake:on %s /inbox/lab/%s/*
package main

import (
	"errors"

	"github.com/wakefs/wakefs/triggers/wake"
)

func archive(c *wake.Context, e wake.Event) error {
	content, err := c.ReadFile(e.Path)
	if err != nil {
		return err
	}
	out, err := c.Append("/archive/" + c.Trigger() + "." + e.Name)
	if err != nil {
		return err
	}
	_, err = out.Write(append(content, '\n'))
	return errors.Join(err, out.Close(), c.Remove(e.Path))
}

%s
`

// archivers has the handlers that complete archiverScript.
var archivers = []struct{ name, handler string }{
	{"single", `func Handle(c *wake.Context, e wake.Event) error { return archive(c, e) }`},
	{"settled", `//wake:settle 10ms
func Handle(c *wake.Context, e wake.Event) error { return archive(c, e) }`},
	{"batched", `//wake:batch 4 30ms
func HandleBatch(c *wake.Context, events []wake.Event) error {
	for _, e := range events {
		if err := archive(c, e); err != nil {
			return err
		}
	}
	return nil
}`},
	{"retried", `func Handle(c *wake.Context, e wake.Event) error {
	if e.Ino%4 == 0 && c.Attempt() == 1 {
		return errors.New("stumbled")
	}
	return archive(c, e)
}`},
}

// A recordTrial delivers numbered records, such as <17>, to the archivers. It then judges their
// archives by what it has delivered.
type recordTrial struct {
	n       *testNode
	rng     *rand.Rand
	records atomic.Int64 // the last number
	writers sync.WaitGroup
}

// newRecordTrial makes the folders, and saves the archivers with a rule for the event.
func newRecordTrial(n *testNode, event string) *recordTrial {
	n.t.Helper()
	n.must(os.Mkdir(n.path("archive"), 0o755))
	for _, a := range archivers {
		n.must(os.MkdirAll(n.path(recordInbox, a.name), 0o755))
		n.must(os.Chmod(n.path(recordInbox, a.name), 0o777))
	}

	r := &recordTrial{n: n, rng: testkit.Rand(n.t)}
	r.saveArchivers(event)
	return r
}

// saveArchivers does not wait until they are live.
func (r *recordTrial) saveArchivers(event string) {
	for _, a := range archivers {
		r.n.write("triggers/"+a.name+".go", fmt.Sprintf(archiverScript, event, a.name, a.handler))
	}
}

func (r *recordTrial) nextRecord() string { return fmt.Sprintf("<%d>", r.records.Add(1)) }

// A recordWay adds a record to a file of an inbox.
type recordWay func(rng *rand.Rand, name, record string) error

// startWriters starts three writers for each archiver. Each has one name, and adds count records to
// it, by any of the ways.
func (r *recordTrial) startWriters(count int, ways ...recordWay) {
	for _, a := range archivers {
		for i := range 3 {
			rng := rand.New(rand.NewPCG(r.rng.Uint64(), 0))
			name := fmt.Sprint(recordInbox, a.name, "/", i)
			r.writers.Go(func() { r.write(rng, name, count, ways) })
		}
	}
}

// write adds records to a file. Now and then it measures how long a function takes to remove the
// file. Its other pauses are about as long, so that it meets calls on fast and slow machines alike.
func (r *recordTrial) write(rng *rand.Rand, name string, count int, ways []recordWay) {
	var callTime time.Duration
	for i := range count {
		way := ways[rng.IntN(len(ways))]
		if err := way(rng, name, r.nextRecord()); err != nil {
			r.n.t.Errorf("a writer has failed: %v", err)
			return
		}

		if i%8 == 0 {
			callTime = timeUntilGone(r.n.path(name))
		} else {
			sleepUpTo(rng, callTime*3/2)
		}
	}
}

// timeUntilGone waits a while for the removal of a file, and returns how long it has waited.
func timeUntilGone(path string) time.Duration {
	began := time.Now()
	for unix.Access(path, unix.F_OK) == nil && time.Since(began) < 200*time.Millisecond {
		time.Sleep(time.Millisecond + time.Since(began)/4)
	}
	return time.Since(began)
}

func sleepUpTo(rng *rand.Rand, longest time.Duration) {
	time.Sleep(time.Duration(rng.Float64() * float64(longest)))
}

// appendInHalves is a recordWay through a mount.
func (n *testNode) appendInHalves(rng *rand.Rand, name, record string) (err error) {
	f, err := os.OpenFile(n.path(name), os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o644)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()

	half := len(record) / 2
	if _, err := f.WriteString(record[:half]); err != nil {
		return err
	}
	if rng.IntN(2) == 0 {
		if err := closeDuplicate(f); err != nil {
			return err
		}
	}

	sleepUpTo(rng, 20*time.Millisecond)
	_, err = f.WriteString(record[half:])
	return err
}

// closeDuplicate does what each command within a shell's redirection does.
func closeDuplicate(f *os.File) error {
	duplicate, err := unix.FcntlInt(f.Fd(), unix.F_DUPFD_CLOEXEC, 0)
	if err != nil {
		return err
	}
	return unix.Close(duplicate)
}

// uploadBy returns a recordWay through S3, which cannot append. It takes the first name that is
// free.
func (r *recordTrial) uploadBy(c *s3test.Client) recordWay {
	return func(_ *rand.Rand, name, record string) error {
		for i := 0; ; i++ {
			key := strings.TrimSuffix(fmt.Sprint(name, "-", i), "-0")
			res, err := c.Do(r.n.t.Context(), "PUT", key, []byte(record), "If-None-Match", "*")
			if err != nil || res.Status == http.StatusOK {
				return err
			}
			if res.Status != http.StatusPreconditionFailed {
				return fmt.Errorf("uploading %s: %+v", key, res)
			}
		}
	}
}

// judge waits until the inboxes and the queue have drained, and checks that each record is archived
// once and whole.
func (r *recordTrial) judge() {
	n := r.n
	n.t.Helper()
	r.writers.Wait()
	n.eventually("the inboxes and the queue drain", r.drained)
	n.ok("function", "wait") // until this mount shows all results

	copies := make(map[string]int)
	lines := r.archivedLines()
	for _, line := range lines {
		for _, record := range strings.Fields(strings.ReplaceAll(line, "><", "> <")) {
			copies[record]++
		}
		if line == "\n" {
			n.t.Error("a file was archived before its first write")
		}
	}

	for i := range r.records.Load() {
		record := fmt.Sprintf("<%d>", i+1)
		if copies[record] != 1 {
			n.t.Errorf("%s was archived %d times", record, copies[record])
		}
		delete(copies, record)
	}
	for fragment := range copies {
		n.t.Errorf("the fragment %q was archived", fragment)
	}
	n.t.Logf("%d records were written, and %d files archived", r.records.Load(), len(lines))
}

func (r *recordTrial) drained() error {
	functions := r.n.triggers()
	for _, a := range archivers {
		left, err := os.ReadDir(r.n.path(recordInbox, a.name))
		if err != nil {
			return err
		}
		if f := functions[a.name]; len(left) > 0 || f.Backlog > 0 || f.Dead > 0 {
			return fmt.Errorf("%s has left %v: %+v", a.name, left, f)
		}
	}
	return nil
}

func (r *recordTrial) archivedLines() (lines []string) {
	archives, err := filepath.Glob(r.n.path("archive/*"))
	r.n.must(err)
	for _, name := range archives {
		content, err := os.ReadFile(name)
		r.n.must(err)
		for line := range strings.Lines(string(content)) {
			lines = append(lines, line)
		}
	}
	return lines
}
