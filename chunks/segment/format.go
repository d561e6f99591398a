package segment

import (
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
)

// The files of a data directory other than segments.
const (
	formatFile = "format.json"
	lockFile   = "LOCK"
	indexDir   = "index"
)

// CopiesDir is the subdirectory in which the node keeps copies of the metadata. The store ignores
// it.
const CopiesDir = "metadata"

// expectedNames are the entries of a data directory, besides segments, that are not foreign.
var expectedNames = []string{formatFile, formatFile + ".tmp", lockFile, testFile, indexDir, CopiesDir, "lost+found"}

// format is the content of format.json, which identifies a data directory.
type format struct {
	Format  string      `json:"format"`
	Version int         `json:"version"`
	UUID    string      `json:"uuid"`
	System  fs.SystemID `json:"system,omitempty"` // empty if written before file systems had IDs
}

const formatName = "wakefs chunk server"

// Identity describes what a directory contains. The zero value means that it has no wakefs data.
type Identity struct {
	UUID string
	// the file system that it belongs to; empty if it predates such IDs, or if Damaged is set
	System   fs.SystemID
	Segments bool // it has segment files, so it may hold data
	// why format.json is unreadable; UUID then comes from the segments, or is empty
	Damaged error
	Foreign string // the name of a file that is not from wakefs, or empty
}

// Blank reports whether a new store can be created there without overwriting another.
func (i *Identity) Blank() bool { return i.UUID == "" && !i.Segments }

// Inspect identifies a directory without modifying it. It returns KindUnsupported for a newer
// format, and KindInvalid for that of another program.
func Inspect(fsys disk.FS) (Identity, error) {
	var id Identity
	list, err := fsys.ReadDir(".")
	if err != nil {
		return id, err
	}
	var segments []uint32
	for _, e := range list {
		if n, ok := parseSegmentName(e.Name); ok {
			segments = append(segments, n)
		} else if !slices.Contains(expectedNames, e.Name) {
			id.Foreign = e.Name
		}
	}
	id.Segments = len(segments) > 0
	f, err := readFormat(fsys)
	switch {
	case err == nil:
		id.UUID, id.System = f.UUID, f.System
	case errors.Is(err, fs.KindNotFound) && !id.Segments:
	case errors.Is(err, fs.KindNotFound), errors.Is(err, fs.KindCorrupt):
		id.Damaged, id.UUID = err, segmentsUUID(fsys, segments)
	default:
		return id, err
	}
	return id, nil
}

// readFormat reads format.json. An I/O error counts as KindCorrupt as long as the disk is still
// present.
func readFormat(fsys disk.FS) (f format, err error) {
	corrupt := func(cause error) error { return fs.E("open chunk server", fs.KindCorrupt, formatFile, cause) }
	b, err := disk.ReadFile(fsys, formatFile, 64<<10)
	if k := fs.KindOf(err); err != nil && (k == fs.KindOther || k == fs.KindTooBig) && fsys.Check() == nil {
		return f, corrupt(err)
	}
	if err != nil {
		return f, err
	}
	if err := json.Unmarshal(b, &f); err != nil {
		return f, corrupt(err)
	}
	if f.Format != formatName {
		return f, fs.Errorf("open chunk server", fs.KindInvalid, formatFile,
			"it belongs to %q, not to wakefs; give the disk its own directory", f.Format)
	}
	if f.Version > formatVersion {
		return f, fs.Errorf("open chunk server", fs.KindUnsupported, formatFile,
			"format version %d, this program reads up to %d; use a newer wakefs", f.Version, formatVersion)
	}
	if _, err := parseUUID(f.UUID); err != nil {
		return f, corrupt(err)
	}
	if f.System != "" && !f.System.Valid() {
		return f, corrupt(fmt.Errorf("bad file system ID %q", f.System))
	}
	return f, nil
}

// segmentsUUID returns the server UUID that most segment headers have, or "" if none is readable.
func segmentsUUID(fsys disk.FS, segments []uint32) string {
	votes := make(map[[16]byte]int)
	var best [16]byte
	for _, id := range segments {
		f, err := disk.Open(fsys, segmentName(id))
		if err != nil {
			continue
		}
		var b [headerLen]byte
		n, _ := f.ReadAt(b[:], 0) // a short read fails to decode below
		f.Close()
		if h, ok := decodeFileHeader(b[:n]); ok {
			votes[h.server]++
			if votes[h.server] > votes[best] {
				best = h.server
			}
		}
	}
	if votes[best] == 0 {
		return ""
	}
	return formatUUID(best)
}

// ensureFormat writes format.json if it is missing, corrupt or incomplete, and returns the server's
// UUID. It returns KindInvalid if the directory belongs to another file system.
func ensureFormat(fsys disk.FS, o *Options) (uuid [16]byte, err error) {
	id, err := Inspect(fsys)
	if err != nil {
		return uuid, err
	}
	if id.System != "" && o.System != "" && id.System != o.System {
		return uuid, fs.Errorf("open chunk server", fs.KindInvalid, "", "the disk belongs to file system %s, not to %s",
			id.System, o.System)
	}
	if id.Damaged != nil {
		o.Logger.Warn("rewriting corrupt format file", "err", id.Damaged)
	}
	if id.UUID == "" {
		id.UUID = o.UUID
	}
	if id.UUID == "" {
		if _, err := io.ReadFull(o.Random, uuid[:]); err != nil {
			return uuid, err
		}
		id.UUID = formatUUID(uuid)
	} else if uuid, err = parseUUID(id.UUID); err != nil {
		return uuid, err
	}
	if id.System == "" {
		id.System = o.System
	}
	f := format{Format: formatName, Version: formatVersion, UUID: id.UUID, System: id.System}
	if now, err := readFormat(fsys); err == nil && now == f {
		return uuid, nil
	}
	b, err := json.Marshal(f)
	if err != nil {
		return uuid, err
	}
	return uuid, disk.WriteFile(fsys, formatFile, append(b, '\n'))
}

// Wipe removes a store and all its shards. It leaves other files in the directory alone.
func Wipe(fsys disk.FS) error {
	lock, err := fsys.Lock(lockFile)
	if err != nil {
		return err
	}
	defer lock.Close()
	list, err := fsys.ReadDir(".")
	if err != nil {
		return err
	}
	for _, e := range list {
		if _, ok := parseSegmentName(e.Name); ok {
			if err := fsys.Remove(e.Name); err != nil {
				return err
			}
		}
	}
	// Remove format.json last, so that an interrupted wipe leaves the directory identifiable.
	for _, name := range []string{indexDir, CopiesDir, testFile, formatFile, formatFile + ".tmp"} {
		if err := disk.RemoveAll(fsys, name); err != nil {
			return err
		}
	}
	return fsys.SyncDir(".")
}

func formatUUID(u [16]byte) string { return hex.EncodeToString(u[:]) }

func parseUUID(s string) (uuid [16]byte, err error) {
	raw, err := hex.DecodeString(s)
	if err != nil || len(raw) != len(uuid) {
		return uuid, fmt.Errorf("bad uuid %q", s)
	}
	return [16]byte(raw), nil
}

func parseSegmentName(name string) (id uint32, ok bool) {
	if len(name) != 12 || name[8:] != ".seg" {
		return 0, false
	}
	if _, err := fmt.Sscanf(name[:8], "%08x", &id); err != nil || segmentName(id) != name {
		return 0, false
	}
	return id, true
}
