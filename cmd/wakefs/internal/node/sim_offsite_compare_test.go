//go:build sim

package node

import (
	"encoding/binary"
	"fmt"
	"strings"

	"github.com/wakefs/wakefs/fs"
)

// A comparison reads a restored file system. There must be one moment at which the ledger allows
// all that it finds.
type comparison struct {
	s       *simulation
	p       *process
	what    string
	moments period // those that fit everything so far
	// damaged is an object that reads may fail on, if they name it. refused counts those.
	damaged string
	refused int
}

// found narrows the moments to those at which an item may have had a value.
func (c *comparison) found(item, value string) {
	possible := c.s.ledger.when(item, value)
	fitting := period{from: endOfTime}
	for _, p := range possible {
		p = p.within(c.moments)
		if !p.isEmpty() && p.from.Before(fitting.from) {
			fitting.from = p.from
		}
		if !p.isEmpty() && p.to.After(fitting.to) {
			fitting.to = p.to
		}
	}
	if fitting.isEmpty() {
		c.s.fatalf("%s shows a moment from %v, but %q has %.20q (%d bytes), which it may have had only from %v",
			c.what, c.moments, item, value, len(value), possible)
	}
	c.moments = fitting
}

// read returns the content of a file or noValue, or false if the damaged object prevents that.
func (c *comparison) read(name string) (string, bool) {
	a, err := c.p.files.Resolve(c.p.ctx, name, true)
	if fs.KindOf(err) == fs.KindNotFound {
		return noValue, true
	}
	c.s.must("looking up "+name+" in "+c.what, err)
	b, err := c.p.files.ReadFile(c.p.ctx, a.Ino, 1<<30)
	if c.damaged != "" && namesDamage(err, c.damaged) {
		c.refused++
		return "", false
	}
	c.s.must("reading "+name+" in "+c.what, err)
	return string(b), true
}

func (c *comparison) run() {
	defer c.s.expect("all files are read in " + c.what)()
	for _, name := range c.s.ledger.itemsWith("/") {
		if value, ok := c.read(name); ok {
			c.found(name, value)
		}
	}
	c.checkNames("/in")
	c.checkNames("/own")
	c.checkLogs()
	c.checkVolume(volume)
}

// checkNames verifies that a directory has no file that the users have not made.
func (c *comparison) checkNames(dir string) {
	a, err := c.p.files.Resolve(c.p.ctx, dir, true)
	c.s.must("looking up "+dir+" in "+c.what, err)
	list, err := c.p.node.session.ReadDir(c.p.ctx, a.Ino, "", 1<<20)
	c.s.must("listing "+dir+" in "+c.what, err)
	for _, d := range list {
		if name := dir + "/" + d.Name; name != archived && c.s.ledger.items[name] == nil {
			c.s.fatalf("%s has %s, which no user has made", c.what, name)
		}
	}
}

func (c *comparison) checkLogs() {
	for i := range logs {
		text, ok := c.read(fmt.Sprint("/logs/", i))
		if !ok {
			continue
		}
		seen := make(map[string]bool)
		for line := range strings.Lines(text) {
			if seen[lineItem(line)] {
				c.s.fatalf("%s has the line %q twice", c.what, line)
			}
			seen[lineItem(line)] = true
			c.found(lineItem(line), line)
		}
		for _, item := range c.s.ledger.itemsWith(lineItem(fmt.Sprint(i))) {
			if !seen[item] {
				c.found(item, noValue)
			}
		}
	}
}

func (c *comparison) checkVolume(name string) {
	text, ok := c.read(name)
	if !ok {
		return
	}
	if len(text) != volumeSize {
		c.s.fatalf("%s in %s has %d bytes of %d", name, c.what, len(text), volumeSize)
	}
	for i := range volumeSize / blockLen {
		block := text[i*blockLen:][:blockLen]
		if block[4:] != block[:blockLen-4] {
			c.s.fatalf("block %d of %s in %s is torn", i, name, c.what)
		}
		c.found(blockItem(i), fmt.Sprint(binary.LittleEndian.Uint32([]byte(block[:4]))))
	}
}

// checkPastVolumes verifies that each snapshot has the volume as it was at its own time.
func (c *comparison) checkPastVolumes() (checked int) {
	defer c.s.expect("the snapshots are read in " + c.what)()
	for _, item := range c.s.ledger.itemsWith("/.past/") {
		if value, _ := c.read(item); value == noValue {
			continue
		}
		snapshot := strings.TrimSuffix(item, archived)
		creation := c.s.ledger.items[item][1]
		past := comparison{s: c.s, p: c.p, what: snapshot + " of " + c.what, moments: creation.during}
		past.checkVolume(snapshot + volume)
		checked++
	}
	return checked
}
