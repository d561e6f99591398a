package deploy

import (
	"context"
	"fmt"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/triggers/deploy/registry"
	"github.com/wakefs/wakefs/triggers/dispatch/admit"
)

// A function of several files does not go live while one of them is open for writing or unfinished,
// however long the copy takes. Until then the save is refused, and the live version goes on.

// copyPause is how long that refusal is put off after each change of the files. Most copies end by
// then, and the events and commands that follow them wait for the new version.
const copyPause = 3 * time.Second

// A halfCopy is a function with a file that is not whole.
type halfCopy struct {
	refused     error
	fingerprint string    // of its files
	due         time.Time // of the refusal
}

// findHalfCopy returns the zero value if a function's files are whole. last is the result of the
// previous scan.
func (d *Deployer) findHalfCopy(ctx context.Context, f sources, last halfCopy) (halfCopy, error) {
	if !d.listing.functions[f[0].path].Several {
		return halfCopy{}, nil
	}

	view, done := admit.ViewAs(ctx, d.c.Meta(), fs.Cred{})
	defer done()

	for i := range f {
		a, err := view.GetAttr(ctx, f[i].attr.Ino)
		if err != nil {
			return halfCopy{}, registry.IgnoreGone(err) // reading the files notices a removal
		}
		obstacle, err := view.Inspect(ctx, f[i].path, &a)
		if err != nil {
			return halfCopy{}, err
		}
		if obstacle == nil {
			continue
		}

		if fingerprint := f.fingerprint(); fingerprint != last.fingerprint {
			last = halfCopy{fingerprint: fingerprint, due: time.Now().Add(copyPause)}
		}
		last.refused = fmt.Errorf("the save is not complete: %s", obstacle.Reason().Text())
		return last, nil
	}
	return halfCopy{}, nil
}
