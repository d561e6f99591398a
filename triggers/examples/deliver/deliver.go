// Copies the files that arrive below In to a server, where an importer sees each whole and once.
//
// It needs rclone, a secret with the password, and `wakefs function allow deliver`.
// docs/FETCHING.md has the steps and the limits.
//
// A file that is ready is copied into State/queued, which takes no space, and rings State/bell.
// That wakes steps which empty the queue, and each commits:
//
//  1. Upload a batch into a hidden folder on the server, with a witness file.
//  2. Rename its files into To. One that is no longer beside the witness has been delivered, maybe
//     by an earlier attempt, so it is never uploaded again.
//  3. Remove the hidden folder.
//
// A file that the server does not take, or whose name is taken there, goes into State/held. It
// holds up no other, and is queued again on the schedule.
//
//wake:on ready ${In}/** !${State}/**
//wake:on arrive ${State}/bell
//wake:every "${Retry}"
//wake:allow write ${State}
//wake:allow read ${In}
//wake:allow run rclone
//wake:allow tcp ${Server}
//wake:secret ${Password}
//wake:budget cpu=6h wall=24h read=8TiB write=8TiB ops=10000000
//wake:concurrency 1
//wake:history off
package deliver

import (
	"cmp"
	"crypto/rand"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/wake/wakerclone"
)

var (
	// The folder to deliver, with its subfolders.
	//
	//wake:param folder
	In = "/results"
	// The kind of server.
	//
	//wake:param oneof=smb,sftp,webdav,s3
	Kind string
	// The server, as HOST:PORT.
	//
	//wake:param host
	Server string
	// The folder on the server. It begins with the share or the bucket.
	//
	//wake:param
	To string

	// The user, or the ID of an S3 key.
	//
	//wake:param
	User string
	// The secret that holds the password, the S3 key, or SFTP's private key.
	//
	//wake:param secret
	Password = "deliver-password"
	// The keys of an SFTP server, as ssh-keyscan prints them.
	//
	//wake:param
	HostKey = ""
	// Whether WebDAV and S3 use https.
	//
	//wake:param
	TLS = true
	// Further options of rclone for the kind, as name=value, separated by spaces.
	//
	//wake:param
	Options = ""
	// How long the server may be silent.
	//
	//wake:param duration
	Timeout = "1m"

	// The folder on the server for the hidden folder, on the same disk as To. The default is To.
	//
	//wake:param
	Temp = ""
	// What to do if the server still has a file of the same name.
	//
	//wake:param oneof=wait,replace
	Taken = "wait"
	// When to try the files again that the server has not taken.
	//
	//wake:param schedule
	Retry = "1m"
	// The folder for the queue. Each installation needs its own.
	//
	//wake:param folder
	State = "/state/${function}"
)

// A batch is full at either size.
const (
	batchFiles = 500
	batchBytes = 256 << 20
)

// A file's copy is in one of these folders of State, under the hash of its name.
const (
	queued  = "queued"
	sending = "sending"
	held    = "held"
)

// The extended attributes of a copy.
const (
	nameAttr   = "user.name"   // its path below In
	reasonAttr = "user.reason" // why it is held
)

const nameTaken = "the server still has a file of that name; have it taken away, or set Taken=replace"

// progress is the position of the steps.
type progress struct {
	Hidden   string    // the name of the hidden folder; each batch has its own
	Uploaded string    // from step 1 to 2, the folder in it with the files
	Spent    string    // from step 2 to 3, the path of the hidden folder
	Retried  time.Time // the last run of the schedule
	Checked  string    // the settings with which the schedule has tried the login
}

// A call is the state of one step.
type call struct {
	*wake.Context
	server wakerclone.Server
	remote *wakerclone.Remote
	at     progress
}

// Handle queues a file, or takes the next step.
func Handle(ctx *wake.Context, e wake.Event) error {
	c := &call{Context: ctx, server: wakerclone.Server{
		Kind: Kind, Address: Server, User: User, Secret: Password, HostKey: HostKey,
		NoTLS: !TLS, Timeout: Timeout, Options: Options, State: State,
	}}
	return c.server.Run(ctx, e, func(r *wakerclone.Remote) error {
		c.remote = r
		if e.Type == wake.Arrive && e.Path != path.Join(State, "bell") {
			return c.enqueue(e)
		}
		return c.step(e)
	})
}

