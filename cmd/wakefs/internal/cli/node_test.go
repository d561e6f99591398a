package cli

import (
	"bytes"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs/node/admin"
)

// TestWhoMustNotFail: where one node alone decides, the list says which, and what would change that.
func TestWhoMustNotFail(t *testing.T) {
	for _, c := range []struct {
		metadata string // of each node, in order
		want     string // empty: nothing is said
	}{
		{"leads", ""},
		{"leads copy", "a must not fail: it alone decides about the metadata. With three nodes any one may."},
		{"leads copy copy", "Others vote too when"},
		{"leads copy far", "and c cannot: let one more node join, or take that back with `wakefs node far --undo c`"},
		{"far leads copy far", "and a, d cannot"},
		{"leads votes votes far", ""},
	} {
		var list []admin.Node
		for i, part := range strings.Fields(c.metadata) {
			list = append(list, admin.Node{ID: part, Name: string(rune('a' + i)), Metadata: part})
		}
		var out bytes.Buffer
		if err := printNodes(&out, list); err != nil {
			t.Fatal(err)
		}
		if said := strings.Count(out.String(), "\n") > len(list)+1; said != (c.want != "") || !strings.Contains(out.String(), c.want) {
			t.Errorf("%s: want %q in\n%s", c.metadata, c.want, out.String())
		}
	}
}
