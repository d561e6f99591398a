package meta

import (
	"context"
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/testkit"
)

// In virtual time an accepted Tx waits for its batch until somebody asks for it.
func TestDrainFillsChangeFeed(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		n, err := Memory(Options{})
		if err != nil {
			t.Fatal(err)
		}
		defer n.Close()
		writer, reader := openSession(t, n, "writer"), openSession(t, n, "reader")
		_, at, err := reader.Changes(t.Context(), 0)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := writer.Propose(t.Context(), createTx(t, writer, fs.RootIno, "f"), fs.Accepted); err != nil {
			t.Fatal(err)
		}
		if err := n.Drain(t.Context()); err != nil {
			t.Fatal(err)
		}
		ended, cancel := context.WithCancel(t.Context())
		cancel()
		if changes, _, err := reader.Changes(ended, at); len(changes) == 0 {
			t.Errorf("the feed is empty: %v", err)
		}
	})
}
