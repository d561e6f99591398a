package metacache

import (
	"context"

	"github.com/wakefs/wakefs/fs"
)

// attrPage is the number of entries whose attributes one request fetches.
const attrPage = 4096

// Names implements fs.Meta. A listing is usually followed by a stat of each entry, so Names
// prefetches the attributes unless there are too many to cache.
func (c *Cache) Names(ctx context.Context, dir fs.Ino, after string, limit int) ([]fs.Dirent, error) {
	if !c.active.Load() || dir.IsPast() {
		return c.Meta.Names(ctx, dir, after, limit)
	}
	if after != "" {
		return c.names(ctx, dir, after, limit)
	}
	c.awaitEarlyListing(ctx, dir)
	list, err := c.names(ctx, dir, "", limit)
	if err == nil {
		c.listAhead(dir)
	}
	return list, err
}

// names returns a page of a listing, from the cache if possible, and caches it.
func (c *Cache) names(ctx context.Context, dir fs.Ino, after string, limit int) ([]fs.Dirent, error) {
	c.mu.Lock()
	req := c.beginLocked()
	var version fs.Version // stays 0 for later pages, which are never a complete listing
	if after == "" {
		version = c.versionLocked(dir, req.sent)
	}
	if l := c.listings[dir]; version != 0 && l.version == version && len(l.names) < limit &&
		c.attrsCachedLocked(&l, req.sent) {
		defer c.mu.Unlock()
		list := make([]fs.Dirent, len(l.names))
		for i, e := range l.names {
			list[i] = fs.Dirent{Name: e.name, Attr: fs.Attr{Ino: e.ino, Mode: e.mode}}
		}
		return list, nil
	}
	many := after != "" && c.inserted+limit > fs.MaxLeased/2
	c.mu.Unlock()
	if many {
		return c.Meta.Names(ctx, dir, after, limit)
	}
	list, full, err := c.fetchPage(ctx, req, dir, after, limit)
	if err != nil {
		return nil, err
	}
	names := make([]listEntry, full)
	c.mu.Lock()
	defer c.mu.Unlock()
	complete := version != 0 && full == len(list) && full < limit && !c.invalidated.since(req.pos, dentry{dir: dir})
	for i := range names {
		a := &list[i].Attr
		complete = c.insertLocked(req, dentry{dir, list[i].Name}, a, nil) && complete
		names[i] = listEntry{list[i].Name, a.Ino, a.Mode & fs.ModeType}
		*a = fs.Attr{Ino: a.Ino, Mode: a.Mode & fs.ModeType}
	}
	if complete {
		c.complete[dir], c.listings[dir] = version, cachedListing{version, names, new(sequences)}
	}
	return list, nil
}

// attrsCachedLocked reports whether nearly all attributes of a listing are still cached. If not,
// listing the directory again is faster than fetching them one by one.
func (c *Cache) attrsCachedLocked(l *cachedListing, now monotime) bool {
	atMost := 1 + len(l.names)/256
	for i := range l.names {
		if a, ok := c.attrs[l.names[i].ino]; ok && now < a.sent+maxAge {
			continue
		}
		atMost--
		if atMost < 0 {
			return false
		}
	}
	return true
}

// fetchPage returns a page of entries, of which the first full have attributes. It fetches
// attributes in steps, because the metadata service rereads a step if much has changed in the
// meantime. While others add to the directory, that is too slow to catch up with them, so the rest
// of the page is fetched without attributes.
func (c *Cache) fetchPage(
	ctx context.Context, req request, dir fs.Ino, after string, limit int,
) (list []fs.Dirent, full int, err error) {
	for quiet := true; quiet; {
		most := min(limit-len(list), attrPage)
		page, err := c.Meta.ReadDir(ctx, dir, after, most)
		if err != nil {
			return nil, 0, err
		}
		list = append(list, page...)
		if len(page) < most || len(list) == limit {
			return list, len(list), nil
		}
		after = page[len(page)-1].Name
		c.mu.Lock()
		quiet = !c.invalidated.since(req.pos, dentry{dir: dir})
		c.mu.Unlock()
	}
	rest, err := c.Meta.Names(ctx, dir, after, limit-len(list))
	return append(list, rest...), len(list), err
}

// ReadDir implements fs.Meta.
func (c *Cache) ReadDir(ctx context.Context, dir fs.Ino, after string, limit int) ([]fs.Dirent, error) {
	c.mu.Lock()
	req := c.beginLocked()
	c.mu.Unlock()
	list, err := c.Meta.ReadDir(ctx, dir, after, limit)
	if err != nil || !c.active.Load() {
		return list, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for i := range list {
		c.insertLocked(req, dentry{dir, list[i].Name}, &list[i].Attr, nil)
	}
	return list, nil
}
