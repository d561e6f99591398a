package state

import (
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

// failOnce returns the dead letter of a new file, after a Fail with the given report.
func failOnce(t *testing.T, report fs.Report, replay bool) fs.Invocation {
	s := newSpy(t, fs.EventArrive, "/open/**")
	s.do(s.newFile(s.open, "a")...)
	id := s.waiting()[0].ID

	v := kv.NewOverlay(s.v)
	_, _, err := (&Machine{Replay: replay}).Apply(v, s.tx(&fs.Fail{ID: id, Dead: true, Report: report}))
	s.must(err)
	letter, err := GetInvocation(v, id)
	s.must(err)
	return letter
}

func TestStageOfLetter(t *testing.T) {
	for text, older := range map[string]fs.Stage{
		"boom":                         fs.StageFailed,
		"unfinished: boom":             fs.StageHeld,
		"changed between steps: boom":  fs.StageInterrupted,
		"it has failed for good: boom": fs.StageGivenUp,
	} {
		report := fs.Report{Error: text, Stage: fs.StageFailed}
		if letter := failOnce(t, report, false); letter.Stage() != fs.StageFailed {
			t.Errorf("%q with a stage: %+v", text, letter)
		}
		if letter := failOnce(t, report, true); letter.StoredStage != fs.StageNone {
			t.Errorf("%q in the log of an earlier release: %+v", text, letter)
		}
		if letter := failOnce(t, fs.Report{Error: text}, false); letter.Stage() != older {
			t.Errorf("%q from an earlier release: %+v", text, letter)
		}
	}
}

// The events of an undo yield to new files, unless they must keep their order in a replay.
func TestPriorityOfUndoneEvents(t *testing.T) {
	s := newSpy(t, fs.EventArrive, "/open/**")
	s.do(&fs.SetHistory{Mode: fs.HistoryOn, MinAge: minAge})
	s.do(s.newFile(s.open, "a")...)

	for _, replay := range []bool{false, false, true, true, false} {
		s.do(append(s.newFile(s.closed, "result"), &fs.Ack{ID: s.waiting()[0].ID})...)
		c, err := GetCounters(s.v)
		s.must(err)

		s.do(&fs.Undo{Record: c.History.TxNum})
		s.do(&fs.Undo{Record: c.History.TxNum, Again: true, Replay: replay})
		if list := s.waiting(); len(list) != 1 || list[0].Event.IsJob() == replay {
			t.Fatalf("with replay %t, the queue has %+v", replay, list)
		}
	}
}
