package e2e

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
)

// TestSendOverLinkThatDrops lets the link carry much less than a part of S3 between two cuts.
func TestSendOverLinkThatDrops(t *testing.T) {
	const between = 400_000 // bytes
	w := newSendWorld(t)
	w.install("move")

	carried := int64(0)
	w.link.set(func(r *http.Request) linkFault {
		carried += r.ContentLength
		if r.Method != "PUT" || carried <= between {
			return passRequest
		}
		carried = 0
		return cutRequest
	})
	w.put("move/photo", twoParts(5)[:3*between])
	w.check("a link that drops")
}

// bulkyScript writes more metadata than a function may take from a full disk.
const bulkyScript = `//wake:on arrive /bulky/in
//wake:attempts 1
package main

import (
	"fmt"

	"github.com/wakefs/wakefs/triggers/wake"
)

func Handle(c *wake.Context, e wake.Event) error {
	for i := range 60 {
		if err := c.WriteFile(fmt.Sprint("/bulky/", i), make([]byte, 10_000)); err != nil {
			return err
		}
	}
	return nil
}
`

// TestFullSiteEmptiesItself fills the site's only disk during an outage. Another function waits for
// the space that the deliveries free.
func TestFullSiteEmptiesItself(t *testing.T) {
	var small string
	w := newSendWorld(t, func(site *testNode) {
		small = site.dir + "/small"
		succeed(t, errors.Join(os.Mkdir(small, 0o755), unix.Mount("tmpfs", small, "tmpfs", 0, "size=200m")))
		t.Cleanup(func() { _ = unix.Unmount(small, unix.MNT_DETACH) })
		site.data = small + "/data"
	})
	t.Cleanup(w.site.kill) // before the disk goes
	w.install("move")
	w.site.deploy("bulky", bulkyScript)
	w.site.ok("function", "disable", "bulky")
	w.site.write("bulky/in", "x")

	w.link.set(func(*http.Request) linkFault { return dropRequest })
	for i := range 10 {
		w.put(fmt.Sprint("move/", i), twoParts(byte(i)))
	}
	var disk unix.Statfs_t
	w.must(unix.Statfs(small, &disk))
	w.must(os.WriteFile(small+"/syslog", make([]byte, int64(disk.Bavail)*disk.Bsize-8<<20), 0o644))
	w.await("a full disk", func() bool {
		return errors.Is(os.WriteFile(w.site.path("probe"), []byte("x"), 0o644), syscall.ENOSPC)
	})

	w.site.ok("function", "enable", "bulky")
	w.site.shows("function waiting bulky", "it waits for space: the metadata disk is full")
	if calls := w.site.calls("bulky"); len(calls) != 1 || calls[0].Conflicts > 0 {
		t.Errorf("the function has run more than once: %+v", calls)
	}

	w.link.set(nil)
	w.check("a full disk")
	w.site.expect("bulky/59", strings.Repeat("\x00", 10_000))
	w.site.write("new", twoParts(0))
}
