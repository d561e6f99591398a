package picture

import (
	"fmt"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

// TestLayOut checks that every folder has one box and its edges, and that no boxes overlap.
func TestLayOut(t *testing.T) {
	folders := rapid.SliceOfNDistinct(rapid.StringMatching(`/[a-h]`), 0, 3, rapid.ID)
	rapid.Check(t, func(t *rapid.T) {
		var lanes []Lane
		edges := 0
		for i := range rapid.IntRange(0, 12).Draw(t, "lanes") {
			l := Lane{fmt.Sprint(i), folders.Draw(t, "inputs"), folders.Draw(t, "outputs")}
			lanes, edges = append(lanes, l), edges+len(l.Inputs)+len(l.Outputs)
		}
		f := LayOut(lanes)
		if len(f.Edges) != edges || len(f.Functions) != len(lanes) {
			t.Fatalf("%d edges of %d, %d functions of %d", len(f.Edges), edges, len(f.Functions), len(lanes))
		}
		for _, column := range [][]Box{f.Inputs, f.Functions, f.Outputs} {
			for i, b := range column {
				again := slices.ContainsFunc(column[:i], func(o Box) bool { return o.Name == b.Name })
				if again || b.Y < 0 || b.Y+BoxHeight > f.Height || b.X+b.Width > FlowWidth || i > 0 && b.Y < column[i-1].Y+BoxHeight {
					t.Fatalf("box %d of %+v is misplaced in a height of %d", i, column, f.Height)
				}
			}
		}
	})
}

func TestBars(t *testing.T) {
	if got, want := Bars([]uint64{0, 1, 500}, 1000), "M4 40v-1.5h3V40zM8 40v-20.0h3V40z"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
