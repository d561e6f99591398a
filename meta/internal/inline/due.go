package inline

import (
	"cmp"
	"context"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
	"github.com/wakefs/wakefs/meta/internal/state"
)

const (
	// page is how many records one Host.Read takes, during which no Tx is applied.
	page = 128
	// scanPages limits the share of the scan in one call of EachDue.
	scanPages = 2048
	// batchRecords limits the time for which one Move occupies the leader.
	batchRecords = 2048
)

// EachDue implements fs.InlineSource for the leader of a term. short says that the metadata's disk
// is short of space.
func (l *Ledger) EachDue(ctx context.Context, term uint64, short bool, move func([]fs.InlineRecord) error) error {
	if err := l.scan(ctx, term); err != nil {
		return err
	}

	keys := l.due(short)
	slices.SortFunc(keys, func(a, b fs.InlineKey) int {
		return cmp.Or(cmp.Compare(a.Ino, b.Ino), cmp.Compare(a.Died, b.Died), cmp.Compare(a.Off, b.Off))
	})
	for len(keys) > 0 {
		batch, rest, err := l.readBatch(keys)
		if err != nil {
			return err
		}
		if len(batch) > 0 {
			if err := move(batch); err != nil {
				return err
			}
		}
		keys = rest
	}
	return nil
}

// scan continues the search for the records that Note has not added.
func (l *Ledger) scan(ctx context.Context, term uint64) error {
	for range scanPages {
		from, ok := l.nextPage(term)
		if !ok || ctx.Err() != nil {
			break
		}
		err := l.host.Read(func(r kv.Reader) error {
			next, err := state.ScanInline(r, from, page, l.found)
			if err != nil {
				return err
			}
			l.mu.Lock()
			defer l.mu.Unlock()
			l.next = next
			l.scanned = next == nil
			return nil
		})
		if err != nil {
			return err
		}
	}
	return ctx.Err()
}

// nextPage returns where the scan continues, unless it has ended or must wait for room.
func (l *Ledger) nextPage(term uint64) (from []byte, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if term != l.term { // another leader may have changed anything
		l.contents = contents{term: term}
	}
	if len(l.records)+page > maxRecords {
		return nil, false
	}
	if l.scanned && l.missed {
		l.scanned = false
		l.missed = false
	}
	return l.next, !l.scanned
}

// found adds a record that the scan has read. One that is known keeps its age.
func (l *Ledger) found(key fs.InlineKey, bytes int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if _, known := l.records[key]; !known {
		l.setLocked(key, bytes)
	}
}

// due returns the records that should leave the metadata now.
func (l *Ledger) due(short bool) (keys []fs.InlineKey) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.records) == 0 { // maps do not shrink
		l.records = nil
		l.files = nil
	}
	all := short || len(l.records) >= crowdRecords || l.bytes >= crowdBytes

	files := map[fs.Ino]bool{}
	for ino, bytes := range l.files {
		if bytes >= fileLimit {
			files[ino] = true
		}
	}
	old := l.now() - maxAge
	for key, e := range l.records {
		if e.written <= old {
			files[key.Ino] = true
		}
	}
	if !all && len(files) == 0 {
		return nil
	}

	for key, e := range l.records {
		fits := e.bytes <= fs.MaxStripe // a client with a huge InlineMax could exceed it
		if fits && (all || files[key.Ino]) {
			keys = append(keys, key)
		}
	}
	return keys
}

// readBatch reads the first records that fit into one batch, and returns the keys of the others.
func (l *Ledger) readBatch(keys []fs.InlineKey) (batch []fs.InlineRecord, rest []fs.InlineKey, err error) {
	size, full := 0, false
	readPage := func(r kv.Reader) error {
		for range min(page, len(keys)) {
			data, err := state.ReadInline(r, keys[0])
			if err != nil {
				return err
			}
			full = len(batch) == batchRecords || len(batch) > 0 && size+len(data) > fs.MaxStripe
			if full {
				return nil
			}
			if data == nil {
				l.drop(keys[0])
			} else {
				batch = append(batch, fs.InlineRecord{InlineKey: keys[0], Data: data})
				size += len(data)
			}
			keys = keys[1:]
		}
		return nil
	}
	for len(keys) > 0 && !full {
		if err := l.host.Read(readPage); err != nil {
			return nil, nil, err
		}
	}
	return batch, keys, nil
}

// drop removes a record that has no inline data.
func (l *Ledger) drop(key fs.InlineKey) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.setLocked(key, 0)
}
