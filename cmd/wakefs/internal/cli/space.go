package cli

import (
	"strings"

	"github.com/dustin/go-humanize"

	"github.com/wakefs/wakefs/fs/node/admin"
)

// spaceLine says what takes the space on the data disks.
func spaceLine(s *admin.Space) string {
	parts := []string{humanize.IBytes(s.Files) + " by files"}
	if s.Snapshots > 0 {
		parts = append(parts, humanize.IBytes(s.Snapshots)+" by named snapshots")
	}
	if free := s.History + s.Garbage; free > 0 {
		parts = append(parts, humanize.IBytes(free)+" by history and overwritten data, which count as free")
	}
	return strings.Join(parts, ", ") + inlineClause(s)
}

// inlineClause says how much data the metadata holds, if any.
func inlineClause(s *admin.Space) string {
	switch {
	case s.Inline == 0:
		return ""
	case s.InlinePartial:
		return "; at least " + humanize.IBytes(s.Inline) + " more in the metadata"
	}
	return "; " + humanize.IBytes(s.Inline) + " more in the metadata"
}
