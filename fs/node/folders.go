package node

import (
	"context"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/triggers"
	"github.com/wakefs/wakefs/triggers/examples"
)

// sampleFolders are the folders that the sample functions watch.
var sampleFolders = []string{"/photos", "/inbox", "/data", "/docs"}

// makeFolders creates the script folder and, with --samples, the samples and their folders.
func (n *Node) makeFolders(ctx context.Context) error {
	if n.layout.Joined() {
		return nil // the first node has made them
	}
	owner := n.user()
	if err := n.ownRoot(ctx, &owner); err != nil {
		return err
	}
	folders := []string{triggers.Dir}
	if n.cfg.Samples {
		folders = append(folders, sampleFolders...)
	}
	for _, dir := range folders {
		if _, err := n.files.MkdirAll(ctx, &owner, dir, 0o755); err != nil {
			return err
		}
	}
	if n.cfg.Samples {
		return n.installSamples(ctx, &owner)
	}
	return nil
}

// ownRoot gives the root directory to the unprivileged user who runs the node. No other user can
// access that user's mount.
func (n *Node) ownRoot(ctx context.Context, owner *fs.Cred) error {
	if owner.UID == 0 {
		return nil
	}
	root, err := n.files.Meta().GetAttr(ctx, fs.RootIno)
	if err != nil || root.UID != 0 {
		return err
	}
	_, err = n.files.SetAttr(ctx, &fs.Cred{},
		&fs.SetAttr{Ino: fs.RootIno, Set: fs.SetUID | fs.SetGID, UID: owner.UID, GID: owner.GID})
	return err
}

// installSamples writes the sample scripts that do not exist yet.
func (n *Node) installSamples(ctx context.Context, owner *fs.Cred) error {
	for _, s := range examples.Samples() {
		path := triggers.Dir + "/" + s.Name + ".go"
		if _, err := n.files.Resolve(ctx, path, true); err == nil {
			continue // the user may have edited it
		}
		if err := n.files.WriteFile(ctx, owner, path, s.Source, 0o644); err != nil {
			return err
		}
	}
	return nil
}
