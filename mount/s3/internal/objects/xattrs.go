package objects

import (
	"context"
	"maps"
	"slices"

	"github.com/wakefs/wakefs/fs"
)

// The extended attributes in which S3 keeps what it knows about objects and buckets.
const (
	TypeXattr    = "user.mime_type"
	MetaXattrs   = "user.s3.meta."   // and a name of x-amz-meta
	HeaderXattrs = "user.s3.header." // and a header's name in lower case
	TagsXattr    = "user.s3.tags"    // a query string

	LocationXattr = "user.s3.location"
	CORSXattr     = "trusted.s3.cors" // a CORSConfiguration

	// These two are believed only beside a digest.
	partSizesXattr = "user.s3.parts"     // varints
	partSumsXattr  = "user.s3.checksums" // of the parts, if they fit
)

// objectXattrs are the prefixes of those that S3 sets on an object for a client.
var objectXattrs = []string{TypeXattr, MetaXattrs, HeaderXattrs, TagsXattr, originXattr}

// Xattrs are extended attributes by name.
type Xattrs map[string]string

func xattrsOf(list []fs.Xattr) Xattrs {
	if len(list) == 0 {
		return nil
	}
	x := make(Xattrs, len(list))
	for _, e := range list {
		x[e.Name] = string(e.Value)
	}
	return x
}

// replaceXattrs adds operations to a Tx that turn the old attributes of an inode into the new.
func replaceXattrs(tx *fs.Tx, ino fs.Ino, old, new Xattrs) {
	for _, name := range slices.Sorted(maps.Keys(old)) {
		if _, stays := new[name]; !stays {
			tx.Ops = append(tx.Ops, &fs.SetXattr{Ino: ino, Name: name, Flags: fs.XattrRemove})
		}
	}
	for _, name := range slices.Sorted(maps.Keys(new)) {
		if was, had := old[name]; !had || was != new[name] {
			tx.Ops = append(tx.Ops, &fs.SetXattr{Ino: ino, Name: name, Value: []byte(new[name])})
		}
	}
}

// SetTags replaces an object's tags, or removes them if tags is empty.
func (s *Store) SetTags(ctx context.Context, ref *Ref, tags string) error {
	x := Xattrs{}
	if tags != "" {
		x[TagsXattr] = tags
	}
	_, err := s.editObject(ctx, ref, []string{TagsXattr}, Conditions{}, func(tx *fs.Tx, a *fs.Attr, old Xattrs) {
		replaceXattrs(tx, a.Ino, old, x)
	})
	return err
}

// editObject changes an object's attributes. edit gets those that have the prefixes, and adds the
// operations to the Tx.
func (s *Store) editObject(
	ctx context.Context, ref *Ref, prefixes []string, cond Conditions, edit func(*fs.Tx, *fs.Attr, Xattrs),
) (fs.Result, error) {
	return s.change(ctx, func(from fs.ObjectReader) (*fs.Tx, error) {
		p, err := locate(ctx, from, ref, prefixes, false)
		switch {
		case err != nil:
			return nil, err
		case !p.exists():
			return nil, errNoKey(ref.Key)
		case !p.last().MayRead || !p.last().MayWrite:
			return nil, fs.KindAccess
		}
		tx, err := p.newTx(cond)
		if err != nil {
			return nil, err
		}
		a := &p.last().Attr
		tx.Pre = append(tx.Pre, p.entry(len(p.names)), fs.Pre{Kind: fs.PreVersion, Ino: a.Ino, Version: a.Version})
		edit(tx, a, xattrsOf(p.Xattrs))
		if len(tx.Ops) == 0 {
			return nil, nil
		}
		return tx, nil
	})
}
