package objects

import (
	"context"
	"strings"
	"unicode/utf8"

	"github.com/wakefs/wakefs/fs"
)

// Query selects a page of a bucket's keys.
type Query struct {
	Prefix    string
	Delimiter string // keys that have it behind the prefix are rolled up
	After     string
	Max       int // of objects and prefixes together
}

// Listing is a page of keys, in order.
type Listing struct {
	Objects   []fs.Dirent // named by their keys
	Prefixes  []string
	Truncated bool
	Last      string // the greatest key or prefix
}

// rollUpBatch is how many keys are fetched at a time if most may vanish in a prefix.
const rollUpBatch = 64

// List returns a page of keys. Its cost does not depend on how many others there are.
func (s *Store) List(ctx context.Context, cred fs.Cred, bucket string, q Query) (Listing, error) {
	ctx, cancel := context.WithTimeout(ctx, metaTimeout)
	defer cancel()
	base := q.Prefix[:strings.LastIndexByte(q.Prefix, '/')+1] // the key of the folder to start in
	p, err := locate(ctx, s.o.Reader, &Ref{cred, bucket, base}, nil, false)
	if err != nil {
		return Listing{}, err
	}
	dir := p.last()
	if !p.found() || p.badKey != nil || !dir.Attr.IsDir() {
		return Listing{}, nil
	}
	if !dir.MayRead || !dir.MaySearch {
		return Listing{}, fs.KindAccess
	}
	after, inside := strings.CutPrefix(q.After, base)
	if q.Max == 0 || !inside && q.After > base {
		return Listing{}, nil
	} else if !inside {
		after = ""
	}
	l := lister{Query: q}
	if base != "" && base == q.Prefix && !inside && p.exists() {
		l.add(base, &dir.Attr)
	}
	req := fs.KeysRequest{Cred: cred, Dir: dir.Attr.Ino, Prefix: q.Prefix[len(base):], After: after,
		Shallow: q.Delimiter == "/"}
	for {
		req.Limit = q.Max - l.count() + 1
		if q.Delimiter != "" && !req.Shallow {
			req.Limit = min(req.Limit, rollUpBatch)
		}
		keys, err := s.o.Reader.Keys(ctx, &req)
		if fs.KindOf(err) == fs.KindNotFound { // the folder has been removed
			return l.Listing, nil
		} else if err != nil {
			return Listing{}, err
		}
		if l.Objects == nil {
			l.Objects = make([]fs.Dirent, 0, len(keys.List))
		}
		for i := 0; i < len(keys.List) && !l.Truncated; i++ {
			l.add(base+keys.List[i].Name, &keys.List[i].Attr)
		}
		req.After = keys.Next
		if l.Truncated || keys.Next == "" {
			return l.Listing, nil
		}
		if l.rolled != "" && strings.HasPrefix(base+keys.Next, l.rolled) {
			req.After = max(keys.Next, l.rolled[len(base):]+"\xff") // no key has that byte
		}
	}
}

// lister collects a page.
type lister struct {
	Query
	Listing
	rolled string // the last common prefix, even if it belongs to an earlier page
}

func (l *lister) count() int { return len(l.Objects) + len(l.Prefixes) }

// add takes the next key.
func (l *lister) add(key string, a *fs.Attr) {
	if len(key) > fs.MaxKey || !utf8.ValidString(key) {
		return
	}
	i := -1
	if l.Delimiter != "" {
		i = strings.Index(key[len(l.Prefix):], l.Delimiter)
	}
	if i >= 0 {
		key = key[:len(l.Prefix)+i+len(l.Delimiter)]
		l.rolled = key
		if key <= l.After || key == l.Last {
			return
		}
	}
	switch {
	case l.count() == l.Max:
		l.Truncated = true
	case i >= 0:
		l.Prefixes, l.Last = append(l.Prefixes, key), key
	default:
		l.Objects, l.Last = append(l.Objects, fs.Dirent{Name: key, Attr: *a}), key
	}
}
