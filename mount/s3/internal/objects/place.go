package objects

import (
	"context"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/mount/s3/internal/checksum"
	"github.com/wakefs/wakefs/mount/s3/internal/fault"
)

// Ref names an object, or with an empty Key a bucket, and who asks for it.
type Ref struct {
	Cred   fs.Cred
	Bucket string
	Key    string
}

// BucketRule tells people what ValidBucket checks.
const BucketRule = "a bucket's name is 3 to 63 lower-case letters, digits, dots and hyphens, as in a host name"

// ValidBucket reports whether a name can be that of a bucket.
func ValidBucket(name string) bool {
	if len(name) < 3 || len(name) > 63 || strings.Trim(name, "abcdefghijklmnopqrstuvwxyz0123456789.-") != "" ||
		strings.Count(name, ".") == 3 && strings.Trim(name, "0123456789.") == "" {
		return false
	}
	for label := range strings.SplitSeq(name, ".") {
		if label == "" || strings.Trim(label, "-") != label {
			return false
		}
	}
	return true
}

// CheckKey returns an error that names the rule if a key cannot be a path.
func CheckKey(key string) error {
	if len(key) > fs.MaxKey {
		return fault.KeyTooLong.New("a key can have at most %d bytes", fs.MaxKey)
	}
	if !utf8.ValidString(key) || strings.IndexByte(key, 0) >= 0 {
		return fault.InvalidArgument.New("a key must be UTF-8, without NUL")
	}
	for name := range strings.SplitSeq(strings.TrimSuffix(key, "/"), "/") {
		switch {
		case name == "":
			return fault.InvalidArgument.New("a key is a path, so it cannot be empty, begin with / or contain //")
		case name == "." || name == "..":
			return fault.InvalidArgument.New("a key is a path, so it cannot have . or .. as a name")
		case len(name) > fs.MaxName:
			return fault.KeyTooLong.New("a key is a path, so each name between slashes can have at most %d bytes",
				fs.MaxName)
		}
	}
	return nil
}

// place is what a walk has found at and above a key.
type place struct {
	*Ref
	fs.Walk
	names  []string // the bucket, and then those of the key
	folder bool     // the key ends in a slash
	badKey error    // why the key cannot be a path; only the bucket was looked for then
}

// locate walks to an object. It fails unless the bucket exists and the way may be searched.
func locate(ctx context.Context, from fs.ObjectReader, ref *Ref, xattrs []string, extents bool) (*place, error) {
	p := &place{Ref: ref, names: []string{ref.Bucket}, folder: strings.HasSuffix(ref.Key, "/")}
	if !ValidBucket(ref.Bucket) {
		return nil, errNoBucket(ref.Bucket)
	}
	if ref.Key != "" {
		p.badKey = CheckKey(ref.Key)
		if p.badKey == nil {
			p.names = slices.AppendSeq(p.names, strings.SplitSeq(strings.TrimSuffix(ref.Key, "/"), "/"))
		}
	}
	var err error
	p.Walk, err = walk(ctx, from, &fs.WalkRequest{Cred: ref.Cred, Names: p.names, Xattrs: xattrs, Extents: extents})
	if err != nil {
		return nil, err
	}
	if last := p.last(); !p.found() && last.Attr.IsDir() && !last.MaySearch {
		return nil, fs.KindAccess
	}
	if len(p.Steps) < 2 || !p.Steps[1].Attr.IsDir() {
		return nil, errNoBucket(ref.Bucket)
	}
	return p, nil
}

func errNoBucket(name string) error {
	return fault.NoSuchBucket.New("the bucket %q does not exist", name)
}
func errNoKey(key string) error { return fault.NoSuchKey.New("the key %q does not exist", key) }

// last returns the last inode that exists on the way.
func (p *place) last() *fs.WalkStep { return &p.Steps[len(p.Steps)-1] }

// found reports whether the whole path exists, as whatever.
func (p *place) found() bool { return len(p.Steps) > len(p.names) }

// exists reports whether the key is an object.
func (p *place) exists() bool {
	last := p.last()
	if !p.found() || p.badKey != nil {
		return false
	}
	if p.folder {
		return last.Attr.IsDir() && (!last.Attr.Implied || last.Empty)
	}
	return last.Attr.IsRegular()
}

// parent returns the last folder that exists above the key.
func (p *place) parent() *fs.WalkStep { return &p.Steps[min(len(p.Steps), len(p.names))-1] }

// name returns the last name of the path.
func (p *place) name() string { return p.names[len(p.names)-1] }

// newTx returns a Tx that fails unless the folders above the key are still the same, and the
// conditions still hold.
func (p *place) newTx(cond Conditions) (*fs.Tx, error) {
	tx := &fs.Tx{Cred: p.Cred, Check: true}
	for i := 1; i < min(len(p.Steps), len(p.names)); i++ {
		tx.Pre = append(tx.Pre, p.entry(i))
	}
	if cond == (Conditions{}) {
		return tx, nil
	}
	if !p.exists() {
		if cond.IfMatch != "" {
			return nil, errNoKey(p.Key)
		}
		if len(p.Steps) == len(p.names) { // else creating the missing folder fails if it has appeared
			tx.Pre = append(tx.Pre, fs.Pre{Kind: fs.PreEntry, Ino: p.parent().Attr.Ino, Name: p.name()})
		} else if p.found() {
			tx.Pre = append(tx.Pre, fs.Pre{Kind: fs.PreVersion, Ino: p.last().Attr.Ino, Version: p.last().Attr.Version})
		}
		return tx, nil
	}
	a := &p.last().Attr
	d := checksum.Of(a)
	if cond.IfMatch != "" && !MatchETag(cond.IfMatch, d.ETag()) || MatchETag(cond.IfNoneMatch, d.ETag()) {
		return nil, fault.PreconditionFailed.New("the object does not meet If-Match or If-None-Match")
	}
	tx.Pre = append(tx.Pre, p.entry(len(p.names)), fs.Pre{Kind: fs.PreData, Ino: a.Ino, Version: a.DataVersion})
	return tx, nil
}

// entry returns the precondition that step i still has its name.
func (p *place) entry(i int) fs.Pre {
	return fs.Pre{Kind: fs.PreEntry, Ino: p.Steps[i-1].Attr.Ino, Name: p.names[i-1], Child: p.Steps[i].Attr.Ino}
}

// Conditions are the headers of those names, which a change depends on.
type Conditions struct{ IfMatch, IfNoneMatch string }

// MatchETag reports whether a list of ETags has this one, with or without quotes, or is "*".
func MatchETag(list, etag string) bool {
	for item := range strings.SplitSeq(list, ",") {
		item = strings.Trim(strings.TrimPrefix(strings.TrimSpace(item), "W/"), `"`)
		if item == "*" || item == strings.Trim(etag, `"`) {
			return true
		}
	}
	return false
}
