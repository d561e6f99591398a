package state

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

// The leader notes the undo records that it releases, and the times in which it keeps none, so that
// an undo can say what it lacks. The list is a note, which needs no rule in the state machine. It
// stays short because neighbouring gaps are merged.

const (
	gapsNote   = "gaps in history"
	maxGaps    = 128
	maxGapPath = 256 // bytes; a folder above stands for a longer path
)

// GapKind says what a Gap lacks.
type GapKind uint8

// The kinds of gap.
const (
	LostDeletions  GapKind = iota // see Hold.IsDeletion
	LostOverwrites                // the other records of programs
	LostCalls
	NotRecorded // history was off or paused
)

// Gap stands for changes that can no longer be undone.
type Gap struct {
	Kind             GapKind
	Trigger, Version string // of the calls
	Path             string // all were at or below it
	Until            int64  // ns; the time of the last one, or StillOpen
	Records          uint64
}

// StillOpen is the Gap.Until of a time without history that has not ended.
const StillOpen = math.MaxInt64

func (g *Gap) append(b []byte) []byte {
	b = fs.AppendBytes(fs.AppendBytes(fs.AppendUint(b, g.Kind), g.Trigger), g.Version)
	return fs.AppendUint(fs.AppendInt(fs.AppendBytes(b, g.Path), g.Until), g.Records)
}

func decodeGap(d *fs.Decoder) Gap {
	return Gap{GapKind(d.Uint()), d.String(), d.String(), d.String(), d.Int(), d.Uint()}
}

// Gap returns what is lost with a hold, unless that is nothing that an undo would take back.
func (h *Hold) Gap() (g Gap, lost bool) {
	paths := h.Paths()
	if h.Kind != RemovalRecord && h.Kind != CallRecord || h.UndoneBy != 0 || len(paths) == 0 {
		return g, false
	}
	g = Gap{Kind: LostOverwrites, Trigger: h.Trigger, Version: h.Version, Path: paths[0], Until: h.Time, Records: 1}
	switch {
	case h.Kind == CallRecord:
		g.Kind = LostCalls
	case h.IsDeletion():
		g.Kind = LostDeletions
	}
	for _, p := range paths {
		g.Path = commonFolder(g.Path, p)
	}
	for len(g.Path) > maxGapPath {
		g.Path = folderOf(g.Path)
	}
	return g, true
}

func folderOf(path string) string { return path[:max(strings.LastIndexByte(path, '/'), 1)] }

// commonFolder returns the longest path that both lie within.
func commonFolder(a, b string) string {
	for !Within(b, a) {
		a = folderOf(a)
	}
	return a
}

// Gaps returns the gaps in history.
func Gaps(r kv.Reader) (list []Gap, err error) {
	_, err = load(r, NoteKey(gapsNote), func(d *fs.Decoder) { list = decodeList(d, decodeGap) })
	return list, wrapErr("history", "", err)
}

// PutGaps returns the operation that replaces the gaps in r. It may modify the list.
func PutGaps(r kv.Reader, list []Gap) (*fs.PutNote, error) {
	slices.SortFunc(list, func(a, b Gap) int { return cmp.Or(compareKinds(&a, &b), cmp.Compare(a.Path, b.Path)) })
	for len(list) > maxGaps {
		list = mergeGaps(list)
	}
	old, err := Note(r, gapsNote)
	value := appendList(nil, list, func(b []byte, g *Gap) []byte { return g.append(b) })
	return &fs.PutNote{Name: gapsNote, Old: old, Value: value}, err
}

func compareKinds(a, b *Gap) int {
	return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Trigger, b.Trigger), cmp.Compare(a.Version, b.Version))
}

// mergeGaps shortens a sorted list by one. It merges the neighbours that share the deepest folder,
// and of those the oldest. If no two are of one kind, it drops the oldest gap.
func mergeGaps(list []Gap) []Gap {
	best, bestDepth := -1, -1
	var merged Gap
	for i := 1; i < len(list); i++ {
		g, next := list[i-1], &list[i]
		if compareKinds(&g, next) != 0 {
			continue
		}
		g.Path, g.Until, g.Records = commonFolder(g.Path, next.Path), max(g.Until, next.Until), g.Records+next.Records
		depth := strings.Count(strings.TrimSuffix(g.Path, "/"), "/")
		if depth > bestDepth || depth == bestDepth && g.Until < merged.Until {
			best, bestDepth, merged = i, depth, g
		}
	}
	if best >= 0 {
		return slices.Replace(list, best-1, best+1, merged)
	}
	oldest := slices.Index(list, slices.MinFunc(list, func(a, b Gap) int { return cmp.Compare(a.Until, b.Until) }))
	return slices.Delete(list, oldest, oldest+1)
}
