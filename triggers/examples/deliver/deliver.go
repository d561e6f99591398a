// Copies the files that arrive below In to a server, where an importer sees each whole and once.
//
// It needs rclone, a secret with the password, and `wakefs function allow deliver`.
// docs/FETCHING.md has the steps and the limits.
//
// A file that is ready is copied into State/queued, which takes no space, and rings State/bell.
// That wakes steps which empty the queue, and each commits:
//
//  1. Upload a batch into a hidden folder on the server, with a witness file.
//  2. Look for its files, rename the witness, and rename the files into To. So a file that is
//     missing beside a renamed witness has been delivered by an earlier attempt.
//  3. Remove the hidden folder.
//
// With Upload=plain, step 1 only chooses files whose names are free, and step 2 uploads them.
//
// A file that the server does not take, or whose name is taken there, goes into State/held. It
// holds up only its own later versions, in State/later, and is queued again on the schedule.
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
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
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

	// Whether a file is renamed into place when it is whole, or grows under its name (plain).
	//
	//wake:param oneof=rename,plain
	Upload = "rename"
	// The server's folder for the hidden folder, on the disk and share of To. The default is To.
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

// progress is the position of the steps.
type progress struct {
	Hidden   string    // the name of the hidden folder; each batch has its own
	Uploaded string    // from step 1 to 2, the folder in it with the files
	Marks    bool      // step 2 renames the witness, which release 0.8.0 did not
	Plain    bool      // from step 1 to 2 of a plain upload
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
	settings := fmt.Sprintf("%x", sha256.Sum256(fmt.Append(nil, c.server, To, Temp, Upload)))
	switch {
	case c.at.Uploaded != "":
		err = c.publish()
	case c.at.Plain:
		err = c.uploadPlainly()
	case c.at.Spent != "" || c.at.Hidden == "":
		err = c.cleanUp()
	case e.Type == wake.Every && c.at.Checked != settings:
		_, err = c.checkFolders() // so that a mistake shows before the first file
		c.at.Checked = settings
	case e.Type == wake.Every && !e.Time.Equal(c.at.Retried):
		err = c.retry(e.Time, began)
	default:
		err = c.begin(began)
	}
	if err != nil || c.at == before {
		return err
	}

	if data, err = json.Marshal(c.at); err != nil {
		return err
	}
	return errors.Join(c.WriteFile(State+"/progress", data), c.Again())
}

// begin is step 1.
func (c *call) begin(began time.Time) error {
	names, err := c.nextBatch()
	if err != nil || len(names) == 0 {
		return err
	}
	folders, err := c.checkFolders()
	if err != nil {
		return err
	}

	if Upload == "plain" {
		return c.chooseFreeNames(names)
	}
	return c.upload(names, began, slices.Contains(folders, c.at.Hidden))
}

// checkFolders returns the folders beside the hidden one, if the account may list them. It fails if
// To or Temp is missing: rclone would create a mistyped folder, or one in place of a disk that is
// not mounted.
func (c *call) checkFolders() (present []string, err error) {
	if err := c.checkSettings(); err != nil {
		return nil, err
	}

	for _, folder := range slices.Compact([]string{To, cmp.Or(Temp, To)}) {
		present, err = c.remote.Folders(folder)
		if err != nil && !errors.Is(err, fs.ErrPermission) {
			return nil, err
		}
	}
	return present, nil
}

func (c *call) checkSettings() error {
	switch {
	case Temp != "" && Upload == "plain":
		return c.remote.BadSetting("Temp has no effect with Upload=plain; remove it")
	case Temp != "" && !c.arrivesWhole(Temp):
		return c.remote.BadSetting(otherShare)
	}
	return c.remote.CheckSettings()
}

const otherShare = "the folder Temp is on another share than To, so the importer would see files grow; " +
	"choose a folder of the same share"

// arrivesWhole reports whether a file that is moved from a folder appears in To all at once.
func (c *call) arrivesWhole(folder string) bool {
	return Kind == "s3" || c.remote.CanRename(folder, To)
}
