package meta

import (
	"context"

	"github.com/wakefs/wakefs/fs"
)

// DueInline implements fs.InlineSource. Package inline has the rule.
func (n *Node) DueInline(ctx context.Context, move func([]fs.InlineRecord) error) error {
	term, err := n.proposer.servedTerm()
	if err != nil { // another node leads
		n.inline.Forget()
		return nil
	}
	return n.inline.EachDue(ctx, term, n.ShortOfSpace(), move)
}
