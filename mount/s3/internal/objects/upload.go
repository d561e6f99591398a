package objects

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/mount/s3/internal/checksum"
	"github.com/wakefs/wakefs/mount/s3/internal/fault"
)

// A multipart upload is a folder, so it outlives restarts and works on every node:
//
//	fs.UploadDir/BUCKET/ID/00001    a part; BUCKET is the bucket's inode number
//	fs.UploadDir/ended/ID           an upload that was completed or aborted
//	fs.UploadDir/receipts/ID        a completed one, after an hour; see receipts.go
//
// The folder belongs to the upload's user, and has the object's attributes and uploadXattr. Its
// move to ended is what ends an upload. Only the owner of the root may enter fs.UploadDir, but a Tx
// checks just the folders that it changes, so those below it are open to all like /tmp.
const (
	endedDir    = "ended"
	receiptsDir = "receipts"
	uploadXattr = "user.s3.upload" // Settings, as JSON
	resultXattr = "user.s3.result" // the digest of a completed upload
	// marks a part that may have any number of extents; empty, or from markOfPart
	copiedXattr = "user.s3.copied"

	MaxParts    = 10000
	minPartSize = 5 << 20 // of all but the last
	maxUploads  = 10000   // open in one bucket
)

var uploadRoot = fs.UploadDir[1:]

func inodeName(ino fs.Ino) string { return strconv.FormatUint(uint64(ino), 10) }

// Settings are what the start of an upload fixes.
type Settings struct {
	Bucket    fs.Ino
	Key       string
	Algorithm checksum.Algorithm
	Composite bool
	// SmallParts lifts minPartSize, for a client whose link never carries that much at once.
	SmallParts bool `json:",omitempty"`
}

// Upload is a multipart upload.
type Upload struct {
	Settings
	ID   string
	Attr fs.Attr // of its folder

	ref    *Ref
	parent fs.Ino
	xattrs Xattrs
}

func errNoUpload() error {
	return fault.NoSuchUpload.New("the upload does not exist; it may have been completed or aborted")
}

// walkUploads walks below fs.UploadDir as root. It does not trust a folder of that name that
// another user has made.
func walkUploads(ctx context.Context, from fs.ObjectReader, names ...string) (fs.Walk, error) {
	w, err := walk(ctx, from, &fs.WalkRequest{Names: append([]string{uploadRoot}, names...), Xattrs: []string{"user."}})
	if err == nil && len(w.Steps) > 1 {
		if a := &w.Steps[1].Attr; !a.IsDir() || a.UID != 0 && a.UID != w.Steps[0].Attr.UID {
			err = fs.Errorf("upload", fs.KindInvalid, fs.UploadDir, "it is not a folder of the owner of /; remove it")
		}
	}
	return w, err
}

// sharedFolder returns the folder with a name in fs.UploadDir, and creates both if necessary.
func (s *Store) sharedFolder(ctx context.Context, name string) (dir fs.Attr, err error) {
	res, err := s.change(ctx, func(from fs.ObjectReader) (*fs.Tx, error) {
		w, err := walkUploads(ctx, from, name)
		if err != nil {
			return nil, err
		}
		dir = w.Steps[len(w.Steps)-1].Attr
		if len(w.Steps) == 3 {
			return nil, nil
		}
		tx, top := &fs.Tx{Cred: fs.Cred{UID: w.Steps[0].Attr.UID, GID: w.Steps[0].Attr.GID}}, dir.Ino
		if len(w.Steps) == 1 {
			if top, err = s.create(ctx, tx, fs.Create{Parent: fs.RootIno, Name: uploadRoot,
				Mode: fs.ModeDir | 0o700}); err != nil {
				return nil, err
			}
			// no part goes to the trash
			tx.Ops = append(tx.Ops, &fs.SetAttr{Ino: top, Set: fs.SetFlags, Flags: fs.NoDump})
		}
		const mode = fs.ModeDir | fs.ModeSticky | 0o777
		ino, err := s.create(ctx, tx, fs.Create{Parent: top, Name: name, Mode: mode})
		// whatever ACL it has inherited
		tx.Ops = append(tx.Ops, &fs.SetAttr{Ino: ino, Set: fs.SetMode, Mode: mode})
		return tx, err
	})
	if len(res.Ops) > 0 {
		dir = res.Ops[len(res.Ops)-1].Attr
	}
	return dir, err
}

// idPrefix returns how the ID of an upload begins, given the time of its start in ns.
func idPrefix(started int64) string { return fmt.Sprintf("%016x", started) }

