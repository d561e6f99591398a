package node

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/datadir"
	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/grants"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/glob"
	"github.com/wakefs/wakefs/mount/frontend"
	"github.com/wakefs/wakefs/triggers/deploy/registry"
	"github.com/wakefs/wakefs/triggers/run/egress"
	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/worker"
)

// Config holds the settings of `wakefs up`.
type Config struct {
	Data      string // data directory: metadata, logs, the socket and, by default, the disks
	Mount     string // mount point; empty: none
	Suid, Dev bool   // honor setuid bits and device files on the mount
	// Keeper is the socket of the mount's keeper, or empty; see Node.PauseOnClose.
	Keeper string
	// MountHides allows a mount point that is not empty. The mount hides its files.
	MountHides bool
	// LocalLocks leaves file locks to the local kernel, so other mounts do not see them.
	LocalLocks bool
	Disks      int      // number of folders under Data to use as disks
	Disk       []string // folders to use as disks instead
	DiskClass  string   // an fs.DiskClass for all disks; empty: each has its own
	Listen     string   // TCP address in addition to the socket; empty: none
	// address at which other machines reach the node; empty: derived from Listen
	Advertise string
	Join      string // address of a node to join; empty: none, or the one joined before
	Zone      string // a failure domain above the node; empty: as before; ".": none
	Token     string // admits a new node
	Metrics   string // TCP address that serves /metrics; empty: none
	Samples   bool   // install the sample functions
	Triggers  string // host folder of scripts to publish; empty: none
	Relaxed   bool   // durability=fsync
	Replace   bool   // an empty folder replaces the disk that was there
	// disks to erase if they belong to another file system, or to give up if missing
	Wipe      []string
	Sample    []string // names of samples to install, besides those of Samples
	Verbose   bool
	Owner     []string // rate limits for each owner's functions, as in //wake:limit
	Buffers   uint64   // limit of the write buffers in bytes; 0: a share of Memory
	Memory    uint64   // bytes for buffers and caches, at least frontend.MinMemory; 0: DefaultMemory
	Workers   int      // concurrent function calls; 0: derived from the number of CPUs
	AllowHTTP []string // URL prefixes that functions may request, or "public"; empty: none
	AllowRun  []string // programs that functions may run, each NAME or NAME=FILE; empty: none
	RunPath   []string // paths of the machine that those programs can read, besides the system's

	AllowTCP      []string // destinations that functions may connect to, each HOST:PORT; empty: none
	AllowLoopback bool     // programs may have a loopback network; AllowTCP implies it
	AllowRunFiles bool     // functions may run programs that are kept in the file system
	Scratch       string   // folder for the /tmp of programs that ask for scratch space; empty: none

	// OwnerBudget caps each call of every owner except root; each element is as in //wake:budget.
	OwnerBudget []string
	// KeepDeleted is how long unreferenced data stays on the disks while this node leads, space
	// permitting. A backup of the metadata remains usable for that long.
	KeepDeleted time.Duration
	// History starts history if the node creates a new file system.
	History bool
	// SnapshotEvery is the interval between automatic snapshots while this node leads; 0: the default.
	SnapshotEvery time.Duration
	// WaitForNodes makes writers wait, while this node leads, if only one node of a cluster is
	// reachable. By default their data is stored on that node, and copied when another returns.
	WaitForNodes bool

	S3    S3Config
	Web   WebConfig
	First FirstConfig
}

// validZone reports whether a zone's name can be an element of fs.ServerInfo.Domain.
func validZone(name string) bool {
	const allowed = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-"
	return len(name) <= 63 && strings.Trim(name, allowed) == ""
}

