package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	iofs "io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/datadir"
	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/fencing"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/fs/nodefile"
	"github.com/wakefs/wakefs/meta"
)

// HeldAdvice tells the operator what the first start with older metadata stops.
const HeldAdvice = "users, keys, tokens, upload links and public buckets will be held, since you may have removed\n" +
	"  some later: after the start, see `wakefs resume`; logins, invitations and public links end\n" +
	"functions that use the network will be disabled, since they would repeat their requests: give any\n" +
	"  installation of send a new Prefix, check `wakefs function list`, and run `wakefs function enable`\n"

// Restore rebuilds the metadata in data from a copy, and binds the disks in slots to it. lost is
// the number of the node's disks that are gone for good.
func Restore(data string, l datadir.Layout, slots []datadir.Slot, lost int, file string, in io.Reader, out io.Writer) error {
	dir, err := disk.MakeDir(data)
	if err != nil {
		return err
	}
	defer dir.Close() // everything is synced already
	lock, err := dir.Lock("lock")
	if err != nil {
		return err
	}
	defer lock.Close()
	if meta.Exists(datadir.MetaDir(data)) {
		return fmt.Errorf("%s already has metadata: to replace it with a copy, move it away first (mv %s %s.old)", data,
			datadir.MetaDir(data), datadir.MetaDir(data))
	}
	unlock, err := lockDisks(slots)
	if err != nil {
		return err
	}
	defer unlock()

	const fresh = "meta.new" // renamed once the disks are verified
	if err := disk.RemoveAll(dir, fresh); err != nil {
		return err
	}
	to := filepath.Join(data, fresh)
	var c meta.Copy
	if file != "" {
		c, err = restoreFile(to, file, in)
	} else {
		c, err = restoreNewest(to, slots, out)
	}
	if err != nil {
		return err
	}
	servers, err := meta.RestoredServers(to)
	if err == nil {
		err = checkSystem(c.System, slots)
	}
	var givenUp []string
	if err == nil {
		givenUp, err = checkGiven(servers, slots, l.Node, lost)
	}
	own, others := addressesOf(servers, slots, l.Node)
	if err == nil {
		err = fencing.CheckOthersStopped(context.Background(), c.System, others, func(at string) string {
			return "rejoin this node with its disks: run `wakefs token add --role node` there, and here, with its other flags,\n" +
				"    wakefs up --data " + data + datadir.DiskFlags(slots) + " --join " + at + " --token TOKEN"
		})
	}
	if err != nil {
		return errors.Join(err, disk.RemoveAll(dir, fresh))
	}
	// start the new generation before the metadata appears
	if err := newGeneration(dir); err != nil {
		return err
	}
	if err := errors.Join(dir.Rename(fresh, filepath.Base(datadir.MetaDir(data))), dir.SyncDir(".")); err != nil {
		return err
	}
	l = datadir.Layout{
		Header:     nodefile.Header{Version: nodefile.Version, System: c.System},
		SweepAfter: l.SweepAfter, GivenUp: givenUp, Alone: true, Rewound: true, Others: others,
		Added: l.Added, Removed: l.Removed,
	}
	for i := range slots {
		l.Disks, l.UUIDs = append(l.Disks, slots[i].Folder), append(l.UUIDs, slots[i].ID.UUID)
	}
	if slices.Contains(l.UUIDs, "") { // only the metadata knows which disk is missing
		l.UUIDs = nil
	}
	if err := l.Save(dir); err != nil {
		return err
	}
	if len(givenUp) > 0 {
		fmt.Fprintf(out,
			"%d disks are declared lost: after the start their shards are rebuilt, as far as parity allows; "+
				"`wakefs fsck` lists the lost files\n", len(givenUp))
	}
	if len(others) == 0 {
		own = ""
	}
	if err := reportRestored(data, own, c, servers, givenUp, slots, out); err != nil || own == "" {
		return err
	}
	fmt.Fprintf(out, `files also need the disks of these other nodes: %s
  start each once with all of its disks and its own token, from wakefs token add --role node --data %s:
  wakefs up --data DIR --disk DISK --join %s --token TOKEN
`, strings.Join(others, ", "), data, own)
	return nil
}

// addressesOf returns the addresses that the metadata records for the node with these disks and for
// the other nodes.
func addressesOf(servers []fs.ServerInfo, slots []datadir.Slot, self string) (own string, others []string) {
	nodes := nodesOf(servers, slots, self)
	for i := range servers {
		s := &servers[i]
		switch {
		case s.Lost || s.Addr == "" || len(nodes) == 0:
		case nodes[s.Node()]:
			own = s.Addr
		case !slices.Contains(others, s.Addr):
			others = append(others, s.Addr)
		}
	}
	return own, slices.DeleteFunc(others, func(a string) bool { return a == own })
}

