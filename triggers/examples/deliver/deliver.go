// Copies the files that arrive below In to a server, where an importer sees each whole and once.
//
// It needs rclone, a secret with the password, and `wakefs function allow deliver`.
// docs/FETCHING.md has the steps and the limits.
//
// The first call for a file copies it into State/waiting, which takes no space, and postpones its
// event. The event then waits until the server has the copy. The calls for postponed events run one
// at a time, beside those for new files, and each commits one step:
//
//  1. Record the path of a hidden folder on the server. Then upload a batch there, with a witness.
//  2. Look for its files, rename the witness, and rename the files into To. So a file that is
//     missing beside a renamed witness has been delivered by an earlier attempt.
//  3. Remove the hidden folder.
//  4. End the events of the delivered files, and postpone the others until the next scheduled run.
//
// With Upload=plain, step 1 only chooses files whose names are free, and step 2 uploads them.
//
// A call sends only the copies whose events it has. So a copy never goes out after its event was
// dropped, or after the function was removed. earlier.go has the one exception, and the bell.
//
//wake:on ready ${In}/** !${State}/**
//wake:on arrive ${State}/bell
//wake:batch 500 10ms
//wake:every "${Retry}"
//wake:allow write ${State}
//wake:allow read ${In}
//wake:allow run rclone
//wake:allow run sh
//wake:allow loopback
//wake:allow tcp ${Server}
//wake:secret ${Password}
//wake:budget cpu=6h wall=24h read=8TiB write=8TiB ops=10000000
//wake:concurrency 2
//wake:history off
package deliver

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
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
	// Whether a file that neither everybody nor the group of In may read is refused, or sent.
	//
	//wake:param oneof=refuse,send
	Private = "refuse"
	// When to try the files again that the server has not taken.
	//
	//wake:param schedule
	Retry = "1m"
	// The folder for the copies of waiting files. Each installation needs its own.
	//
	//wake:param folder
	State = "/state/${function}"
)

// progress is the position of the steps.
type progress struct {
	Hidden   string     // the name of the hidden folder; each batch has its own
	Begun    string     // before step 1, its path: an upload that breaks off commits nothing
	Account  string     // the accountID of that path
	Uploaded string     // from step 1 to 2, the folder in it with the files
	Batch    []delivery // those files
	Partner  string     // the partnerID of that upload
	Marks    bool       // step 2 renames the witness, which release 0.8.0 did not
	Spent    string     // from step 2 to 3, the path of the hidden folder
	Tried    string     // the settingsID with which the schedule has tried the login
	Warned   bool       // a report has named the queue of an earlier release

	// Only releases 0.8.0 and 0.9.0 set these.
	Plain   bool   // a plain upload of State/sending may have begun
	Checked string // like Tried
}

// A call is the state of one step.
type call struct {
	*wake.Context
	server wakerclone.Server
	remote *wakerclone.Remote
	at     progress

	events    []wake.Event
	decided   []bool       // by index in events: the event ends, or has got its delay
	scheduled time.Time    // the time of the newest scheduled run among the events, if there is one
	lines     [][]delivery // for each name, the versions that this call may send, oldest first
}

// HandleBatch copies new files, or takes the next step for the files that wait.
func HandleBatch(ctx *wake.Context, events []wake.Event) error {
	c := &call{Context: ctx, events: events, decided: make([]bool, len(events)), server: wakerclone.Server{
		Kind: Kind, Address: Server, User: User, Secret: Password, HostKey: HostKey,
		NoTLS: !TLS, Timeout: Timeout, Options: Options, State: State,
	}}
	if !c.Resumed() {
		return c.receive()
	}

	return c.server.RunBatch(ctx, events, func(r *wakerclone.Remote) error {
		c.remote = r
		if err := c.step(); err != nil {
			return err
		}
		return c.postponeUndecided()
	})
}

