package uploadlink

import (
	"context"
	"encoding/json"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/console/internal/userfs"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
)

// The files of a delivery wait in a directory that causes no events, so the delivery outlasts a
// restart, and works through all nodes:
//
//	fs.UploadDir/links/LINK.DELIVERY/KEY    DELIVERY and KEY are digests
//
// A staged file belongs to the link's user, and has a label. It counts against the link's limits
// from the Tx that stages it until one discards it.
const (
	stagingDir = "links"
	labelXattr = "user.wakefs.label"
)

// maxStagedInline bounds the data that the Tx of a delivery copies, in bytes. Once a link has
// staged this much, its small files go to stripes too.
const maxStagedInline = 4 << 20

// A label says what becomes of a staged file.
type label struct {
	Path     []byte    `json:"path"` // File.Names, with slashes
	Modified time.Time `json:"modified,omitzero"`
	Receipt  string    `json:"receipt"`
}

func stageName(link, delivery string) string { return link + "." + digest(delivery) }

// stagingPath returns the names from the root to a path below stagingDir.
func stagingPath(below ...string) []string {
	return append([]string{path.Base(fs.UploadDir), stagingDir}, below...)
}

// walk walks as root. It does not trust an fs.UploadDir that another user has made.
func (s *Store) walk(ctx context.Context, names []string) (fs.Walk, error) {
	w, err := s.cfg.Files.Meta().Walk(ctx, &fs.WalkRequest{Names: names, Xattrs: []string{labelXattr}})
	if err != nil || len(w.Steps) == 1 {
		return w, err
	}

	root, top := &w.Steps[0].Attr, &w.Steps[1].Attr
	if !top.IsDir() || top.UID != 0 && top.UID != root.UID {
		return w, fs.Errorf("upload", fs.KindInvalid, fs.UploadDir, "it is not a folder of the owner of /; remove it")
	}
	return w, nil
}

// stagedReceipt returns the receipt of the staged file with the name and key of f, or "".
func (l *Link) stagedReceipt(ctx context.Context, f *File) (string, error) {
	w, err := l.s.walk(ctx, stagingPath(stageName(l.ID, f.Delivery), f.keyDigest()))
	if err != nil || len(w.Xattrs) == 0 {
		return "", err
	}

	var found label
	err = json.Unmarshal(w.Xattrs[0].Value, &found)
	return found.Receipt, err
}

// stageRoom returns the size that quotas allow for a file of a delivery. Staged files are outside
// the link's folder, so its quota does not see them.
func (l *Link) stageRoom(ctx context.Context, d *userfs.Deposit) (int64, error) {
	room, err := l.files.RoomApart(ctx, d)
	return room - l.record.Staged, err
}

// stage is userfs.FS.Deposit for a file of a delivery.
func (l *Link) stage(ctx context.Context, f *File, d *userfs.Deposit, commit func(int64, userfs.Publisher) error) error {
	room, err := l.stageRoom(ctx, d)
	if err != nil {
		return err
	}

	return l.s.cfg.Files.Upload(ctx, &client.Upload{
		Body: d.Body, Size: d.Size, Room: room, Sender: d.Sender, NoInline: l.record.Staged > maxStagedInline,
		Commit: func(content *client.Content) (fs.Ino, error) {
			data := &fs.Commit{Extents: content.Extents, Stripes: content.Stripes, Close: true}
			err := commit(content.Size, func(ctx context.Context, user *userfs.FS, note *fs.PutNote) (string, error) {
				return "", l.putStaged(ctx, f, user.Cred, data, note)
			})
			return data.Ino, err
		},
	})
}

// putStaged creates a staged file, and sets data.Ino.
func (l *Link) putStaged(ctx context.Context, f *File, owner fs.Cred, data *fs.Commit, note *fs.PutNote) error {
	value, err := json.Marshal(label{[]byte(strings.Join(f.Names, "/")), f.Modified, f.receipt()})
	if err != nil {
		return err
	}
	dir, ops, err := l.s.makeStage(ctx, stageName(l.ID, f.Delivery))
	if err != nil {
		return err
	}
	if data.Ino, _, err = l.s.cfg.Files.Meta().Alloc(ctx); err != nil {
		return err
	}

	file := &fs.Create{Parent: dir, Name: f.keyDigest(), Ino: data.Ino, Mode: fs.ModeRegular | 0o600}
	ops = append(ops, file, &fs.SetXattr{Ino: data.Ino, Name: labelXattr, Value: value}, data,
		&fs.SetAttr{Ino: data.Ino, Set: fs.SetUID | fs.SetMode, UID: owner.UID, Mode: file.Mode})
	err = l.s.propose(ctx, append([]fs.Op{note}, ops...))
	if fs.KindOf(err) == fs.KindExists { // another link has just made a directory
		return fs.KindConflict
	}
	return err
}

