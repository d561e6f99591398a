package wakerclone

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/wakefs/wakefs/triggers/wake"
)

// A Remote is a server during one call. Each method runs rclone, which logs in anew, so pass many
// files at once. A folder is a path on the server, and begins with the share or the bucket. A name
// is a path below a folder.
//
// An error means that the whole operation has failed, although it may have had some of its effects.
// It matches fs.ErrNotExist if the folder is missing, and fs.ErrPermission if it is closed.
type Remote struct {
	c       *wake.Context
	server  Server
	env     []string      // nil until the first command
	age     time.Duration // of the event
	reached bool          // a login has succeeded
}

// A File is a file on a server.
type File struct {
	Name    string
	Size    int64  // bytes
	Version string // the size, a space, and the modification time in Unix nanoseconds
}

// Failures has the reason for each name that an operation has not handled.
type Failures map[string]error

var (
	// ErrBusy means that another program has the file open, and does not share it.
	ErrBusy = errors.New("another program has it open")
	// ErrPassedOver means that the file is missing, or for Move that its new name is taken.
	ErrPassedOver = errors.New("it was not found")
)

// at returns rclone's name for a folder.
func (r *Remote) at(folder string) string { return remoteName + ":" + r.asFolder(folder) }

// asFolder keeps rclone from asking S3 whether a folder is a file. The response to that request
// does not say why it is refused.
func (r *Remote) asFolder(folder string) string {
	if r.server.Kind == "s3" && folder != "" {
		return strings.TrimSuffix(folder, "/") + "/"
	}
	return folder
}

// Upload copies files from a folder of wakefs to the server, where they are seen while they grow.
func (r *Remote) Upload(from string, names []string, folder string) (Failures, error) {
	return r.runEach(folder, names, "Copied", "copy", "--no-check-dest", from, r.at(folder))
}

// Hash reads files, and returns their SHA-256 digests in lowercase hexadecimal, by name.
func (r *Remote) Hash(folder string, names []string) (map[string]string, Failures, error) {
	res, failed, err := r.runOn(folder, names, "hashsum", "sha256", "--download", r.at(folder))
	if err != nil {
		return nil, nil, err
	}

	sums := map[string]string{}
	for line := range strings.Lines(string(res.out)) {
		sum, name, _ := strings.Cut(strings.TrimSuffix(line, "\n"), "  ")
		if failed[name] == ErrPassedOver {
			sums[name] = sum
			delete(failed, name)
		}
	}
	return sums, failed, nil
}

// CanRename reports whether Move renames between two folders. Otherwise it copies and deletes.
func (r *Remote) CanRename(folder, to string) bool {
	if r.server.Kind == "smb" {
		return shareOf(folder) != "" && shareOf(folder) == shareOf(to)
	}
	return r.server.Kind != "s3"
}

func shareOf(folder string) string {
	share, _, _ := strings.Cut(path.Clean("/" + folder)[1:], "/")
	return share
}

// Move renames files into another folder; see also CanRename. A file whose new name is taken stays
// where it is, unless replace is set. If the server cannot replace a file in one step, the old file
// is deleted first.
//
// A file that an importer takes at once may be reported as failed, although it has moved.
func (r *Remote) Move(folder string, names []string, to string, replace bool) (Failures, error) {
	if !replace {
		return r.move(folder, names, to, "--ignore-existing")
	}

	failed, err := r.move(folder, names, to, "--no-check-dest")
	if err != nil {
		return nil, err
	}
	again, err := r.move(folder, slices.Sorted(maps.Keys(failed)), to, "--ignore-times")
	for name, reason := range again {
		if reason == ErrPassedOver {
			again[name] = failed[name]
		}
	}
	return again, err
}

func (r *Remote) move(folder string, names []string, to, ifTaken string) (Failures, error) {
	done := "Moved"
	if r.server.Kind == "s3" {
		done = "Deleted" // which follows the copy
	}
	// At the top of SMB, a wrong password would be tried for each file.
	source, target, shareLogin := endsFromTop(folder, to)
	hasLogins := r.server.Kind == "sftp" || r.server.Kind == "smb"
	if !hasLogins || !shareLogin || !r.reached || !r.CanRename(folder, to) {
		source, target = r.at(folder), secondName+":"+r.asFolder(to)
	}
	// Checks beside the renames would take a further connection.
	return r.runEach(folder, names, done, "move", ifTaken, "--check-first", "--server-side-across-configs", source, target)
}

// MoveBy is Move by a script for sh, which can take further steps with the same login at an SFTP
// server. The script gets the names as its input, and rclone's names for the two folders before
// args. It must print a line before it moves a file. If failed is nil, use the other methods.
func (r *Remote) MoveBy(script, folder string, names []string, to string, args ...string) (failed Failures, err error) {
	source, target, shareLogin := endsFromTop(folder, to)
	if r.server.Kind != "sftp" || !shareLogin {
		return nil, nil
	}

	res, err := r.runWith(names, timeToAsk(len(names)+1), "sh", append([]string{"-c", script, "sh", source, target}, args...)...)
	if err == nil && len(res.out) > 0 {
		failed = r.unhandled(names)
		err = r.blame(folder, res, failed)
		res.confirm(failed, "Moved")
	} else if err == nil {
		err = r.failure(folder, res)
	}
	if e, ok := errors.AsType[*serverError](err); err == errNotBegun || (ok && failed == nil && !e.concernsAll()) {
		return nil, nil // the other methods can tell which file is the cause
	}
	return failed, err
}

// endsFromTop returns rclone's names for the two folders of a move. rclone logs in for each folder
// that it is given. But its backend combine may reach both from the top, with one login.
func endsFromTop(folder, to string) (source, target string, ok bool) {
	from, into, top := strings.Trim(folder, "/"), strings.Trim(to, "/"), remoteName+":"
	if path.IsAbs(folder) {
		top += "/"
	}
	// Each end has its own backend with its own name, so that neither folder lies in the other.
	const end = ":combine,upstreams='%s=%s':%[1]s/%[3]s"
	ok = path.IsAbs(folder) == path.IsAbs(to) && fs.ValidPath(from) && fs.ValidPath(into)
	return fmt.Sprintf(end, "from", top, from), fmt.Sprintf(end, "into", top, into), ok
}

// Delete removes files.
func (r *Remote) Delete(folder string, names []string) (Failures, error) {
	return r.runEach(folder, names, "Deleted", "delete", r.at(folder))
}

// RemoveAll removes a folder with everything in it. It returns nil if the folder is missing.
func (r *Remote) RemoveAll(folder string) error { return r.removeFolder("purge", folder) }

// RemoveEmpty is like RemoveAll, but leaves the files, and the folders that lead to them.
func (r *Remote) RemoveEmpty(folder string) error { return r.removeFolder("rmdirs", folder) }

func (r *Remote) removeFolder(command, folder string) error {
	if top := strings.Trim(path.Clean(folder), "/"); top == "" || top == "." {
		return errors.New("only a folder below the top of the server can be removed")
	}

	res, err := r.run(command, r.at(folder))
	if err != nil {
		return err
	}
	if err := r.failure(folder, res); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
