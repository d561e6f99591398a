package mounts

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"
)

// jobsPerFault is how many names are claimed in each way during a fault. The first is won just
// before the fault. All mounts then try all of them.
const jobsPerFault = 4

// The ways to claim a name. The last two need a file to take.
var claimWays = []string{"O_EXCL", "mkdir", "link", "rename", "unlink"}

func takesFile(way string) bool { return way == "rename" || way == "unlink" }

func claimWorkloads() []workload {
	var loads []workload
	for _, way := range claimWays {
		loads = append(loads, workload{name: way, judge: judgeClaims})
	}
	return loads
}

func jobFile(fault, job int, way string) string {
	return fmt.Sprintf("claims/%d/%s-%d", fault, way, job)
}

// A winner signs in the call that makes the claim: with the mode of what it creates or links, or
// with the name to which it renames.

func modeOf(mount int) os.FileMode            { return 0o700 | os.FileMode(mount) }
func linkSource(dir string, mount int) string { return fmt.Sprint(dir, "/source", mount) }
func renamedBy(path string, mount int) string { return fmt.Sprint(path, ".by", mount) }

// offerClaims durably creates what the claims of a fault need.
func (a *Agent) offerClaims(fault int) error {
	dir := a.path(fmt.Sprint("claims/", fault))
	errs := []error{os.Mkdir(dir, 0o755)}
	for job := range jobsPerFault {
		for _, way := range claimWays {
			if takesFile(way) {
				errs = append(errs, unix.Mknod(a.path(jobFile(fault, job, way)), unix.S_IFREG|0o644, 0))
			}
		}
	}
	for mount := range Count { // a close commits all that came before it
		errs = append(errs, os.WriteFile(linkSource(dir, mount), nil, modeOf(mount)))
	}
	return errors.Join(errs...)
}

// claimEach tries to claim a job in each way, in an order that depends on the fault. If it creates
// a file, it returns that open, because a close would commit the claims.
func (a *Agent) claimEach(fault, job int) (created *os.File) {
	for i := range claimWays {
		way := claimWays[(fault+i)%len(claimWays)]
		a.perform(way, fault, func(r *record) (err error) {
			r.File = jobFile(fault, job, way)
			path := a.path(r.File)
			switch way {
			case "O_EXCL":
				created, err = os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, modeOf(a.mount))
			case "mkdir":
				err = os.Mkdir(path, modeOf(a.mount))
			case "link":
				err = os.Link(linkSource(filepath.Dir(path), a.mount), path)
			case "rename":
				err = unix.Rename(path, renamedBy(path, a.mount))
			case "unlink":
				err = unix.Unlink(path)
			}
			refusal := unix.EEXIST
			if takesFile(way) {
				refusal = unix.ENOENT
			}
			r.Refused = errors.Is(err, refusal)
			return err
		})
	}
	return created
}

// closeClaimed closes the result of claimEach, and records a failure.
func (a *Agent) closeClaimed(created *os.File) {
	if created == nil {
		return
	}
	if err := created.Close(); err != nil {
		a.perform("O_EXCL", 0, func(*record) error { return err })
	}
}

func judgeClaims(t *trial, records []record) {
	winners := acknowledgedByFile(records)
	for _, r := range records {
		if r.Refused && len(winners[r.File]) == 0 {
			t.broken("a name has one winner", "%v was refused, but no mount has won", r)
		}
	}
	for file, won := range winners {
		if len(won) > 1 {
			t.broken("a name has one winner", "%v", won)
			continue
		}
		want := []int{won[0].Mount}
		if t.Workload == "unlink" {
			want = nil
		}
		if got := signers(t.Final(file)); !slices.Equal(got, want) {
			t.broken("the winner stays the winner", "%v has won, but the mounts %v have signed", won[0], got)
		}
		if takesFile(t.Workload) && exists(t.Final(file)) {
			t.broken("the winner stays the winner", "%v has won, but the file is back", won[0])
		}
	}
}

// signers returns the mounts that have claimed a name according to the final files.
func signers(path string) []int {
	var found []int
	info, err := os.Stat(path)
	for mount := range Count {
		created := err == nil && info.Mode().Perm() == modeOf(mount)
		if created || exists(renamedBy(path, mount)) {
			found = append(found, mount)
		}
	}
	return found
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}
