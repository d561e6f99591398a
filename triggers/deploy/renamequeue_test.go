package deploy

import (
	"context"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/triggers/script"
)

// beforeMoves calls a function ahead of each Tx that moves events.
type beforeMoves struct {
	fs.Meta
	do func()
}

func (m beforeMoves) Propose(ctx context.Context, tx *fs.Tx, wait fs.Wait) (fs.Result, error) {
	if slices.ContainsFunc(tx.Ops, func(op fs.Op) bool { r, ok := op.(*fs.Requeue); return ok && r.To != "" }) {
		m.do()
	}
	return m.Meta.Propose(ctx, tx, wait)
}

// Whenever a file is sent again during a rename, its last event must be that of its last content.
func TestRenameKeepsTheNewestEventLast(t *testing.T) {
	for _, how := range []string{"before the move", "during the move", "settling before the move", "settling during the move"} {
		c := newClusterWith(t, new(recordingPool))
		source := quietScript
		if strings.HasPrefix(how, "settling") {
			source = "//wake:settle 1h\n" + source
		}
		c.Write(Dir+"/f.go", source)
		c.settle(c.idleDeployer())
		c.Write("/a", "1")

		ended, heir := c.registered()["f"], c.registered()["f"]
		ended.On = nil
		heir.Name, heir.Version = "g", script.VersionOf(map[string]string{"g.go": source})
		c.Do(&fs.PutTrigger{Trigger: heir, Source: []byte(source)}, &fs.PutTrigger{Trigger: ended})

		sendAgain := sync.OnceFunc(func() { c.Write("/a", "22") })
		if strings.HasSuffix(how, "before the move") {
			sendAgain()
		}
		d := c.idleDeployer()
		d.c = client.New(client.Options{Meta: beforeMoves{c.Meta, sendAgain}, Stripes: c.Files.Stripes(), Clock: c.Clock})
		must(t, d.moveEvents(t.Context(), &ended, "g"))

		list, err := c.Meta.Waiting(t.Context(), "g", 0, 10, false)
		if err != nil || len(list) == 0 || list[len(list)-1].Event.Size != 2 {
			t.Errorf("%s: the queue is %+v, %v", how, list, err)
		}
	}
}