// enqueue copies a file into the queue, where it replaces a version that still waits.
func (c *call) enqueue(e wake.Event) error {
	file := e.Path
	name := strings.TrimPrefix(file, strings.TrimSuffix(In, "/")+"/")
	if err := c.server.CheckName(name); err != nil {
		return c.Reject(e, "it is not delivered: "+err.Error())
	}

	to := copyOf(name, queued)
	if c.Exists(to) || c.Exists(copyOf(name, held)) {
		c.Logf("%q replaces a version that was not delivered yet", name)
	}
	_, err := c.Copy(file, to)
	if errors.Is(err, fs.ErrPermission) {
		return wake.Permanent(err)
	}
	if err != nil {
		return err
	}

	return errors.Join(
		c.Chmod(to, 0o600),
		c.SetXattr(to, nameAttr, []byte(name)),
		c.RemoveAll(copyOf(name, held)),
		c.WriteFile(State+"/bell", []byte(c.Key())),
	)
}

func copyOf(name, folder string) string {
	sum := sha256.Sum256([]byte(name))
	return fmt.Sprintf("%s/%s/%x", State, folder, sum[:16])
}

// step takes the step that is due, and asks for the next.
func (c *call) step(e wake.Event) error {
	began := c.Now()
	data, err := c.ReadFile(State + "/progress")
	if err == nil {
		err = json.Unmarshal(data, &c.at)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}

	before := c.at
	settings := fmt.Sprintf("%x", sha256.Sum256(fmt.Append(nil, c.server, To, Temp)))
	switch {
	case c.at.Uploaded != "":
		err = c.publish()
	case c.at.Spent != "" || c.at.Hidden == "":
		err = c.cleanUp()
	case e.Type == wake.Every && c.at.Checked != settings:
		_, err = c.checkFolders() // so that a mistake shows before the first file
		c.at.Checked = settings
	case e.Type == wake.Every && !e.Time.Equal(c.at.Retried):
		err = c.retry(e.Time, began)
	default:
		err = c.upload(began)
	}
	if err != nil || c.at == before {
		return err
	}

	if data, err = json.Marshal(c.at); err != nil {
		return err
	}
	return errors.Join(c.WriteFile(State+"/progress", data), c.Again())
}

// upload is step 1. Each attempt has a folder of its own, because an earlier one may still write.
func (c *call) upload(began time.Time) (err error) {
	names, err := c.namesIn(queued, batchFiles, batchBytes)
	if err != nil || len(names) == 0 {
		return err
	}
	hidden := path.Join(cmp.Or(Temp, To), c.at.Hidden)
	folder := path.Join(hidden, fmt.Sprint(began.UnixNano()))
	if err := c.removeAttemptsBefore(folder); err != nil {
		return err
	}

	// rclone needs the files under their names.
	stage := State + "/stage"
	defer func() { err = cmp.Or(c.RemoveAll(stage), err) }()
	if err := c.WriteFile(path.Join(stage, c.at.Hidden), []byte("a delivery is under way\n")); err != nil {
		return err
	}
	unlinked := map[string]error{}
	for _, name := range names {
		unlinked[name] = c.Link(copyOf(name, queued), path.Join(stage, name))
	}
	failed, err := c.remote.Upload(stage, append(names, c.at.Hidden), folder)
	if err != nil {
		return err
	}

	for _, name := range names {
		if reason := cmp.Or(unlinked[name], failed[name], failed[c.at.Hidden]); reason != nil {
			err = c.hold(name, queued, reason.Error())
		} else {
			err = c.Rename(copyOf(name, queued), copyOf(name, sending))
		}
		if err != nil {
			return err
		}
	}
	c.at.Uploaded = folder
	return nil
}

// removeAttemptsBefore frees the space of the uploads that have broken off.
func (c *call) removeAttemptsBefore(folder string) error {
	present, err := c.checkFolders()
	if err != nil || !slices.Contains(present, c.at.Hidden) {
		return err
	}

	attempts, err := c.remote.Folders(path.Dir(folder))
	for _, name := range attempts {
		if err == nil && name < path.Base(folder) {
			err = c.remote.RemoveAll(path.Join(path.Dir(folder), name))
		}
	}
	return err
}

// checkFolders returns the folders beside the hidden one. It fails if To or Temp is missing: rclone
// would create a mistyped folder, or one in place of a disk that is not mounted.
func (c *call) checkFolders() ([]string, error) {
	present, err := c.remote.Folders(To)
	if err != nil || Temp == "" {
		return present, err
	}
	return c.remote.Folders(Temp)
}

