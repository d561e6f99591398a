package holder

import (
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"

	"golang.org/x/sys/unix"
)

// Variable has the ID of a holder in the environment of its processes.
const Variable = "WAKEFS_WATCH_HOLDER"

// A Proof is the lock file of one holder. The holder's processes inherit the lock, so the kernel
// frees it when the last has ended, also by a reboot or with its container. The file must stay for
// as long as the cluster may name the holder.
type Proof struct {
	Dir string
	ID  string
}

// An ID comes from other machines, and becomes part of a path.
var validID = regexp.MustCompile(`^[A-Z2-7]{26,64}$`)

// lowestDescriptor keeps the lock from the descriptors that scripts use.
const lowestDescriptor = 100

// NewProof creates the file of a new holder, and locks it for this process and its descendants.
func NewProof(dir string) (Proof, error) {
	p := Proof{Dir: dir, ID: rand.Text()}
	file, err := os.OpenFile(p.path(), os.O_RDONLY|os.O_CREATE|os.O_EXCL, 0o644)
	if err != nil {
		return Proof{}, err
	}
	defer file.Close()

	if err := p.lock(file); err != nil {
		return Proof{}, errors.Join(fmt.Errorf("lock %s: %w", p.path(), err), p.Remove())
	}
	return p, nil
}

func (p Proof) lock(file *os.File) error {
	if err := unix.Flock(int(file.Fd()), unix.LOCK_EX|unix.LOCK_NB); err != nil {
		return err
	}

	dir, err := os.Open(p.Dir)
	if err != nil {
		return err
	}
	defer dir.Close()
	if err := errors.Join(file.Sync(), dir.Sync()); err != nil { // it is needed after a power cut
		return err
	}

	_, err = unix.FcntlInt(file.Fd(), unix.F_DUPFD, lowestDescriptor) // never closed, and not on exec
	return err
}

func (p Proof) path() string { return filepath.Join(p.Dir, "watch-"+p.ID+".lock") }

// Exists reports whether the holder has run on this machine, and has left its file.
func (p Proof) Exists() bool {
	_, err := os.Lstat(p.path())
	return validID.MatchString(p.ID) && err == nil
}

// Remove deletes the file, if it is there.
func (p Proof) Remove() error {
	if !p.Exists() {
		return nil
	}
	return os.Remove(p.path())
}

// HasEnded reports whether all processes of the holder are known to have ended. One that has closed
// its inherited descriptors, as ssh does, is recognized by its environment.
func (p Proof) HasEnded() bool {
	if !p.Exists() {
		return false
	}
	file, err := os.OpenFile(p.path(), os.O_RDONLY|unix.O_NOFOLLOW|unix.O_NONBLOCK, 0)
	if err != nil {
		return false
	}
	defer file.Close()
	if unix.Flock(int(file.Fd()), unix.LOCK_SH|unix.LOCK_NB) != nil {
		return false
	}

	left, err := p.Processes()
	return err == nil && len(left) == 0
}

// Processes returns those with the holder's ID in their environment, as far as this user can see.
func (p Proof) Processes() (found []int, err error) {
	ids, err := processIDs()
	mark := []byte(Variable + "=" + p.ID + "\x00")
	for _, id := range ids {
		env, _ := os.ReadFile(fmt.Sprintf("/proc/%d/environ", id)) // it has ended, or is another user's
		if bytes.Contains(env, mark) {
			found = append(found, id)
		}
	}
	return found, err
}
