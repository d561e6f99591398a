package dispatch

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/triggers/internal/testcluster"
	"github.com/wakefs/wakefs/triggers/run/host"
	"github.com/wakefs/wakefs/triggers/wake"
)

// loads adds the parts of a folder to /table, which is too large to stay in a Tx.
func loads(hasKeys bool) func(c *wake.Context, e wake.Event) error {
	return func(c *wake.Context, e wake.Event) error {
		table, _ := c.ReadFile("/table")
		parts, err := c.Glob(e.Path + "/*")
		for _, part := range parts {
			rows, err := c.ReadFile(part)
			if err != nil {
				return err
			}
			if !hasKeys || !bytes.Contains(table, rows) {
				table = append(table, rows...)
			}
		}
		if err != nil {
			return err
		}
		return c.WriteFile("/table", table)
	}
}

func TestLateFileAddsNoPartTwice(t *testing.T) {
	first, late := strings.Repeat("a", 50_000), strings.Repeat("b", 50_000)
	for name, hasKeys := range map[string]bool{"with keys": true, "without": false} {
		t.Run(name, func(t *testing.T) {
			withRule(t, quietRule, each(loads(hasKeys)), func(t *testing.T, s *stage) {
				wantTable := func(want string) {
					t.Helper()
					time.Sleep(time.Minute)
					s.AsRoot(func(w testcluster.World, _ *host.Host) {
						if got, err := w.ReadFile("/table"); string(got) != want || err != nil {
							t.Fatalf("the table has %d bytes, want %d: %v", len(got), len(want), err)
						}
					})
				}
				s.Write("/runs/a/1", first)
				wantTable(first)

				s.Write("/runs/a/2", late)
				if hasKeys {
					wantTable(first + late)
					return
				}
				wantTable(first)

				letters := s.letters()
				if len(letters) != 1 || letters[0].Stage() != fs.StageOverlap {
					t.Fatalf("the dead letters are %+v", letters)
				}
				s.Do(&fs.Requeue{IDs: []fs.InvocationID{letters[0].ID}})
				wantTable(first + first + late)
			})
		})
	}
}
