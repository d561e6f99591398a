package datadir

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	iofs "io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/moby/sys/mountinfo"

	"github.com/wakefs/wakefs/fs/glob"
)

// The data directory on a volume that is not mounted looks like that of a first start. So a node
// leaves a record of that volume's mount point outside of it. The record says nothing about the
// directory itself, which can therefore be deleted to begin anew.

// Volumes is a folder with one such record in each file: a symbolic link to the mount point, which
// appears whole or not at all. The empty value records nothing.
type Volumes string

// maxVolumes bounds the records. The oldest go first.
const maxVolumes = 256

// UserVolumes returns the records of the user of this process.
func UserVolumes() Volumes {
	if os.Geteuid() == 0 {
		return "/var/lib/wakefs-volumes"
	}
	state := os.Getenv("XDG_STATE_HOME")
	if home, err := os.UserHomeDir(); state == "" && err == nil {
		state = filepath.Join(home, ".local", "state")
	}
	if state == "" {
		return ""
	}
	return Volumes(filepath.Join(state, "wakefs", "volumes"))
}

// Record notes the mount point that holds a data directory, unless that also holds the records.
func (v Volumes) Record(data string) error {
	mounts, err := mountinfo.GetMounts(mountinfo.ParentsFilter(Resolve(data)))
	if err != nil || v == "" {
		return err
	}
	volume := "/"
	for _, m := range mounts {
		if glob.Within(Resolve(data), m.Mountpoint) && len(m.Mountpoint) > len(volume) {
			volume = m.Mountpoint
		}
	}
	if glob.Within(Resolve(string(v)), volume) {
		return nil
	}

	if err := os.MkdirAll(string(v), 0o700); err != nil {
		return err
	}
	err = os.Symlink(volume, filepath.Join(string(v), fmt.Sprintf("%.8x", sha256.Sum256([]byte(volume)))))
	if errors.Is(err, iofs.ErrExist) {
		return nil
	}
	return cmp.Or(err, v.prune())
}

func (v Volumes) prune() error {
	entries, err := os.ReadDir(string(v))
	if err != nil || len(entries) <= maxVolumes {
		return err
	}

	var records []iofs.FileInfo
	for _, e := range entries {
		if info, err := e.Info(); err == nil { // another node may have pruned it
			records = append(records, info)
		}
	}
	oldest := slices.MinFunc(records, func(a, b iofs.FileInfo) int { return a.ModTime().Compare(b.ModTime()) })
	return os.RemoveAll(filepath.Join(string(v), oldest.Name()))
}

// Check refuses a data directory without metadata if it is below a recorded mount point at which
// nothing is mounted.
func (v Volumes) Check(data string) error {
	entries, err := os.ReadDir(string(v))
	if err != nil {
		return nil // Record has not been able to write there either
	}

	for _, e := range entries {
		record := filepath.Join(string(v), e.Name())
		if volume, err := os.Readlink(record); err == nil && isOnMissing(data, volume) {
			return fmt.Errorf("%s is empty, and nothing is mounted at %s, where a node has had its data; nothing was "+
				"changed: mount that volume, or to begin anew without it, run `rm %s`", data, volume, record)
		}
	}
	return nil
}