// publish is step 2.
func (c *call) publish() error {
	names, err := c.namesIn(sending, batchFiles, 0)
	if err != nil {
		return err
	}
	failed, err := c.remote.Move(c.at.Uploaded, names, To, Taken == "replace")
	if err != nil {
		return err
	}
	files, err := c.remote.List(c.at.Uploaded)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	left := map[string]bool{}
	for _, f := range files {
		left[f.Name] = true
	}

	for _, name := range names {
		if failed[name] != nil && !left[name] && !left[c.at.Hidden] {
			return fmt.Errorf("%q has gone from the server, so it is not known whether %q was delivered; "+
				"if it does not come back, remove %s/progress in wakefs to send the batch again, "+
				"or %[3]s/sending to go on without it", c.at.Uploaded, name, State)
		}
	}

	for _, name := range names {
		switch {
		case !left[name]:
			c.Logf("delivered %q", name)
			err = c.Remove(copyOf(name, sending))
		case failed[name] == nil || failed[name] == wakerclone.ErrPassedOver:
			err = c.hold(name, sending, nameTaken)
		default:
			err = c.hold(name, sending, failed[name].Error())
		}
		if err != nil {
			return err
		}
	}
	c.at.Spent = path.Dir(c.at.Uploaded)
	c.at.Uploaded = ""
	return nil
}

// cleanUp is step 3. It also names the next hidden folder, before anything is put there.
func (c *call) cleanUp() error {
	if c.at.Spent != "" {
		if err := c.remote.RemoveAll(c.at.Spent); err != nil {
			return err
		}
	}
	c.at.Spent = ""
	c.at.Hidden = ".wakefs-" + rand.Text() + ".part"

	// There are only any if a person has removed the progress.
	names, err := c.namesIn(sending, 0, 0)
	for _, name := range names {
		err = cmp.Or(err, c.move(name, sending, queued))
	}
	return cmp.Or(err, c.report())
}

// hold puts a file aside.
func (c *call) hold(name, from, reason string) error {
	c.Logf("%q is held: %s", name, reason)
	return errors.Join(c.SetXattr(copyOf(name, from), reasonAttr, []byte(reason)), c.move(name, from, held))
}

// move moves a copy to another folder, or drops it if a newer version has been queued.
func (c *call) move(name, from, to string) error {
	if from != queued && c.Exists(copyOf(name, queued)) {
		return c.Remove(copyOf(name, from))
	}
	return c.Rename(copyOf(name, from), copyOf(name, to))
}

// retry queues the held files again, except those whose names are still taken.
func (c *call) retry(scheduled, began time.Time) error {
	names, err := c.namesIn(held, 0, 0)
	if err != nil {
		return err
	}
	if len(names) == 0 {
		return errors.Join(c.report(), c.upload(began))
	}
	taken, err := c.remote.Stat(To, names)
	if err != nil {
		return err
	}

	for _, name := range names {
		if _, ok := taken[name]; !ok || Taken == "replace" {
			err = cmp.Or(err, c.move(name, held, queued))
		}
	}
	c.at.Retried = scheduled
	return cmp.Or(err, c.report())
}

// report names the held files, once all have had their try. An importer has some time to free a
// name.
func (c *call) report() error {
	if waiting, err := c.namesIn(queued, 1, 0); err != nil || len(waiting) > 0 {
		return err
	}
	names, err := c.namesIn(held, 0, 0)
	if err != nil {
		return err
	}

	var lines []string
	for _, name := range names {
		reason, err := c.GetXattr(copyOf(name, held), reasonAttr)
		if err != nil {
			return err
		}
		info, err := c.Lstat(copyOf(name, held))
		if err != nil {
			return err
		}
		if string(reason) != nameTaken || c.Now().Sub(info.ModTime()) > 15*time.Minute {
			lines = append(lines, fmt.Sprintf("cannot deliver %q: %s", name, reason))
		}
	}
	return c.remote.Report(lines)
}

// namesIn returns the names of the copies in a folder, up to the limits that are not 0.
func (c *call) namesIn(folder string, maxFiles int, maxBytes int64) (names []string, err error) {
	copies, err := c.ReadDir(path.Join(State, folder))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}

	var size int64
	for _, info := range copies {
		if maxFiles > 0 && len(names) >= maxFiles || maxBytes > 0 && size >= maxBytes {
			break
		}
		name, err := c.GetXattr(path.Join(State, folder, info.Name()), nameAttr)
		if err != nil {
			return nil, err
		}
		names = append(names, string(name))
		size += info.Size()
	}
	return names, err
}
