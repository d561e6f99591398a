package objects

import (
	"context"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/acl"
)

// Clients rename by copying, so a copy passes the barriers of its source; see acl.Confine. Only a
// copy from elsewhere into a public bucket is meant to publish, and is a new file like any other.

// Barriers returns those that count for a copy of src, which from names, in a bucket. ErrChanged
// means that src is gone.
func (s *Store) Barriers(ctx context.Context, src *Object, from *Ref, bucket string) ([]acl.Barrier, error) {
	if from.Bucket != bucket && mayBePublic(bucket) {
		target, err := s.Bucket(ctx, fs.Cred{}, bucket)
		if err != nil || target.Public() != "" {
			return nil, err
		}
	}

	all, err := s.wayThrough(ctx, src.folders)
	if err == nil {
		var own acl.Barrier
		own, err = acl.ReadBarrier(ctx, s.o.Reader, &src.Attr)
		all = append(all, own)
	}
	if fs.KindOf(err) == fs.KindNotFound {
		err = ErrChanged
	}
	return all, err
}

func (s *Store) wayThrough(ctx context.Context, folders []fs.WalkStep) (way []acl.Barrier, err error) {
	for i := 0; i < len(folders) && err == nil; i++ {
		var b acl.Barrier
		b, err = acl.ReadBarrier(ctx, s.o.Writer, &folders[i].Attr)
		way = append(way, b.OnTheWay())
	}
	return way, err
}

// confine changes a Tx that ends with the fs.Publish of a copy at p.
func (s *Store) confine(ctx context.Context, tx *fs.Tx, p *place, ino fs.Ino, from []acl.Barrier) error {
	to, err := s.wayThrough(ctx, p.Steps[1:min(len(p.Steps), len(p.names))])
	if fs.KindOf(err) == fs.KindNotFound {
		return fs.KindConflict
	}
	if err != nil {
		return err
	}
	a, err := s.o.Writer.GetAttr(ctx, ino)
	if err != nil {
		return err
	}
	self, err := acl.ReadBarrier(ctx, s.o.Writer, &a)

	for _, op := range tx.Ops { // what it inherits from a file that it replaces
		if set, ok := op.(*fs.SetXattr); ok && set.Ino == ino && set.Name == acl.Access && err == nil {
			self.List, err = acl.Parse(set.Value)
		}
		if set, ok := op.(*fs.SetAttr); ok && set.Ino == ino && set.Set&fs.SetGID != 0 {
			self.GID = set.GID
			if set.Set&fs.SetUID != 0 {
				self.UID = set.UID
			}
		}
	}
	if err != nil {
		return err
	}

	if p.found() && !hasNewReaders(self, from, to) { // who may write is a matter of the name
		return nil
	}
	if confined := acl.Confine(self, from, to, nil); !confined.Equal(self) {
		set := &fs.SetXattr{Ino: ino, Name: acl.Access, Value: confined.List.Bytes()}
		tx.Ops = slices.Insert(tx.Ops, len(tx.Ops)-1, fs.Op(set))
	}
	return nil
}

func hasNewReaders(b acl.Barrier, from, to []acl.Barrier) bool {
	const read = 4
	b.List = slices.Clone(b.List)
	for i := range b.List {
		if b.List[i].Tag != acl.Mask {
			b.List[i].Perm &= read
		}
	}
	return !acl.Confine(b, from, to, nil).Equal(b)
}

// markOfPart returns the value of copiedXattr. It begins with the permission bits that release
// 0.5.0 withholds if it completes the upload, always and by the umask.
func markOfPart(barriers []acl.Barrier) []byte {
	if len(barriers) == 0 {
		return []byte{0, 0}
	}
	return acl.AppendBarriers([]byte{0o077, 0}, barriers)
}

// barriersOfParts returns the barriers of all sources of an upload.
func (s *Store) barriersOfParts(ctx context.Context, parts []*Part) (all []acl.Barrier, err error) {
	seen := map[string]bool{}
	for _, p := range parts {
		if !p.Attr.HasXattr {
			continue
		}
		mark, err := s.o.Reader.GetXattr(ctx, p.Attr.Ino, copiedXattr)
		if unlessGone(err) != nil { // join notices a part that is gone
			return nil, err
		}
		if len(mark) < 2 || mark[0]|mark[1] == 0 || seen[string(mark)] {
			continue
		}
		seen[string(mark)] = true

		barriers, err := acl.ParseBarriers(mark[2:])
		if err != nil {
			return nil, err
		}
		if len(barriers) == 0 { // release 0.5.0 has copied it
			barriers = []acl.Barrier{acl.Private(p.Attr.UID)}
		}
		all = append(all, barriers...)
	}
	return all, nil
}