// nodesOf returns the IDs under which the metadata knows the node with these disks. They include
// self unless it is empty.
func nodesOf(servers []fs.ServerInfo, slots []datadir.Slot, self string) map[string]bool {
	nodes := make(map[string]bool)
	if self != "" {
		nodes[self] = true
	}
	for i := range servers {
		if slices.ContainsFunc(slots, func(s datadir.Slot) bool { return s.ID.UUID != "" && s.ID.UUID == servers[i].UUID }) {
			nodes[servers[i].Node()] = true
		}
	}
	return nodes
}

// checkSystem refuses the disks of another file system than that of the metadata.
func checkSystem(system fs.SystemID, slots []datadir.Slot) error {
	for i := range slots {
		if s := &slots[i]; s.ID.System != "" && s.ID.System != system {
			return fmt.Errorf("the disk %s belongs to file system %s, but the metadata to %s: nothing was restored; "+
				"give a backup and disks of the same file system", s.Path, s.ID.System, system)
		}
	}
	return nil
}

// checkGiven compares the given disks with those that the metadata records for this node, and
// returns the UUIDs of the lost ones. self is the node's ID, or empty if unknown. If the metadata
// knows neither the node nor a given disk, any of its disks may be this node's, so all are needed.
func checkGiven(servers []fs.ServerInfo, slots []datadir.Slot, self string, lost int) (givenUp []string, err error) {
	given, unnamed, empty := make(map[string]bool), 0, []datadir.Slot(nil)
	for _, s := range slots {
		switch {
		case s.ID.Blank():
			empty = append(empty, s)
		case s.ID.UUID == "":
			unnamed++ // damaged: it could be any of them
		default:
			given[s.ID.UUID] = true
		}
	}
	nodes := nodesOf(servers, slots, self)
	known := slices.ContainsFunc(servers, func(s fs.ServerInfo) bool { return nodes[s.Node()] })
	all, missing := 0, []string(nil)
	for i := range servers {
		s := &servers[i]
		elsewhere := known && !nodes[s.Node()]
		if s.Lost || elsewhere {
			continue
		}
		all++
		if !given[s.UUID] {
			givenUp = append(givenUp, s.UUID)
			missing = append(missing, fmt.Sprintf("disk %d (%s)", s.ID, s.UUID))
		}
	}
	var b strings.Builder
	switch absent := len(missing) - unnamed; {
	case absent > lost:
		fmt.Fprintf(&b, "%d of this node's %d disks were not given: %s; nothing was restored\n", absent, all,
			strings.Join(missing, ", "))
		if len(empty) > 0 {
			fmt.Fprintf(&b, "  no wakefs disk in %s: is the path right, and is the disk mounted?\n", datadir.Paths(empty))
		}
		if !known && len(given) > 0 {
			b.WriteString("  this metadata knows none of the given disks: if they were added later, restore a newer copy\n")
		}
		fmt.Fprintf(&b,
			"  give each disk with --disk; "+
				"if they are gone for good and you accept the loss of files that need them, add --lost %d", absent)
	case lost > len(missing):
		fmt.Fprintf(&b, "--lost %d, but %d of this node's %d disks are missing: nothing was restored", lost,
			len(missing), all)
	case len(empty) > lost:
		fmt.Fprintf(&b, "no wakefs disk in %s, and no disk is missing: leave it out; nothing was restored",
			datadir.Paths(empty))
	}
	if b.Len() > 0 {
		return nil, errors.New(b.String())
	}
	if unnamed > 0 {
		givenUp = nil // which are lost becomes clear when they are replaced
	}
	return givenUp, nil
}

func restoreFile(to, file string, in io.Reader) (meta.Copy, error) {
	if file != "-" {
		dir, err := disk.OpenDir(filepath.Dir(file))
		if err != nil {
			return meta.Copy{}, err
		}
		defer dir.Close()
		f, err := disk.Open(dir, filepath.Base(file))
		if err != nil {
			return meta.Copy{}, err
		}
		defer f.Close()
		in = io.NewSectionReader(f, 0, 1<<62)
	}
	return meta.RestoreBackup(to, in)
}

