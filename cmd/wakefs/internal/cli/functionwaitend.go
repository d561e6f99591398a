package cli

import (
	"errors"
	"io"
	"strings"

	"github.com/wakefs/wakefs/fs/node/admin"
)

// reportWaitEnd prints the events that keep a wait from succeeding, and fails if there are any.
func reportWaitEnd(out io.Writer, end *admin.WaitEnd) error {
	var findings []string
	if end.Failed > 0 {
		findings = append(findings, plural(end.Failed, "event has", "events have")+
			" failed for good; see `wakefs function dead`")
	}
	if end.Blocked > 0 {
		findings = append(findings, plural(end.Blocked, "event waits", "events wait")+
			" for another function, which needs attention; see `wakefs function waiting`")
	}
	if findings == nil {
		return nil
	}

	var list []outcome
	for i := range end.Files {
		list = append(list, stageOutcome(&end.Files[i]))
	}
	if err := printOutcomes(out, list); err != nil {
		return err
	}
	return &exitError{exitAttention, errors.New(strings.Join(findings, ". "))}
}