// StartUpload begins a multipart upload and returns its ID. Later IDs sort behind earlier ones. The
// bucket and the key are those of w.
func (s *Store) StartUpload(ctx context.Context, w *Write, chosen Settings) (string, error) {
	p, err := s.checkWrite(ctx, w, 0)
	if err != nil {
		return "", err
	}
	if p.folder {
		return "", errFolderData
	}
	bucket := p.Steps[1].Attr.Ino
	chosen.Bucket = bucket
	chosen.Key = w.Key
	settings, err := json.Marshal(chosen)
	if err != nil {
		return "", err
	}
	id := idPrefix(s.o.Clock()) + rand.Text()
	_, err = s.change(ctx, func(fs.ObjectReader) (*fs.Tx, error) {
		parent, err := s.sharedFolder(ctx, inodeName(bucket))
		if err != nil {
			return nil, err
		}
		if parent.Nlink-2 >= maxUploads {
			return nil, fault.TooManyUploads.New("the bucket has %d unfinished uploads; complete or abort some", maxUploads)
		}
		tx := &fs.Tx{Cred: w.Cred}
		ino, err := s.create(ctx, tx, fs.Create{Parent: parent.Ino, Name: id, Mode: fs.ModeDir | 0o700})
		replaceXattrs(tx, ino, nil, w.Xattrs)
		replaceXattrs(tx, ino, nil, Xattrs{uploadXattr: string(settings)})
		return tx, err
	})
	return id, err
}

// Upload returns an open upload for an object. Only its user and root may use it.
func (s *Store) Upload(ctx context.Context, ref *Ref, id string) (*Upload, error) {
	return s.findUpload(ctx, ref, id, "")
}

// findUpload looks in a folder of fs.UploadDir, by default in that of the bucket's open uploads.
func (s *Store) findUpload(ctx context.Context, ref *Ref, id, folder string) (*Upload, error) {
	b, err := s.Bucket(ctx, ref.Cred, ref.Bucket)
	if err != nil {
		return nil, err
	}
	folder = cmp.Or(folder, inodeName(b.Attr.Ino))
	w, err := walkUploads(ctx, s.o.Reader, folder, id)
	if err != nil {
		return nil, err
	}
	if len(w.Steps) < 4 {
		return nil, errNoUpload()
	}
	u := &Upload{ID: id, Attr: w.Steps[3].Attr, ref: ref, parent: w.Steps[2].Attr.Ino, xattrs: xattrsOf(w.Xattrs)}
	if json.Unmarshal([]byte(u.xattrs[uploadXattr]), &u.Settings) != nil || u.Key != ref.Key || u.Bucket != b.Attr.Ino {
		return nil, errNoUpload()
	}
	delete(u.xattrs, uploadXattr)
	if !u.belongsTo(&ref.Cred) {
		return nil, fault.AccessDenied.New("the upload belongs to another user")
	}
	return u, nil
}

func (u *Upload) belongsTo(cred *fs.Cred) bool { return cred.UID == 0 || cred.UID == u.Attr.UID }

// stillOpen returns the precondition that the upload has not ended.
func (u *Upload) stillOpen() fs.Pre {
	return fs.Pre{Kind: fs.PreEntry, Ino: u.parent, Name: u.ID, Child: u.Attr.Ino}
}

// Uploads returns the open uploads in a bucket that cred may use, by key and then by age.
func (s *Store) Uploads(ctx context.Context, cred fs.Cred, bucket string) ([]Upload, error) {
	b, err := s.Bucket(ctx, cred, bucket)
	if err != nil {
		return nil, err
	}
	var list []Upload
	err = s.eachUpload(ctx, inodeName(b.Attr.Ino), func(u *Upload) error {
		if !u.belongsTo(&cred) {
			return nil
		}
		settings, err := s.o.Reader.GetXattr(ctx, u.Attr.Ino, uploadXattr)
		if err == nil && json.Unmarshal(settings, &u.Settings) == nil {
			list = append(list, *u)
		}
		return unlessGone(err)
	})
	slices.SortFunc(list, func(a, b Upload) int {
		return cmp.Or(strings.Compare(a.Key, b.Key),
			strings.Compare(a.ID, b.ID))
	})
	return list, err
}

// eachUpload calls fn for the uploads in a folder of fs.UploadDir, without their Settings.
func (s *Store) eachUpload(ctx context.Context, folder string, fn func(*Upload) error) error {
	w, err := walkUploads(ctx, s.o.Reader, folder)
	if err != nil || len(w.Steps) < 3 {
		return err
	}
	parent := w.Steps[2].Attr.Ino
	return unlessGone(s.eachEntry(ctx, parent, "", func(e *fs.Dirent) (bool, error) {
		return true, fn(&Upload{ID: e.Name, Attr: e.Attr, parent: parent})
	}))
}

// unlessGone drops the error of finding that another request has removed something.
func unlessGone(err error) error {
	if kind := fs.KindOf(err); kind == fs.KindNotFound || kind == fs.KindNoAttr {
		return nil
	}
	return err
}
