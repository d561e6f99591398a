package node

import (
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	iofs "io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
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

// dataVersion is the version of the layout of a data directory.
const dataVersion = 1

// layout is the file node.json of a data directory.
type layout struct {
	Version int         `json:"version"`
	System  fs.SystemID `json:"system,omitempty"` // the file system; empty: of before there were IDs
	Disks   []string    `json:"disks"`            // folders, absolute or relative to the data directory
	UUIDs   []string    `json:"uuids"`            // of the chunk servers in them
	Node    string      `json:"node,omitempty"`   // this node's ID
	Home    []string    `json:"home,omitempty"`   // a node that this one has joined; empty: it began the file system
	Fresh   bool        `json:"fresh,omitempty"`  // it was let in, and has not run since
	Listen  string      `json:"listen,omitempty"` // where it listened last

	GivenUp []string `json:"given_up,omitempty"` // UUIDs of disks that are to be declared lost at the next start

	// Alone says that the metadata was restored or recovered since the node last ran.
	Alone bool `json:"alone,omitempty"`
	// Others is where other nodes were when it was restored: none may run when this one starts.
	Others []string `json:"others,omitempty"`

	// SweepAfter is when shards that the metadata does not know may be deleted again; zero: now.
	SweepAfter time.Time `json:"sweep_after,omitzero"`
}

// uuidOf is the UUID of the disk that a folder had when the node last ran; empty: none.
func (l *layout) uuidOf(folder string) string {
	if i := slices.Index(l.Disks, folder); i >= 0 && i < len(l.UUIDs) {
		return l.UUIDs[i]
	}
	return ""
}

const layoutFile = "node.json"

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

// loadLayout reads node.json; a directory without one is new.
func loadLayout(data string) (layout, error) {
	var l layout
	b, err := os.ReadFile(filepath.Join(data, layoutFile))
	if errors.Is(err, iofs.ErrNotExist) {
		return layout{Version: dataVersion}, nil
	}
	if errors.Is(err, iofs.ErrPermission) {
		return l, fmt.Errorf("the data directory %s belongs to another user: run this as that user, as root, or with another --data", data)
	}
	if err == nil {
		err = json.Unmarshal(b, &l)
	}
	if err != nil {
		return l, fmt.Errorf("%s: %w", filepath.Join(data, layoutFile), err)
	}
	if l.Version > dataVersion {
		return l, fmt.Errorf("%s was made by a newer wakefs (layout %d, this one knows %d): run that version", data, l.Version, dataVersion)
	}
	return l, nil
}

// save writes node.json whole or not at all.
func (l *layout) save(fsys disk.FS) error {
	b, err := json.MarshalIndent(l, "", "  ")
	if err != nil {
		return err
	}
	return disk.WriteFile(fsys, layoutFile, append(b, '\n'))
}

// folders says which folders are this node's disks: those it is told, or else those it has, or for a new node some in the data directory.
// A node that has data must find all its disks there, see findLost.
func (c *Config) folders(l *layout) ([]string, error) {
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

// sessionKey is the secret with which clients of this node's metadata claim their sessions
// after a restart: made once, kept in the data directory.
func sessionKey(data string) ([]byte, error) {
	dir, err := disk.OpenReal(data)
	if err != nil {
		return nil, err
	}
	defer dir.Close() //nolint:errcheck // what was written is synced
	key, err := disk.ReadFile(dir, "session.key", 1024)
	if err == nil && len(key) >= 32 {
		return key, nil
	}
	if err != nil && fs.KindOf(err) != fs.KindNotFound && !errors.Is(err, iofs.ErrNotExist) {
		return nil, err
	}
	key = make([]byte, 32)
	if _, err := rand.Read(key); err != nil {
		return nil, err
	}
	return key, disk.WriteFile(dir, "session.key", key)
}

func abs(path string) string {
	if a, err := filepath.Abs(path); err == nil {
		return a
	}
	return path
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
	d, m := abs(data), abs(dir)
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