// Validate checks the settings without looking at the data directory.
func (c *Config) Validate() error {
	switch {
	case c.Disks < 1 || c.Disks > 64:
		return fs.BadConfig("--disks %d: need 1 to 64", c.Disks)
	case len(c.Disk) > 64:
		return fs.BadConfig("--disk: at most 64 folders")
	case c.SnapshotEvery != 0 && c.SnapshotEvery < time.Second:
		return fs.BadConfig("--snapshot-every %v: need 1s or more", c.SnapshotEvery)
	case c.KeepDeleted < 0:
		return fs.BadConfig("--keep-deleted %v: need 0 or more", c.KeepDeleted)
	case c.DiskClass != "" && !fs.DiskClass(c.DiskClass).Valid():
		return fs.BadConfig("--disk-class %q: need fast or bulk", c.DiskClass)
	case !validZone(c.Zone):
		return fs.BadConfig("--zone %q: need up to 63 letters, digits, dots, dashes or underscores", c.Zone)
	case c.Memory != 0 && c.Memory < frontend.MinMemory:
		return frontend.ErrLittleMemory
	case c.Workers < 0:
		return fs.BadConfig("--workers %d: need 1 or more, or 0 to derive it from the number of CPUs", c.Workers)
	}
	if err := c.checkSamples(); err != nil {
		return err
	}
	if _, err := c.ownerLimits(); err != nil {
		return err
	}
	if _, err := c.ownerBudget(); err != nil {
		return err
	}
	if err := cmp.Or(c.S3.validate(), c.Web.validate(), c.First.validate()); err != nil {
		return err
	}
	if _, err := c.outbound(); err != nil {
		return err
	}
	if _, err := c.programs(c.allowed(), c.Disk); err != nil {
		return err
	}
	seen := make(map[string]bool)
	for _, d := range c.Disk {
		abs, err := filepath.Abs(d)
		if err != nil {
			return err
		}
		if namesSeveralFolders(d) {
			return fs.BadConfig("--disk %q looks like several folders; give each as a value of its own, "+
				"or create this folder first", d)
		}
		if seen[abs] {
			return fs.BadConfig("--disk %s is given twice: a stripe's shards belong on different disks", d)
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
		return checkNesting(c.Data, c.Mount)
	}
	return nil
}

// outbound parses c.AllowHTTP and c.AllowTCP.
func (c *Config) outbound() (*egress.Outbound, error) {
	out, err := egress.NewOutbound(c.AllowHTTP)
	if err != nil {
		return nil, fs.BadConfig("--allow-http: %w; give URL prefixes such as https://hooks.example.com/, or public", err)
	}
	if err := out.AllowTCP(c.AllowTCP); err != nil {
		return nil, fs.BadConfig("--allow-tcp: %w", err)
	}
	return out, nil
}

// scratch returns the absolute path of the directory for scratch space, or "".
func (c *Config) scratch(dir string) (string, error) {
	if dir == "" {
		return "", nil
	}
	if c.Mount != "" && checkNesting(dir, c.Mount) != nil {
		return "", fs.BadConfig("--scratch %s overlaps the mount; give a folder on a local disk", dir)
	}
	info, err := worker.StatSetting(dir)
	if errors.Is(err, worker.ErrPathHangs) {
		return "", fmt.Errorf("--scratch: %w", err)
	}
	if err != nil || !info.IsDir() {
		return "", fs.BadConfig("--scratch %s: there is no such folder; create it, best on a disk of its own", dir)
	}
	return filepath.Abs(dir)
}

// allowed returns what the flags allow functions.
func (c *Config) allowed() grants.Settings {
	return grants.Settings{
		Run: c.AllowRun, RunPath: c.RunPath, HTTP: c.AllowHTTP, TCP: c.AllowTCP,
		Loopback: c.AllowLoopback, Files: c.AllowRunFiles, Scratch: c.Scratch,
	}
}

// programs parses the settings for programs. It refuses to show them the node's own files or the
// given disks, where they could read every user's data.
func (c *Config) programs(s grants.Settings, disks []string) (*worker.Programs, error) {
	programs, err := worker.AllowPrograms(s.Run, s.RunPath)
	if errors.Is(err, worker.ErrPathHangs) { // after a ConfigError, systemd would not try again
		return nil, err
	}
	if err != nil {
		return nil, fs.BadConfig("%w", err)
	}
	if err := programs.AllowDeclared(s.Programs, s.Paths, s.Users); err != nil {
		return nil, fs.BadConfig("%w", err)
	}

	scratch, err := c.scratch(s.Scratch)
	if err != nil {
		return nil, err
	}
	programs.Allow(worker.Sandbox{Loopback: s.Loopback || len(s.TCP) > 0, Files: s.Files, Scratch: scratch})
	for _, dir := range append([]string{c.Data, c.mountPath(), scratch}, disks...) {
		if dir == "" {
			continue
		}
		shown, err := programs.Exposure(dir)
		if err != nil {
			return nil, err
		}
		if shown != "" {
			setting := "--run-path"
			if s.Paths[shown] != "" {
				setting = "path in the function"
			}
			return nil, fs.BadConfig("programs would see %s, and with it files of %s; "+
				"give a narrower %s, or move that directory", shown, dir, setting)
		}
	}
	return programs, nil
}

// ownerLimits parses c.Owner.
func (c *Config) ownerLimits() ([]fs.Limit, error) {
	var list []fs.Limit
	for _, s := range c.Owner {
		l, err := script.ParseLimit(s)
		if err != nil {
			return nil, fs.BadConfig("--owner-limit: %v", err)
		}
		list = append(list, registry.LimitOf(l))
	}
	return list, nil
}

// ownerBudget parses c.OwnerBudget.
func (c *Config) ownerBudget() (fs.Budget, error) {
	var all wake.Budget
	for _, s := range script.SplitBudget(c.OwnerBudget) {
		var one wake.Budget
		if _, err := script.SetBudget(&one, s); err != nil {
			return fs.Budget{}, fs.BadConfig("--owner-budget: %v", err)
		}
		if one == (wake.Budget{}) {
			return fs.Budget{}, fs.BadConfig("--owner-budget %s: give more than 0, or leave it out to cap nothing", s)
		}
		_, _ = script.SetBudget(&all, s) // it is valid
	}
	return registry.BudgetOf(all), nil
}

// folders returns the node's disk folders: the configured ones, or else those in the layout, or,
// for a new node, folders in the data directory. datadir.Assign checks later that none is left out.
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

// checkNesting rejects a mount point and a data directory of which one contains the other. The node
// would deadlock on its own mount.
func checkNesting(data, dir string) error {
	d, m := datadir.Abs(data), datadir.Abs(dir)
	if glob.Within(d, m) {
		return fs.BadConfig("--data %s is below the mount point %s: the node would deadlock on its own mount", data, dir)
	}
	if glob.Within(m, d) {
		return fs.BadConfig("--mount %s is below the data directory %s: choose another directory", dir, data)
	}
	return nil
}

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
			return l, nil, fs.BadConfig("--wipe %s: not one of this node's disks, which are %s", w, datadir.Paths(slots))
		}
	}
	return l, slots, nil
}