// restoreNewest restores the newest intact copy on the disks.
func restoreNewest(to string, slots []datadir.Slot, out io.Writer) (c meta.Copy, err error) {
	var disks []disk.FS
	systems := make(map[fs.SystemID]string)
	for i := range slots {
		if slots[i].Err != nil || slots[i].ID.Blank() {
			continue
		}
		d, err := disk.OpenDir(slots[i].Path)
		if err != nil {
			return c, err
		}
		defer d.Close()
		disks = append(disks, d)
		if id := slots[i].ID.System; id != "" {
			systems[id] += " " + slots[i].Path
		}
	}
	if len(systems) > 1 {
		return c, fmt.Errorf("the disks belong to different file systems: %v; give only the disks of one", systems)
	}
	found, err := meta.FindCopies(disks)
	if err != nil {
		return c, err
	}
	for i := range found {
		err = found[i].Restore(to)
		if fs.KindOf(err) != fs.KindCorrupt || err == nil {
			return found[i].Copy, err
		}
		fmt.Fprintf(out, "the copy from %s is damaged, trying an older one: %v\n", stamp(found[i].Taken), err)
	}
	if err == nil {
		err = fmt.Errorf("no copy of the metadata on %s: give the node's disks with --disk, or a backup FILE\n"+
			"  if other nodes still have the files, you need no copy: "+
			"join them with these disks (wakefs up --join HOST:PORT --token TOKEN)", datadir.Paths(slots))
	}
	return c, err
}

func stamp(t time.Time) string { return t.Local().Format(time.DateTime) }

// reportRestored describes what was restored and what may be missing.
func reportRestored(data, listen string, c meta.Copy, servers []fs.ServerInfo, givenUp []string, slots []datadir.Slot,
	out io.Writer,
) error {
	fmt.Fprintf(out, "restored the metadata of file system %s as of %s: %s files and directories\n", c.System,
		stamp(c.Taken), humanize.Comma(int64(c.Inodes)))
	later, err := writtenLater(datadir.MetaDir(data), slots)
	if err != nil {
		return err
	}
	aside, err := describeAside(data, c, slots)
	if err != nil {
		return err
	}
	fmt.Fprintln(out, "files created, changed, renamed or deleted after that time are not reflected")
	if later.shards > 0 {
		fmt.Fprintf(out,
			"  %s in %s shards were written later, the last on %s; "+
				"they stay on the disks for a week, in case newer metadata is found\n",
			humanize.IBytes(later.bytes), humanize.Comma(later.shards), stamp(later.last))
	} else if aside == "" {
		fmt.Fprintln(out,
			"  no data was written to the disks later; small files, which are stored in the metadata, may have been")
	}
	fmt.Fprintln(out, "  a file that was deleted later is listed again")
	fmt.Fprint(out, aside)
	if err := listUnrestorable(datadir.MetaDir(data), servers, givenUp, slots, out); err != nil {
		return err
	}
	if _, err := os.Stat(filepath.Join(data, "trust.json")); errors.Is(err, iofs.ErrNotExist) {
		fmt.Fprintln(out, "copies do not contain the secrets of functions: set them again with `wakefs secret add`")
		fmt.Fprintln(out, "the keys for S3, and the links that they signed, are void: make new ones with `wakefs s3 key add`")
		fmt.Fprintln(out, "machines that mount the files need new tokens, from `wakefs token add`")
		fmt.Fprintln(out, "the console's users are gone: add them again with `wakefs user add NAME --uid ID`, with their former IDs")
		fmt.Fprintln(out, "an off-site copy is no longer written: start one with `wakefs offsite set`")
	}
	fmt.Fprint(out, HeldAdvice)
	if listen != "" {
		listen = " --listen " + listen
	}
	fmt.Fprintf(out, "start the node, adding its other flags: wakefs up --data %s%s%s\n", data, datadir.DiskFlags(slots), listen)
	return nil
}

// written sums up the shards of the stripes that restored metadata does not know.
type written struct {
	shards int64
	bytes  uint64
	last   time.Time
}

func writtenLater(dir string, slots []datadir.Slot) (w written, err error) {
	known, err := meta.RestoredStripes(dir)
	if err != nil {
		return w, err
	}

	for i := range slots {
		if slots[i].Err != nil || slots[i].ID.Blank() {
			continue
		}
		if err := w.count(known, &slots[i]); err != nil {
			return w, err
		}
	}
	return w, nil
}

func (w *written) count(known map[fs.StripeID]bool, s *datadir.Slot) error {
	store, closeStore, err := openLocked(s.Path)
	if err != nil {
		return err
	}
	var after fs.ShardAddr
	for {
		page, err := store.List(context.Background(), after, 4096)
		if err != nil || len(page) == 0 {
			return errors.Join(err, closeStore())
		}
		after = page[len(page)-1].Addr
		for i := range page {
			if at := time.Unix(0, page[i].Written); !known[page[i].Addr.Stripe] {
				w.shards++
				w.bytes += uint64(page[i].Len)
				if at.After(w.last) {
					w.last = at
				}
			}
		}
	}
}
