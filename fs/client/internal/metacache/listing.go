package metacache

import (
	"context"

	"github.com/wakefs/wakefs/fs"
)

// attrPage is the number of entries whose attributes one request fetches.
const attrPage = 4096

// Names implements fs.Meta. Who lists a directory mostly looks at what is in it next: its attributes come along, unless they are very many.
func (k *Cache) Names(ctx context.Context, dir fs.Ino, after string, limit int) ([]fs.Dirent, error) {
	if !k.on.Load() {
		return k.Meta.Names(ctx, dir, after, limit)
	}
	k.mu.Lock()
	q := k.askLocked()
	var version fs.Version // 0: what is behind a name is not the whole
	if after == "" {
		version = k.versionLocked(dir, q.asked)
	}
	if l := k.lists[dir]; version != 0 && l.version == version && len(l.names) < limit && k.knownLocked(&l, q.asked) {
		defer k.mu.Unlock()
		list := make([]fs.Dirent, len(l.names))
		for i, e := range l.names {
			list[i] = fs.Dirent{Name: e.name, Attr: fs.Attr{Ino: e.ino, Mode: e.mode}}
		}
		return list, nil
	}
	many := after != "" && k.answers+limit > fs.MostKept/2
	k.mu.Unlock()
	if many {
		return k.Meta.Names(ctx, dir, after, limit)
	}
	list, full, err := k.listing(ctx, q, dir, after, limit)
	if err != nil {
		return nil, err
	}
	names := make([]keptEntry, full)
	k.mu.Lock()
	defer k.mu.Unlock()
	whole := version != 0 && full == len(list) && full < limit && !k.gone.since(q.gone, nameIn{dir: dir})
	for i := range names {
		a := &list[i].Attr
		whole = k.keepLocked(q, nameIn{dir, list[i].Name}, a, nil) && whole
		names[i] = keptEntry{list[i].Name, a.Ino, a.Mode & fs.ModeType}
		*a = fs.Attr{Ino: a.Ino, Mode: a.Mode & fs.ModeType}
	}
	if whole {
		k.whole[dir], k.lists[dir] = version, keptList{version, names}
	}
	return list, nil
}

// knownLocked tells whether the attributes of what was listed are kept still, but for a few. Else it is quicker to list it again than to ask for each.
func (k *Cache) knownLocked(l *keptList, now moment) bool {
	few := 1 + len(l.names)/256
	for i := range l.names {
		if a, ok := k.attrs[l.names[i].ino]; ok && now < a.asked+keepLong {
			continue
		}
		if few--; few < 0 {
			return false
		}
	}
	return true
}

// listing returns a page of names of which the first, full of them, have attributes. Those are read in steps: the metadata reads each anew if much has changed
// meanwhile. While others fill the directory that takes so long that they would stay ahead, so then the rest comes without.
func (k *Cache) listing(ctx context.Context, q question, dir fs.Ino, after string, limit int) (list []fs.Dirent, full int, err error) {
	for quiet := true; quiet; {
		most := min(limit-len(list), attrPage)
		page, err := k.Meta.ReadDir(ctx, dir, after, most)
		if err != nil {
			return nil, 0, err
		}
		if list = append(list, page...); len(page) < most || len(list) == limit {
			return list, len(list), nil
		}
		after = page[len(page)-1].Name
		k.mu.Lock()
		quiet = !k.gone.since(q.gone, nameIn{dir: dir})
		k.mu.Unlock()
	}
	rest, err := k.Meta.Names(ctx, dir, after, limit-len(list))
	return append(list, rest...), len(list), err
}

// ReadDir implements fs.Meta.
func (k *Cache) ReadDir(ctx context.Context, dir fs.Ino, after string, limit int) ([]fs.Dirent, error) {
	k.mu.Lock()
	q := k.askLocked()
	k.mu.Unlock()
	list, err := k.Meta.ReadDir(ctx, dir, after, limit)
	if err != nil || !k.on.Load() {
		return list, err
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	for i := range list {
		k.keepLocked(q, nameIn{dir, list[i].Name}, &list[i].Attr, nil)
	}
	return list, nil
}
