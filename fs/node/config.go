package node

import (
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/internal/datadir"
	"github.com/wakefs/wakefs/triggers"
	"github.com/wakefs/wakefs/triggers/script"
)

// Config is what `up` is told.
type Config struct {
	Data      string // data directory: metadata, logs, the socket, and the disks' folders by default
	Mount     string // mount point; empty: none
	Suid, Dev bool   // setuid programs and device files on the mount work
	// MountHides lets the mount point have files, which nobody sees while it is mounted. Else nothing is mounted there.
	MountHides bool
	// LocalLocks says that the kernel keeps locks of files for the programs on this mount, and no other mount sees them.
	LocalLocks bool
	Disks      int      // folders under Data to use as disks
	Disk       []string // folders to use as disks instead
	Listen     string   // TCP address besides the socket; empty: none
	Advertise  string   // address at which other machines reach it; empty: what Listen says
	Join       string   // a node of the file system to join; empty: none, or the one joined before
	Token      string   // lets a new node in
	Metrics    string   // TCP address that serves /metrics; empty: none
	Samples    bool     // install the sample functions
	Triggers   string   // host folder of scripts to publish; empty: none
	Relaxed    bool     // durability=fsync
	Replace    bool     // a disk's folder that is empty replaces the disk that was there
	Wipe       []string // disks whose content may go if it is of another file system, and missing ones that do not come back
	Verbose    bool
	Owner      []string // limits of each owner's functions, as in //wake:limit
	Buffers    uint64   // bounds what is written and not on disks yet, bytes
	Workers    int      // invocations at once; 0: by the number of CPUs
	AllowHTTP  []string // URL prefixes that functions may request, or "public"; empty: none

	// KeepDeleted is how long data that no file refers to stays on the disks while this node leads,
	// space permitting. A backup of the metadata is good for that long.
	KeepDeleted time.Duration
}

func (c *Config) Validate() error {
	switch {
	case c.Disks < 1 || c.Disks > 64:
		return badConfig("--disks %d: need 1 to 64", c.Disks)
	case len(c.Disk) > 64:
		return badConfig("--disk: at most 64 folders")
	case c.KeepDeleted < 0:
		return badConfig("--keep-deleted %v: need 0 or more", c.KeepDeleted)
	case c.Workers < 0:
		return badConfig("--workers %d: need 0 (by the number of CPUs) or more", c.Workers)
	}
	if _, err := c.ownerLimits(); err != nil {
		return err
	}
	if _, err := triggers.NewOutbound(c.AllowHTTP); err != nil {
		return badConfig("--allow-http: %w; give URL prefixes such as https://hooks.example.com/, or public", err)
	}
	seen := make(map[string]bool)
	for _, d := range c.Disk {
		abs, err := filepath.Abs(d)
		if err != nil {
			return err
		}
		if seen[abs] {
			return badConfig("--disk %s is given twice: a stripe's shards belong on different disks", d)
		}
		seen[abs] = true
	}
	for _, a := range [][3]string{
		{"listen", c.Listen, "an address of this machine and a port, such as 127.0.0.1:7400 or 0.0.0.0:7400"},
		{"advertise", c.Advertise, "the HOST:PORT at which other machines reach this one"},
		{"join", c.Join, "the HOST:PORT where a node listens"},
		{"metrics", c.Metrics, "an address of this machine and a port, such as 127.0.0.1:9400"},
	} {
		if err := checkAddress(a[0], a[1], a[2]); err != nil {
			return err
		}
	}
	if c.Mount != "" {
		return insideEachOther(c.Data, c.Mount)
	}
	return nil
}

// ownerLimits are the limits of each owner's functions.
func (c *Config) ownerLimits() ([]fs.Limit, error) {
	var list []fs.Limit
	for _, s := range c.Owner {
		l, err := script.ParseLimit(s)
		if err != nil {
			return nil, badConfig("--owner-limit: %v", err)
		}
		list = append(list, triggers.LimitOf(l))
	}
	return list, nil
}

// folders says which folders are this node's disks: those it is told, or else those it has, or for a new node some in the data directory.
// A node that has data must find all its disks there, see findLost.
func (c *Config) folders(l *datadir.Layout) ([]string, error) {
	var want []string
	for _, d := range c.Disk {
		abs, err := filepath.Abs(d)
		if err != nil {
			return nil, err
		}
		want = append(want, abs)
	}
	if len(want) > 0 {
		return want, nil
	}
	for i := range c.Disks {
		want = append(want, filepath.Join("disks", strconv.Itoa(i)))
	}
	if len(want) < len(l.Disks) || !slices.Equal(want[:len(l.Disks)], l.Disks) {
		want = l.Disks
	}
	return want, nil
}

// loopback tells whether an address is reachable from this machine only.
func loopback(addr string) bool {
	host, _, err := net.SplitHostPort(addr)
	if err != nil {
		return false
	}
	ip := net.ParseIP(host)
	return host == "localhost" || ip != nil && ip.IsLoopback()
}

// insideEachOther refuses a mount point that has the data directory below it, or is below it:
// the node would wait for itself.
func insideEachOther(data, dir string) error {
	d, m := datadir.Abs(data), datadir.Abs(dir)
	if d == m || strings.HasPrefix(d, m+"/") {
		return badConfig("--data %s is below the mount point %s: the node would wait for itself", data, dir)
	}
	if strings.HasPrefix(m, d+"/") {
		return badConfig("--mount %s is below the data directory %s: choose another directory", dir, data)
	}
	return nil
}

// ConfigError is a Config that cannot be, in words that tell which flag to change.
type ConfigError struct{ err error }

func (e *ConfigError) Error() string { return e.err.Error() }

// Unwrap returns the reason.
func (e *ConfigError) Unwrap() error { return e.err }

func badConfig(format string, args ...any) error { return &ConfigError{fmt.Errorf(format, args...)} }

// inspect returns the node's layout and what is in each of its disk folders.
func (c *Config) inspect() (l datadir.Layout, slots []datadir.Slot, err error) {
	if l, err = datadir.Load(c.Data); err != nil {
		return l, nil, err
	}
	folders, err := c.folders(&l)
	if err != nil {
		return l, nil, err
	}
	if slots, err = datadir.Inspect(c.Data, folders, c.Wipe); err != nil {
		return l, nil, err
	}
	for _, w := range c.Wipe {
		if !slices.ContainsFunc(slots, func(s datadir.Slot) bool { return datadir.Abs(s.Path) == datadir.Abs(w) }) {
			return l, nil, badConfig("--wipe %s: that is none of this node's disks, which are %s", w, datadir.Paths(slots))
		}
	}
	return l, slots, nil
}
