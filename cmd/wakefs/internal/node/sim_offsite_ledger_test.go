//go:build sim

package node

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"
)

// A ledger records when the users' changes began and were acknowledged, so it knows what the file
// system may have held at any moment. An item is a path, a line of a log or a block of the volume.
type ledger struct {
	mu    sync.Mutex
	items map[string][]*revision // in the order in which they began
}

// A revision is one change of an item.
type revision struct {
	value string
	// gradual says that any start of the value may show until the change is acknowledged.
	gradual bool
	// during ends with the acknowledgment. Without one, the change may take effect at any time.
	during period
}

// noValue is the value of an item that does not exist.
const noValue = "(absent)"

// A period includes both of its ends.
type period struct{ from, to time.Time }

var endOfTime = time.Date(9999, 12, 31, 23, 59, 59, 0, time.UTC)

func (p period) isEmpty() bool { return p.to.Before(p.from) }

func (p period) within(q period) period {
	if q.from.After(p.from) {
		p.from = q.from
	}
	if q.to.Before(p.to) {
		p.to = q.to
	}
	return p
}

func (p period) String() string {
	const layout = "15:04:05.0000"
	return p.from.UTC().Format(layout) + " to " + p.to.UTC().Format(layout)
}

func lineItem(line string) string { return "line " + line }
func blockItem(i int) string      { return fmt.Sprint("block ", i) }

// begin records that some items are about to get a value.
func (l *ledger) begin(value string, items ...string) *revision {
	r := &revision{value: value, during: period{time.Now(), endOfTime}}
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, item := range items {
		if l.items[item] == nil {
			l.items[item] = []*revision{{value: noValue}}
		}
		l.items[item] = append(l.items[item], r)
	}
	return r
}

// beginFile records that a file is about to be written from its start.
func (l *ledger) beginFile(name string, data []byte) *revision {
	r := l.begin(string(data), name)
	r.gradual = true
	return r
}

// beginBlocks records that ranges of the volume are about to be filled with a number.
func (l *ledger) beginBlocks(number uint32, size int, offsets ...int) *revision {
	var items []string
	for _, off := range offsets {
		for i := range size / blockLen {
			items = append(items, blockItem(off/blockLen+i))
		}
	}
	return l.begin(fmt.Sprint(number), items...)
}

// ack records that the change is acknowledged.
func (r *revision) ack() { r.during.to = time.Now() }

// when returns the periods in which an item may have had a value. The users must have stopped.
func (l *ledger) when(item, value string) (periods []period) {
	revisions := l.items[item]
	for i, r := range revisions {
		if r.value != value {
			if r.gradual && strings.HasPrefix(r.value, value) {
				periods = append(periods, r.during)
			}
			continue
		}
		lasts := period{r.during.from, endOfTime}
		for _, next := range revisions[i+1:] {
			if next != r && !next.during.from.Before(r.during.to) {
				lasts = lasts.within(period{to: next.during.to})
			}
		}
		periods = append(periods, lasts)
	}
	return periods
}

// itemsWith returns the items that have a prefix, in order. The users must have stopped.
func (l *ledger) itemsWith(prefix string) (items []string) {
	for item := range l.items {
		if strings.HasPrefix(item, prefix) {
			items = append(items, item)
		}
	}
	slices.Sort(items)
	return items
}
