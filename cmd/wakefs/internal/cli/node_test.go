package cli

import (
	"bytes"
	"errors"
	"fmt"
	"io"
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

func TestNodeListShowsCommitsOnlyIfNeeded(t *testing.T) {
	list := []admin.Node{{Release: "1.1.0+aa"}, {Release: "1.2.0+bb"}, {Release: "1.2.0+cc"}, {}}
	for i, want := range []string{"1.1.0", "1.2.0+bb", "1.2.0+cc", "-"} {
		if got := shownRelease(&list[i], list); got != want {
			t.Errorf("%q is shown as %q, want %q", list[i].Release, got, want)
		}
	}
}

func TestUpgradeIsUnfinished(t *testing.T) {
	for want, st := range map[string]admin.Status{
		"":                 {Nodes: []admin.Node{{Release: "1.1.0"}}},
		"does not respond": {Nodes: []admin.Node{{Release: "1.1.0"}, {Addr: "b:1", Unresponsive: true}}},
		"is refused":       {Nodes: []admin.Node{{Release: admin.EarlierRelease, Addr: "b:1", Unresponsive: true}}},
		"they differ": {
			Nodes:   []admin.Node{{Release: "1.1.0"}, {Release: "1.2.0"}},
			Remarks: []admin.Problem{{Kind: admin.RemarkMixedReleases, What: "they differ"}},
		},
	} {
		for _, asJSON := range []bool{false, true} {
			err := reportUpgrade(io.Discard, admin.Format{}, whyUnfinished(&st), asJSON)
			if want == "" && err == nil {
				continue
			}
			exit, ok := errors.AsType[*exitError](err)
			if want == "" || !ok || exit.code != exitAttention || !strings.Contains(err.Error(), want) {
				t.Errorf("got %v, want %q with exit code %d", err, want, exitAttention)
			}
		}
	}
}
