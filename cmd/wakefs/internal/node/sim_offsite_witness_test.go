//go:build sim

package node

import (
	"bytes"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/wakefs/wakefs/fs/node/admin"
)

const pointFolder = "points/"

// A witness watches what arrives in the bucket, without using the key.
type witness struct {
	s       *simulation
	secrets [][]byte // no object may contain one

	mu      sync.Mutex
	seconds map[clockReading]time.Time // when each was first seen
	stored  map[string]bool            // all packs and points that there have been
	points  map[string]seenPoint
	counts  map[string]int // what the seed has exercised
}

type clockReading struct {
	dir  string // identifies the process
	unix int64  // seconds
}

type seenPoint struct {
	object []byte
	taken  period // has the moment that the point must show
}

// telltale is the start of some files. Compression alone would leave it as it is.
var telltale = noiseOf("telltale", 16)

func newWitness(s *simulation, r admin.Recovery) *witness {
	w := &witness{
		s: s, secrets: [][]byte{telltale, r.Key}, seconds: make(map[clockReading]time.Time),
		stored: make(map[string]bool), points: make(map[string]seenPoint), counts: make(map[string]int),
	}
	for _, text := range []string{r.Secret, "register", "archived", "package main", "MANIFEST"} {
		w.secrets = append(w.secrets, []byte(text))
	}
	return w
}

var opaqueName = regexp.MustCompile(`^(format|owner|refused|packs/[0-9a-f]{16}|points/[0-9_.-]+Z)$`)

// checkOpaque verifies that an object shows no name, content or key.
func (w *witness) checkOpaque(name string, data []byte) {
	if !opaqueName.MatchString(name) {
		w.s.fatalf("the bucket gets an object named %q", name)
	}
	for _, secret := range w.secrets {
		if bytes.Contains(data, secret) {
			w.s.fatalf("the object %s shows %q", name, secret)
		}
	}
}

// readClock records what a process's clock shows. That gives the true time for a point's name.
func (w *witness) readClock(p *process, shown time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if r := (clockReading{p.dir, shown.Unix()}); w.seconds[r].IsZero() {
		w.seconds[r] = time.Now()
	}
}

// changed records that a process's Put takes effect, or its Delete if data is nil.
func (w *witness) changed(p *process, name string, data []byte) {
	folder, point, inFolder := strings.Cut(name, "/")
	if !inFolder {
		return
	}
	if !slices.Contains(w.s.running(), p) || !p.node.meta.Leads() {
		w.count("changes by former leaders", 1)
	}
	if data == nil {
		w.count(folder+" deleted", 1)
		return
	}
	w.count(folder+" stored", 1)
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.stored[name] {
		w.s.fatalf("the name %s is used twice", name)
	}
	w.stored[name] = true
	if strings.HasPrefix(name, pointFolder) {
		w.s.logf("%s has stored point %s", p.addr, point)
		w.points[point] = seenPoint{slices.Clone(data), period{w.trueTimeLocked(p, point), time.Now()}}
	}
}

func (w *witness) trueTimeLocked(p *process, point string) time.Time {
	_, text, _ := strings.Cut(point, "_")
	shown, err := time.Parse("2006-01-02_15.04.05Z", text)
	w.s.must("the name of a point", err)
	at, seen := w.seconds[clockReading{p.dir, shown.Unix()}]
	if !seen {
		w.s.fatalf("the clock of %s has never shown the time of point %s", p.addr, point)
	}
	return at
}

// synced records that a point is the result of a sync that began at asked.
func (w *witness) synced(point string, asked time.Time) {
	w.count("syncs", 1)
	w.mu.Lock()
	defer w.mu.Unlock()
	seen, stored := w.points[point]
	if !stored {
		w.s.fatalf("offsite sync reports point %q, which the bucket has not got", point)
	}
	seen.taken = seen.taken.within(period{asked, endOfTime})
	w.points[point] = seen
}

func (w *witness) allPoints() map[string]seenPoint {
	w.mu.Lock()
	defer w.mu.Unlock()
	return maps.Clone(w.points)
}

// count adds to a counter, and returns its value.
func (w *witness) count(what string, n int) int {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.counts[what] += n
	return w.counts[what]
}

func (w *witness) summary() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	var parts []string
	for _, what := range slices.Sorted(maps.Keys(w.counts)) {
		parts = append(parts, fmt.Sprint(w.counts[what], " ", what))
	}
	return strings.Join(parts, ", ")
}
