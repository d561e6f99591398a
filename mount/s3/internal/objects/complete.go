package objects

import (
	"cmp"
	"context"
	"crypto/md5"
	"encoding/binary"
	"encoding/hex"
	"maps"
	"strings"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/mount/s3/internal/checksum"
	"github.com/wakefs/wakefs/mount/s3/internal/fault"
)

// Completion is a client's request to turn an upload into an object.
type Completion struct {
	Ref
	Conditions
	ID    string
	Parts []ChosenPart // at least one
	// What the client expects of the object, if anything.
	Algorithm checksum.Algorithm
	Checksum  string
	Type      string
	Size      int64 // -1 if unknown
}

// ChosenPart is a part as the client knows it.
type ChosenPart struct {
	Number    int
	ETag      string
	Algorithm checksum.Algorithm
	Checksum  string
}

// Complete joins an upload's parts into the object, without moving data, and returns its digest.
// While the upload has a receipt, the same request gets the same response again.
func (s *Store) Complete(ctx context.Context, c *Completion) (checksum.Digest, error) {
	d, err := s.complete(ctx, c)
	if err == nil {
		return d, nil
	}
	// An earlier or a concurrent request may have done it, and removed the parts.
	u, lookupErr := s.endedUpload(ctx, &c.Ref, c.ID)
	if fault.NoSuchUpload.Matches(lookupErr) {
		return d, err
	}
	if lookupErr != nil { // NoSuchUpload would make the client send the object again
		return d, lookupErr
	}
	if d, ok := checksum.Decode(u.xattrs[resultXattr]); ok && d.MD5 == c.md5() {
		return d, nil
	}
	return d, errNoUpload()
}

// md5 returns the Digest.MD5 of the object that the request asks for.
func (c *Completion) md5() [md5.Size]byte {
	var all []byte
	for _, p := range c.Parts {
		sum, _, _ := strings.Cut(strings.Trim(p.ETag, `"`), "-")
		all, _ = hex.AppendDecode(all, []byte(sum)) // a bad ETag yields another sum
	}
	return md5.Sum(all)
}

func (s *Store) complete(ctx context.Context, c *Completion) (d checksum.Digest, err error) {
	u, err := s.Upload(ctx, &c.Ref, c.ID)
	if err != nil {
		return d, err
	}
	stored, err := s.ListParts(ctx, u, 0, MaxParts)
	if err != nil {
		return d, err
	}
	chosen, err := c.choose(stored, u.SmallParts)
	if err != nil {
		return d, err
	}
	w := &Write{Ref: c.Ref, Conditions: c.Conditions, Xattrs: Xattrs{}}
	maps.Copy(w.Xattrs, u.xattrs)
	if d, err = c.describe(u, chosen, w.Xattrs); err != nil {
		return d, err
	}
	if w.Barriers, err = s.barriersOfParts(ctx, chosen); err != nil {
		return d, err
	}
	p, err := s.checkWrite(ctx, w, 0) // the last Tx checks the quotas
	if err != nil {
		return d, err
	}
	ended, err := s.sharedFolder(ctx, endedDir)
	if err != nil {
		return d, err
	}
	ino, release, err := s.joinParts(ctx, u, p.parent().Attr.Ino, chosen)
	defer release()
	if err != nil {
		return d, err
	}
	_, err = s.change(ctx, func(from fs.ObjectReader) (*fs.Tx, error) {
		if _, err := s.Upload(ctx, &c.Ref, c.ID); err != nil {
			return nil, err
		}
		p, tx, err := s.prepare(ctx, from, w, 0)
		if err != nil {
			return nil, err
		}
		if p.Room != fs.MaxSize { // a quota on the root must not count both the parts and the object
			for i := range stored {
				tx.Ops = append(tx.Ops, &fs.Unlink{Parent: u.Attr.Ino, Name: partName(stored[i].Number)})
			}
		}
		u.end(tx, ended.Ino)
		replaceXattrs(tx, u.Attr.Ino, nil, Xattrs{resultXattr: d.Encode()})
		return tx, s.publish(ctx, tx, p, w, newFile{ino: ino, size: sizeOf(chosen), digest: d.Encode()})
	})
	if err == nil {
		s.tidy(s.removeParts(ctx, u))
	}
	return d, err
}

func sizeOf(parts []*Part) (size int64) {
	for _, p := range parts {
		size += p.Size
	}
	return size
}

