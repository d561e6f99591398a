package cli

import (
	"context"
	"slices"
	"strings"

	"github.com/dustin/go-humanize"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
)

// This file shows what the calls for a file have led to, for `function why` and `wait --file`.

// follow asks for that. A leader of release 0.10.0 knows of no later stage.
func follow(ctx context.Context, q admin.FollowRequest) (admin.Descent, error) {
	d, err := call(ctx, admin.FollowFile, q)
	if fs.KindOf(err) == fs.KindUnsupported {
		err = nil
	}
	return d, err
}

// withStages gives each stage to the last outcome of the function with which it has begun.
func withStages(list []outcome, stages []admin.Stage) []outcome {
	for _, s := range stages {
		root := s.Function
		if len(s.After) > 0 {
			root = s.After[0]
		}

		at := len(list) - 1
		for at >= 0 && list[at].Trigger != root {
			at--
		}
		if at < 0 {
			at = len(list)
			list = append(list, outcome{Trigger: root, State: "none", Reason: "an earlier call has led to the following"})
		}
		list[at].Stages = append(list[at].Stages, s)
	}
	return list
}

// lines returns an outcome and its stages as the rows of a table.
func (o outcome) lines() []outcome {
	rows := []outcome{o}
	for i := range o.Stages {
		s := &o.Stages[i]
		if len(s.After) > 0 {
			rows = append(rows, stageLines(s)...)
		}
		if s.Results > 0 {
			rows[len(rows)-1].Reason += "\n" + resultsText(s)
		}
	}
	return rows
}

func stageLines(s *admin.Stage) (rows []outcome) {
	for _, state := range admin.StageStates {
		listed, others := s.InState(state)
		for i := range listed {
			row := stageOutcome(&listed[i])
			if step := nextStep(&listed[i]); step != "" && state.NeedsPerson() {
				row.Reason += "\n" + step
			}
			rows = append(rows, row)
		}

		count := outcome{Trigger: s.Function, FileState: state, Reason: plural(others, "file", "files")}
		if len(listed) > 0 {
			count.Reason = "and " + humanize.Comma(int64(others)) + " more"
		}
		if others > 0 {
			rows = append(rows, count)
		}
	}

	for i := range rows {
		rows[i].depth = len(s.After)
	}
	return rows
}

func resultsText(s *admin.Stage) string {
	var names []string
	for _, p := range s.Wrote {
		names = append(names, readable(p))
	}

	text := "wrote " + strings.Join(names, ", ")
	if more := s.Results - len(names); more > 0 {
		text += " and " + humanize.Comma(int64(more)) + " more"
	}
	return text
}

// stageOutcome returns the line for a file other than the one that was asked about.
func stageOutcome(o *admin.Outcome) outcome {
	out := outcome{Trigger: o.Function, FileState: o.State, Reason: readable(o.ExactPath())}
	reason := reasonOf(o)
	if o.Running {
		out.State = "running"
	} else if o.Wait.Cause != "" {
		reason = o.Wait.Text()
	}

	if first, _, _ := strings.Cut(reason, "\n"); first != "" {
		out.Reason = strings.TrimPrefix(out.Reason+": "+readable(first), ": ") // a schedule has no file
	}
	return out
}

// hasLaterStages reports whether the results of a function's call have woken another.
func (o *outcome) hasLaterStages() bool {
	return slices.ContainsFunc(o.Stages, func(s admin.Stage) bool { return len(s.After) > 0 })
}
