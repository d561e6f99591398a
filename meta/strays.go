package meta

import (
	"github.com/wakefs/wakefs/meta/internal/kv"
	"github.com/wakefs/wakefs/meta/internal/state"
)

// Strays returns up to limit notes of type fs.Stray about a trigger, by their names. It includes
// what has only been accepted. Errors: KindNotLeader.
func (n *Node) Strays(trigger string, limit int) (map[string][]byte, error) {
	return readAccepted(n, func(r kv.Reader) (map[string][]byte, error) { return state.Strays(r, trigger, limit) })
}