// joinParts is join for the parts of an upload.
func (s *Store) joinParts(ctx context.Context, u *Upload, dir fs.Ino, parts []*Part) (fs.Ino, func(), error) {
	pieces := make([]piece, len(parts))
	for i, p := range parts {
		// Only a copied part has attributes, or, from release 0.3.0, lacks a digest.
		copied := p.Attr.HasXattr || p.Attr.Digest == ""
		pieces[i] = piece{attr: &p.Attr, len: p.Size, fragmented: copied, dir: u.Attr.Ino, name: partName(p.Number)}
	}
	ino, release, err := s.join(ctx, u.ref.Cred, dir, pieces)
	if err == ErrChanged {
		err = fault.InvalidPart.New("a part was uploaded again while the upload was being completed")
	}
	return ino, release, err
}

// choose returns the stored parts that the request names.
func (c *Completion) choose(stored []Part, smallParts bool) (chosen []*Part, err error) {
	byNumber := make(map[int]*Part, len(stored))
	for i := range stored {
		byNumber[stored[i].Number] = &stored[i]
	}
	for i, want := range c.Parts {
		if i > 0 && want.Number <= c.Parts[i-1].Number {
			return nil, fault.InvalidPartOrder.New("the parts must be listed in ascending order, each once")
		}
	}
	for i, want := range c.Parts {
		p := byNumber[want.Number]
		switch {
		case p == nil || strings.Trim(want.ETag, `"`) != strings.Trim(p.ETag(), `"`):
			return nil, fault.InvalidPart.New("there is no part %d with the ETag %s", want.Number, want.ETag)
		case want.Algorithm != checksum.None && (want.Algorithm != p.Algorithm || want.Checksum != p.Checksum()):
			return nil, fault.InvalidPart.New("part %d does not have the %v %s", want.Number, want.Algorithm,
				want.Checksum)
		case p.Size < minPartSize && i < len(c.Parts)-1 && !smallParts:
			return nil, fault.EntityTooSmall.New("part %d has %d bytes, but all parts except the last need 5 MiB",
				p.Number, p.Size)
		}
		chosen = append(chosen, p)
	}
	// A client that resumes the upload, and takes a small part for one of 5 MiB, would lose data.
	if smallParts && c.Size < 0 {
		return nil, fault.InvalidRequest.New("an upload with small parts is completed with x-amz-mp-object-size")
	}
	if size := sizeOf(chosen); c.Size >= 0 && c.Size != size {
		return nil, fault.InvalidRequest.New("the parts have %d bytes, not the %d of x-amz-mp-object-size", size, c.Size)
	}
	return chosen, nil
}

// describe returns the object's digest, and adds the description of its parts to x.
func (c *Completion) describe(u *Upload, chosen []*Part, x Xattrs) (d checksum.Digest, err error) {
	a, composite := cmp.Or(u.Algorithm, c.Algorithm), u.Composite
	if u.Algorithm == checksum.None {
		composite = a.Composite(c.Type)
	}
	parts := make([]checksum.Part, len(chosen))
	var sizes, sums []byte
	for i, p := range chosen {
		if a != checksum.None && p.Algorithm != a {
			return d, fault.InvalidRequest.New("part %d was uploaded without a %v", p.Number, a)
		}
		parts[i] = checksum.Part{Digest: p.Digest, Size: p.Size}
		sizes, sums = binary.AppendUvarint(sizes, uint64(p.Size)), append(sums, p.Sum...)
	}
	d = checksum.Join(parts, a, composite)
	sum, _, _ := strings.Cut(d.Checksum(), "-") // clients may leave out the number of parts
	sumMatches := c.Checksum == sum || c.Checksum == d.Checksum()
	matches := c.Algorithm == a && sumMatches
	wrongChecksum := c.Algorithm != checksum.None && !matches
	wrongType := a != checksum.None && c.Type != "" && c.Type != d.Type()
	if wrongChecksum || wrongType {
		return d, fault.BadDigest.New("the object's checksum is the %s %v %s, which is not what the request says",
			d.Type(), a, d.Checksum())
	}
	x[partSizesXattr] = string(sizes)
	if a != checksum.None && len(sums) <= fs.MaxXattr {
		x[partSumsXattr] = string(sums)
	}
	return d, nil
}
