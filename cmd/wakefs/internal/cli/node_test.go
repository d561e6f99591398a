package cli

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs/node/admin"
)

// TestNodeListWarnsOfSingleVoter checks that the list names a single voter and the remedy.
func TestNodeListWarnsOfSingleVoter(t *testing.T) {
	for _, c := range []struct {
		metadata string // of each node, in order
		want     string // empty for no warning
	}{
		{"leads", ""},
		{"leads copy", "a must not fail: it is the only voter. With three nodes, any one may fail."},
		{"leads copy copy", "The others become voters"},
		{"leads copy far", "and c cannot vote: add a node, or run `wakefs node far --undo id2`"},
		{"far leads copy far", "and a, d cannot"},
		{"leads votes votes far", ""},
	} {
		var list []admin.Node
		for i, part := range strings.Fields(c.metadata) {
			list = append(list, admin.Node{ID: fmt.Sprint("id", i), Name: string(rune('a' + i)), Metadata: part})
		}
		var out bytes.Buffer
		if err := printNodes(&out, list); err != nil {
			t.Fatal(err)
		}
		if stderr := strings.Count(out.String(), "\n") > len(list)+1; stderr != (c.want != "") ||
			!strings.Contains(out.String(), c.want) {
			t.Errorf("%s: want %q in\n%s", c.metadata, c.want, out.String())
		}
	}
}
