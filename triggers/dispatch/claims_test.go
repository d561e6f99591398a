package dispatch

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/worker"
)

// sqliteMagic is how the file of an SQLite database begins.
const sqliteMagic = "SQLite format 3\x00"

// update changes /db as a program would, overlooks any error, and takes ten seconds.
func update(s *scene) worker.Outcome {
	s.hostMu.Lock()
	f, _, err := s.host.Open("/db", wake.OpenRead|wake.OpenWrite, 0)
	if err == nil {
		_ = s.host.Claim(f)
		_, err = f.WriteAt([]byte("!"), int64(len(sqliteMagic)))
		err = errors.Join(err, f.Close())
	}
	s.hostMu.Unlock()
	if err != nil {
		return worker.Outcome{Result: worker.Failed, Reason: err.Error()}
	}
	return s.take(10 * time.Second)
}

func TestProgramWaitsForLocks(t *testing.T) {
	for name, tt := range map[string]struct {
		after time.Duration // since the call has opened the file
		flock bool
	}{"locked before": {}, "locked meanwhile": {after: 5 * time.Second}, "flock": {flock: true}} {
		t.Run(name, func(t *testing.T) {
			hereAndElsewhere(t, update, func(t *testing.T, s *stage, _ string) {
				s.Write("/db", sqliteMagic)
				db, err := s.Files.Resolve(t.Context(), "/db", true)
				must(t, err)
				lock := func(typ fs.LockType) {
					must(t, s.Meta.Lock(t.Context(), fs.Lock{Ino: db.Ino, Flock: tt.flock, Type: typ, Start: 128, End: 128}))
				}
				if tt.after == 0 {
					lock(fs.LockRead)
				}
				s.arrive("f", 1)
				time.Sleep(tt.after)
				lock(fs.LockRead)
				time.Sleep(time.Minute)
				s.wantStats("f", 0, 0, 0, 1)
				if _, e := s.results(); e.Result != "postponed" || !strings.Contains(e.Error, `"/db" is in use`) {
					t.Errorf("%+v", e)
				}
				lock(fs.Unlock)
				time.Sleep(time.Minute)
				s.wantStats("f", 1, 0, 0, 0)
				lock(fs.LockWrite) // the call has left no lock
			})
		})
	}
}

func TestProgramWaitsForIdleConnection(t *testing.T) {
	for content, done := range map[string]uint64{sqliteMagic: 0, "a log that a daemon keeps open": 1} {
		onStage(t, update, func(t *testing.T, s *stage) {
			s.d.o.Writing = func(fs.Ino) bool { return true }
			s.Write("/db", content)
			s.function("f")
			s.arrive("f", 1)
			time.Sleep(time.Minute)
			s.wantStats("f", done, 0, 0, 1-done)
		})
	}
}

func TestWriterThatComesDuringACall(t *testing.T) {
	for name, removes := range map[string]bool{"a consumer": true, "a reader": false} {
		consume := func(s *scene) worker.Outcome {
			s.hostMu.Lock()
			a, err := s.host.Stat("/log", true)
			if err == nil && removes && !a.OpenForWriting {
				err = s.host.Remove("/log")
			}
			s.hostMu.Unlock()
			if err != nil {
				return worker.Outcome{Result: worker.Failed, Reason: err.Error()}
			}
			return s.take(10 * time.Second)
		}
		t.Run(name, func(t *testing.T) {
			onStage(t, consume, func(t *testing.T, s *stage) {
				s.Write("/log", "one")
				s.function("f")
				s.arrive("f", 1)
				time.Sleep(5 * time.Second)
				s.Open("/log")
				time.Sleep(time.Minute)
				s.wantStats("f", 1, 0, 0, 0)
				if _, err := s.Files.Resolve(t.Context(), "/log", true); err != nil {
					t.Errorf("the file that a program has open: %v", err)
				}
				if runs := len(s.runs("f")); (runs > 1) != removes {
					t.Errorf("it has run %d times", runs)
				}
			})
		})
	}
}