// makeStage returns the directory of a delivery, and the operations that create what is missing.
func (s *Store) makeStage(ctx context.Context, name string) (dir fs.Ino, ops []fs.Op, err error) {
	names := stagingPath(name)
	w, err := s.walk(ctx, names)
	if err != nil {
		return 0, nil, err
	}

	root := &w.Steps[0].Attr
	dir = w.Steps[len(w.Steps)-1].Attr.Ino
	for _, missing := range names[len(w.Steps)-1:] {
		ino, _, err := s.cfg.Files.Meta().Alloc(ctx)
		if err != nil {
			return 0, nil, err
		}

		// NoDump keeps staged files out of the trash.
		ops = append(ops, &fs.Create{Parent: dir, Name: missing, Ino: ino, Mode: fs.ModeDir | 0o700},
			&fs.SetAttr{Ino: ino, Set: fs.SetUID | fs.SetGID | fs.SetFlags, UID: root.UID, GID: root.GID, Flags: fs.NoDump})
		dir = ino
	}
	return dir, ops, nil
}

// propose commits a Tx of root.
func (s *Store) propose(ctx context.Context, ops []fs.Op) error {
	_, err := s.cfg.Files.Meta().Propose(ctx, &fs.Tx{Time: s.cfg.Clock(), Ops: ops}, fs.Committed)
	return client.MarkUndecided(err)
}

// A stage is the directory of a delivery at one time.
type stage struct {
	parent, ino fs.Ino
	name        string
	files       []fs.Dirent // at most MaxDelivery
	hasMore     bool
}

// readStage returns nil if there is no such delivery.
func (s *Store) readStage(ctx context.Context, name string) (*stage, error) {
	names := stagingPath(name)
	w, err := s.walk(ctx, names)
	if err != nil || len(w.Steps) <= len(names) {
		return nil, err
	}

	st := &stage{parent: w.Steps[len(names)-1].Attr.Ino, ino: w.Steps[len(names)].Attr.Ino, name: name}
	for entry, err := range fs.Entries(ctx, s.cfg.Files.Meta(), st.ino, "") {
		if err != nil {
			return nil, conflictIfChanged(err)
		}
		if len(st.files) == MaxDelivery {
			st.hasMore = true
			break
		}
		st.files = append(st.files, *entry)
	}
	return st, nil
}

// conflictIfChanged is for the error of an operation on a stage that another request may have
// extended, delivered or discarded since it was read.
func conflictIfChanged(err error) error {
	if slices.Contains([]fs.Kind{fs.KindNotFound, fs.KindNoAttr, fs.KindNotEmpty}, fs.KindOf(err)) {
		return fs.KindConflict
	}
	return err
}

// conflictIfStale returns a failure, or KindConflict if the stage has changed since it was read.
func (s *Store) conflictIfStale(ctx context.Context, st *stage, failure error) error {
	if client.IsUndecided(failure) {
		return failure
	}
	now, err := s.readStage(ctx, st.name)
	if err != nil {
		return err
	}

	if now == nil || now.ino != st.ino || len(now.files) != len(st.files) || now.hasMore {
		return fs.KindConflict
	}
	return failure
}

func (st *stage) bytes() (sum int64) {
	for i := range st.files {
		sum += st.files[i].Attr.Size
	}
	return sum
}

// removal returns the operations that remove the files, and the directory if it has no others.
func (st *stage) removal() (ops []fs.Op) {
	for i := range st.files {
		ops = append(ops, &fs.Unlink{Parent: st.ino, Name: st.files[i].Name})
	}
	if !st.hasMore {
		ops = append(ops, &fs.Unlink{Parent: st.parent, Name: st.name, Dir: true})
	}
	return ops
}
