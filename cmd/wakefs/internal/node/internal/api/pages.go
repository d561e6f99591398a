package api

import (
	"encoding/json"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/fs/wire"
)

// pageBytes bounds the JSON of a list in one response, which must fit into a frame.
const pageBytes = wire.MaxFrame / 2

// A page counts the bytes of such a list.
type page struct{ bytes int }

// takes counts an item, and reports whether it fits. The first always does.
func (p *page) takes(item any) bool {
	isFirst := p.bytes == 0
	b, _ := json.Marshal(item) // encoding the response reports the same error
	p.bytes += len(b) + 1
	return isFirst || p.bytes <= pageBytes
}

// firstPage returns the start of a list that fits into one response, and whether it is cut.
func firstPage[T any](list []T) (_ []T, cut bool) {
	var p page
	for i := range list {
		if !p.takes(list[i]) {
			return list[:i], true
		}
	}
	return list, false
}

// pageOfEntries is firstPage for log entries, newest first. It marks where the list is cut.
func pageOfEntries(list []funcapi.Entry) (out []admin.Entry) {
	for _, e := range list {
		out = append(out, admin.Entry{Entry: e})
	}
	out, cut := firstPage(out)
	if cut {
		out[len(out)-1].Gap = true
	}
	return out
}

// queueChunk is how many events are read from the metadata at a time.
const queueChunk = 256

// pageOfEvents returns up to limit events after an ID, as far as they fit into one response. If the
// next does not fit, it also returns the ID after which to continue. describe may leave events out.
func pageOfEvents(
	after fs.InvocationID, limit int,
	read func(after fs.InvocationID, n int) ([]fs.Invocation, error), describe func(*admin.Invocation) (keep bool),
) (list admin.List[admin.Invocation], next fs.InvocationID, err error) {
	var p page
	for limit > 0 {
		n := min(limit, queueChunk)
		chunk, err := read(after, n)
		if err != nil {
			return nil, 0, err
		}

		for _, inv := range invocations(chunk) {
			if describe(&inv) {
				if !p.takes(inv) {
					return list, after, nil
				}
				list = append(list, inv)
			}
			after = inv.ID
		}
		if len(chunk) < n {
			break
		}
		limit -= n
	}
	return list, 0, nil
}