// step takes the step that is due.
func (c *call) step() error {
	before, err := c.ReadFile(State + "/progress")
	if err == nil {
		err = json.Unmarshal(before, &c.at)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := c.formLines(); err != nil {
		return err
	}

	mustWarn, err := c.hasUnreportedQueue()
	if err != nil {
		return err
	}

	switch {
	case mustWarn: // at once, because the other steps may wait for the server
		c.at.Warned = true
		err = c.report()
	case c.at.Uploaded != "":
		err = c.publish()
	case c.at.Spent != "" || c.at.Hidden == "":
		err = c.cleanUp()
	default:
		err = c.betweenBatches()
	}
	if err != nil {
		return err
	}

	after, err := json.Marshal(c.at)
	if err != nil || bytes.Equal(after, before) {
		return err
	}
	return c.WriteFile(State+"/progress", after)
}

// betweenBatches takes step 4 if that has work, and otherwise step 1. A scheduled run ends once all
// files that are older have had their try.
func (c *call) betweenBatches() error {
	due, err := c.conclude()
	if err != nil {
		return err
	}

	isOlder := func(d delivery) bool { return d.event == noEvent || c.events[d.event].Time.Before(c.scheduled) }
	switch {
	case slices.Contains(c.decided, true):
		return c.report()
	case !c.scheduled.IsZero() && !slices.ContainsFunc(due, isOlder):
		return c.endScheduledRun()
	}
	return c.begin(due)
}

// begin is step 1.
func (c *call) begin(due []delivery) error {
	began := c.Now()
	if Upload == "plain" {
		return c.beginPlainly(due)
	}

	// Held files are not announced until a name is free, or each try would cost a further login.
	isAnnounced := c.at.Begun == c.hiddenFolder() && c.at.Account == accountID()
	if !isAnnounced && slices.ContainsFunc(due, func(d delivery) bool { return d.note.Reason == "" }) {
		return c.announceUpload()
	}

	folders, err := c.checkFolders()
	if err != nil {
		return err
	}
	due, err = c.holdTakenNames(due, func(d delivery) bool { return d.note.Reason != "" })
	if err != nil || len(due) == 0 {
		return err
	}
	if !isAnnounced {
		return c.announceUpload()
	}
	return c.upload(firstBatch(due), began, slices.Contains(folders, c.at.Hidden))
}

// announceUpload records where an upload will go, so that removeBrokenUploads finds what it leaves.
func (c *call) announceUpload() error {
	if err := c.tryLogin(); err != nil {
		return err
	}
	if err := c.removeBrokenUploads(); err != nil {
		return err
	}
	c.at.Begun, c.at.Account = c.hiddenFolder(), accountID()
	return nil
}

// tryLogin checks the folders once for each change of the settings.
func (c *call) tryLogin() error {
	if c.at.Tried == c.settingsID() {
		return nil
	}
	_, err := c.checkFolders()
	if err == nil {
		c.at.Tried = c.settingsID()
	}
	return err
}

// endScheduledRun does the work that belongs to no file.
func (c *call) endScheduledRun() error {
	if err := c.tryLogin(); err != nil { // so that a mistake shows before the first file
		return err
	}
	if err := c.removeBrokenUploads(); err != nil {
		return err
	}
	if err := c.removeLeftovers(); err != nil {
		return err
	}

	for i, e := range c.events {
		c.decided[i] = isScheduledRun(e)
	}
	return errors.Join(c.RemoveAll(State+"/bell"), c.removeStaleNotes(), c.report())
}

// postponeUndecided keeps the other events for the next step.
func (c *call) postponeUndecided() (err error) {
	for i, e := range c.events {
		if !c.decided[i] {
			err = cmp.Or(err, c.Postpone(e, 0, ""))
		}
	}
	return err
}

// settingsID changes with each setting of the connection and the upload.
func (c *call) settingsID() string {
	return fmt.Sprintf("%x", sha256.Sum256(fmt.Append(nil, c.server, To, Temp, Upload)))
}

// accountID changes with the account that can reach a hidden folder.
func accountID() string { return fmt.Sprintf("%q", []string{Kind, Server, User}) }

// partnerID changes with the place to which files go.
func partnerID() string { return fmt.Sprintf("%q", []string{Kind, Server, User, To}) }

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
