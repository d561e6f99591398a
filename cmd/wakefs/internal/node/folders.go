package node

import (
	"context"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/triggers/deploy"
)

// makeFolders creates the script folder, and installs the samples that were asked for.
func (n *Node) makeFolders(ctx context.Context) error {
	if n.layout.Joined() {
		return nil // the first node has made them
	}
	owner := n.user()
	if err := n.ownRoot(ctx, &owner); err != nil {
		return err
	}
	if _, err := n.front.Files().MkdirAll(ctx, &owner, deploy.Dir, 0o755); err != nil {
		return err
	}
	return n.installSamples(ctx, &owner)
}

// ownRoot gives the root directory to the unprivileged user who runs the node. No other user can
// access that user's mount.
func (n *Node) ownRoot(ctx context.Context, owner *fs.Cred) error {
	if owner.UID == 0 {
		return nil
	}
	root, err := n.front.Files().Meta().GetAttr(ctx, fs.RootIno)
	if err != nil || root.UID != 0 {
		return err
	}
	_, err = n.front.Files().SetAttr(ctx, &fs.Cred{},
		&fs.SetAttr{Ino: fs.RootIno, Set: fs.SetUID | fs.SetGID, UID: owner.UID, GID: owner.GID})
	return err
}
