package gate

import (
	"context"
	"fmt"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/funcapi/wait"
)

// An Obstacle is a file that is not whole: it is missing, has a writer, is unfinished, or is a
// result that is about to be replaced.
type Obstacle struct {
	Path       string `json:"path"`
	Ino        fs.Ino `json:"ino,omitempty"`        // 0: it is missing
	Unfinished string `json:"unfinished,omitempty"` // how its writer has broken off
	// Awaited is the event of another function that has to end first, or nil.
	Awaited *fs.OpenEvent `json:"awaited,omitempty"`
	// RealPath is Path without symbolic links. The leader sets it for an obstacle that a call has
	// met.
	RealPath string `json:"-"`
}

// Reason says why an event waits.
func (o *Obstacle) Reason() wait.Reason {
	switch {
	case o.Awaited != nil: // the log of the call must not name a file that its owner cannot see
		return wait.Reason{Cause: wait.Stage, Function: o.Awaited.Trigger}
	case o.Ino == 0:
		return wait.Reason{Cause: wait.MissingFile, Path: o.Path}
	case o.Unfinished != "":
		return wait.Reason{Cause: wait.UnfinishedFile, Path: o.Path, Detail: o.Unfinished}
	}
	return wait.Reason{Cause: wait.OpenFile, Path: o.Path}
}

// A View is the files as a function's owner sees them.
type View struct {
	fs.Speculation
	// Outside is the session of the Speculation. It shows the marks of files that the owner may
	// move or remove, but not read.
	Outside fs.Namespace
}

// maxReason bounds the reason in a mark, which any writer of the file can set, in characters.
const maxReason = 200

// Inspect returns nil if a file is whole. a must come from the view's GetAttr.
func (v View) Inspect(ctx context.Context, path string, a *fs.Attr) (*Obstacle, error) {
	obstacle, err := v.inspectMark(ctx, path, a)

	// A mount that has died counts as a writer for hours, since it may return.
	abandoned := obstacle != nil && obstacle.Unfinished == fs.MountEnded
	if a.Writing && !abandoned && err == nil {
		return &Obstacle{Path: path, Ino: a.Ino}, nil
	}
	return obstacle, err
}

func (v View) inspectMark(ctx context.Context, path string, a *fs.Attr) (*Obstacle, error) {
	if !a.HasXattr || !a.IsRegular() {
		return nil, nil
	}

	mark, err := v.GetXattr(ctx, a.Ino, fs.UnfinishedXattr)
	if fs.KindOf(err) == fs.KindAccess {
		mark, err = v.Outside.GetXattr(ctx, a.Ino, fs.UnfinishedXattr)
	}
	if fs.KindOf(err) == fs.KindNoAttr || isGone(err) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}

	reason, _ := fs.WhyUnfinished(a, mark)
	if reason == "" {
		return nil, nil
	}
	return &Obstacle{Path: path, Ino: a.Ino, Unfinished: fmt.Sprintf("%.*s", maxReason, reason)}, nil
}

func isGone(err error) bool {
	return fs.KindOf(err) == fs.KindNotFound || fs.KindOf(err) == fs.KindNotDir
}
