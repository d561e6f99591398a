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
	return strings.Join(parts, ", ")
}
