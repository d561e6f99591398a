package console

import (
	"slices"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
)

// A file's page follows its results through the later stages. It neither names nor counts a file
// that the user may not read.

// A stageRow is one file at a later stage, or counts those in one state that have no row.
type stageRow struct {
	fileOutcome
	Depth  int      // its indentation, from 1 to maxStageDepth
	Others int      // the files that it counts; 0 if it has a Path
	IsRest bool     // rows for files in the same state come before it
	Wrote  []string // the first results of the stage, in its last row
	More   bool     // the stage has further results
}

// maxStageDepth is the deepest indentation in files.css.
const maxStageDepth = 4

// addStages adds the later stages of the file at p to its results.
func (d *fileData) addStages(r *request, p string) error {
	if len(d.Results) == 0 {
		return nil
	}
	descent, err := r.descentOf(p)
	d.StagesCut = descent.Cut

	for i := 0; i < len(descent.Stages) && err == nil; i++ {
		s := &descent.Stages[i]
		at := slices.IndexFunc(d.Results, func(res fileResult) bool { return len(s.After) > 0 && res.Function == s.After[0] })
		if at >= 0 {
			var rows []stageRow
			rows, err = r.rowsOf(s)
			d.Results[at].Stages = append(d.Results[at].Stages, rows...)
		}
	}
	return err
}

// lastDescent is what an open page has last learned of the later stages.
type lastDescent struct {
	admin.Descent
	path string
	pace pace
}

// descentOf repeats its last result while a costly query rests.
func (r *request) descentOf(p string) (admin.Descent, error) {
	last := &r.memory.descent
	if last.path == p && !last.pace.ready(true) {
		return last.Descent, nil
	}

	begun := time.Now()
	descent, err := call(r, admin.FollowFile, admin.FollowRequest{Path: admin.RawPath(p), Reader: &r.user.files.Cred})
	if err != nil && fs.KindOf(err) != fs.KindUnsupported { // from a leader of release 0.10.0
		return descent, err
	}
	last.Descent, last.path = descent, p
	last.pace.ended(begun, true, 0)
	return descent, nil
}

func (r *request) rowsOf(s *admin.Stage) (rows []stageRow, err error) {
	functions, err := r.functions()
	own := slices.ContainsFunc(functions, func(f admin.Activity) bool { return f.Name == s.Function })
	depth := min(len(s.After), maxStageDepth)

	for _, state := range admin.StageStates {
		listed, others := s.InState(state)
		for i := range listed {
			rows = append(rows, stageRow{fileOutcome: r.describe(&listed[i], own), Depth: depth})
		}
		if others > 0 {
			counted := r.describe(&admin.Outcome{Function: s.Function, State: state}, own)
			rows = append(rows, stageRow{fileOutcome: counted, Depth: depth, Others: others, IsRest: len(listed) > 0})
		}
	}

	if len(rows) > 0 {
		last := &rows[len(rows)-1]
		last.Wrote, last.More = s.Wrote, s.Results > len(s.Wrote)
	}
	return rows, err
}
